package process

import (
	"net/http"
	"strings"
	"testing"

	"github.com/oasdiff/yaml"

	"holt/tests/harness"
)

// statefulSet holds the fields of docs/kubernetes.yaml that can be tested without Kubernetes.
type statefulSet struct {
	Kind string
	Spec struct {
		Replicas int
		Template struct {
			Spec struct {
				Containers []struct {
					Env []struct {
						Name, Value string
						ValueFrom   struct {
							FieldRef struct{ FieldPath string }
						}
					}
					ReadinessProbe, LivenessProbe struct{ HTTPGet struct{ Path string } }
				}
			}
		}
	}
}

// Processes with the variables of docs/kubernetes.yaml form a cluster when pod names are replaced by local addresses.
// They pass the probes, accept the Service's host names, and admit a member configured as in docs/operations/kubernetes.md.
func TestTheMembersOfTheKubernetesPageAreACluster(t *testing.T) {
	t.Parallel()
	var set statefulSet
	for doc := range strings.SplitSeq(readFile(t, "docs/kubernetes.yaml"), "\n---\n") {
		var s statefulSet
		if _, err := yaml.Unmarshal([]byte(doc), &s, yaml.DecodeOpts{}); err != nil {
			t.Fatal(err)
		}
		if s.Kind == "StatefulSet" {
			set = s
		}
	}
	var members []*harness.Member
	var names []string
	for i := range set.Spec.Replicas {
		pod := "holt-" + string(rune('0'+i))
		m := bin.NewMember(t, pod)
		members = append(members, m)
		names = append(names, pod+".holt:7071", m.RaftAddr, pod+".holt:7070", m.HTTPAddr)
	}
	pod := set.Spec.Template.Spec.Containers[0]
	for _, m := range members {
		addresses := strings.NewReplacer(append(names, "0.0.0.0:7071", m.RaftAddr, "$(NAMESPACE)", "infra")...)
		for _, v := range pod.Env {
			switch {
			case v.ValueFrom.FieldRef.FieldPath == "metadata.name":
				m.Env[v.Name] = m.Name
			case v.ValueFrom.FieldRef.FieldPath == "metadata.namespace":
			case v.Value == "":
				m.Env[v.Name] = "a secret of the tests"
			default:
				m.Env[v.Name] = addresses.Replace(v.Value)
			}
		}
		m.Start()
	}
	harness.Together(t, members...).Init()
	for _, m := range members {
		m.Ready()
		for _, path := range []string{pod.ReadinessProbe.HTTPGet.Path, pod.LivenessProbe.HTTPGet.Path, "/v1/znodes/"} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, m.URL+path, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			r.Host = "holt-client:7070" // the name that clients in the same namespace use
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatalf("GET %s on %s failed: %v, want status 200", path, m.Name, err)
			}
			resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				t.Errorf("GET %s on %s returned %s, want 200", path, m.Name, resp.Status)
			}
		}
	}
	for _, host := range []string{"holt-client.infra", "holt-client.infra.svc", "holt-client.infra.svc.cluster.local"} {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, members[0].URL+"/v1/znodes/", http.NoBody)
		r.Host = host + ":7070"
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatalf("a request for the host %s failed: %v, want status 200", host, err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Errorf("a request for the host %s returned %s, want 200", host, resp.Status)
		}
	}

	// A pod listens on all interfaces, so it can join only if the page gives it addresses to advertise.
	_, block, _ := strings.Cut(readFile(t, "docs/operations/kubernetes.md"), "```yaml\n")
	block, _, _ = strings.Cut(block, "```")
	var variables []struct{ Name, Value string }
	if _, err := yaml.Unmarshal([]byte(block), &variables, yaml.DecodeOpts{}); err != nil || len(variables) != 3 {
		t.Fatalf("docs/operations/kubernetes.md sets %v (error: %v), want HOLT_JOIN, HOLT_RAFT_ADVERTISE and HOLT_URL", variables, err)
	}
	added := bin.NewMember(t, "more-0")
	added.Env["HOLT_PEER_SECRET"] = members[0].Env["HOLT_PEER_SECRET"]
	addresses := strings.NewReplacer("holt-client:7070", members[0].HTTPAddr, "$(HOLT_NAME).holt:7071", added.RaftAddr, "$(HOLT_NAME).holt:7070", added.HTTPAddr)
	for _, v := range variables {
		added.Env[v.Name] = addresses.Replace(v.Value)
	}
	added.Start()
	added.Ready()
}
