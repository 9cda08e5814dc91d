package chart

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// renderBeside renders an installation whose lookups find an API server that has only the given ConfigMaps.
func renderBeside(t *testing.T, existing map[string]node) objects {
	t.Helper()
	type object = map[string]any
	responses := map[string]any{
		"/version": object{"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
		"/api":     object{"kind": "APIVersions", "versions": []string{"v1"}},

		"/apis/batch/v1/namespaces/default/jobs": object{"kind": "JobList", "apiVersion": "batch/v1", "items": []any{}},
	}
	var groups []object
	for version, kinds := range map[string][]string{
		"v1":      {"ConfigMap", "Secret", "Service", "ServiceAccount", "Pod", "PersistentVolumeClaim"},
		"apps/v1": {"StatefulSet"}, "batch/v1": {"Job"}, "policy/v1": {"PodDisruptionBudget"},
	} {
		var resources []object
		for _, kind := range kinds {
			resources = append(resources, object{"name": strings.ToLower(kind) + "s", "kind": kind,
				"namespaced": true, "verbs": []string{"get"}})
		}
		path := "/api/v1"
		if group, _, ok := strings.Cut(version, "/"); ok {
			path = "/apis/" + version
			groups = append(groups, object{"name": group,
				"versions": []object{{"groupVersion": version, "version": "v1"}}})
		}
		responses[path] = object{"kind": "APIResourceList", "groupVersion": version, "resources": resources}
	}
	responses["/apis"] = object{"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}
	for name, configMap := range existing {
		responses["/api/v1/namespaces/default/configmaps/"+name] = configMap.value
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response, ok := responses[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(response)
	}))
	defer server.Close()

	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	const config = `{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c}}],
		clusters: [{name: c, cluster: {server: %q}}]}`
	if err := os.WriteFile(kubeconfig, fmt.Appendf(nil, config, server.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	return render(t, "holt", "--kubeconfig="+kubeconfig, "--dry-run=server", "--disable-openapi-validation",
		"--take-ownership")
}

// runHooks stores the ConfigMaps that are hooks for an event.
func (all objects) runHooks(event string, configMaps map[string]node) {
	for _, o := range all {
		if o.text("kind") == "ConfigMap" &&
			slices.Contains(strings.Split(o.text("metadata annotations helm.sh/hook"), ","), event) {
			configMaps[o.text("metadata name")] = o
		}
	}
}

// earlySubcommand returns the subcommand of holt cluster that a new pod of the Job holt-early-init would run.
func earlySubcommand(job node, configMaps map[string]node) string {
	container, env := job.pod().at("spec containers"), map[string]string{}
	for _, source := range container.at("envFrom").items() {
		maps.Copy(env, configMaps[source.text("configMapRef name")].data())
	}
	return env[strings.Trim(container.at("args").items()[1].String(), "$()")]
}

// An installation passes the post-renderer, and its ordinary Job initializes the cluster only until the installation
// ends or is rolled back. That also holds beside the hooks' ConfigMaps, which a cleanup by name leaves behind, but
// holt-replicas prevents it.
func TestOnlyANewInstallationInitializesItsCluster(t *testing.T) {
	t.Parallel()
	configMaps := map[string]node{}
	for installation := range 3 {
		all := renderBeside(t, configMaps)
		job := all.get(t, "Job/holt-early-init")
		all.runHooks("pre-install", configMaps)
		rolledBack := maps.Clone(configMaps)
		during := earlySubcommand(job, configMaps)
		all.runHooks("pre-rollback", rolledBack)
		all.runHooks("post-install", configMaps)
		after, afterRollback := earlySubcommand(job, configMaps), earlySubcommand(job, rolledBack)
		if during != "init" || after != "status" || afterRollback != "status" {
			t.Fatalf("installation %d runs %q, then %q, and after a rollback %q; want init, status and status",
				installation, during, after, afterRollback)
		}
		if all.get(t, "Secret/holt-auth").text("immutable") != "" {
			t.Error("an installation has an immutable Secret, want one whose passwords can be changed")
		}

		configMaps["holt-replicas"] = all.get(t, "ConfigMap/holt-replicas")
		initializes := func(o node) bool { return strings.Contains(o.String(), `"init"`) }
		if slices.ContainsFunc(renderBeside(t, configMaps), initializes) {
			t.Errorf("installation %d is followed by one that initializes beside holt-replicas, want none",
				installation)
		}
		delete(configMaps, "holt-replicas")
	}
}
