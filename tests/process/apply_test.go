package process

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/tier"
	"holt/tests/zookeeper/zktest"
)

// runWithInput runs a subcommand against the given members, and returns its standard output.
func runWithInput(ctx context.Context, urls []string, input string, args ...string) (string, error) {
	cmd := bin.Command(ctx, append(args, "--endpoints", strings.Join(urls, ","))...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.Output()
	return string(out), err
}

// configRelease returns release n as holt export formats it. Each release adds, changes and removes keys.
func configRelease(n, keys int) string {
	var b strings.Builder
	fmt.Fprintf(&b, ".: %d\n", n)
	for key := n; key < n+keys; key++ {
		fmt.Fprintf(&b, "key%06d: value %d\n", key, n)
	}
	return b.String()
}

// A release is a configuration of 1,500 keys that one holt apply writes. While releases are applied and the leader is
// killed four times, holt export keeps seeing new releases and never prints a part of one or a mix of two.
func TestReadersSeeWholeReleasesWhileTheLeaderIsKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const keys = 1500 // more than in a batch of an import or a copy
	c := bin.NewCluster(t, 3, nil).Start()
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() {
		for n := 1; ctx.Err() == nil; n++ {
			if _, err := runWithInput(ctx, c.URLs(n%3), configRelease(n, keys), "apply", "/app", "-", "--prune"); err != nil {
				t.Logf("release %d: %v", n, err)
			}
		}
	})
	var releasesSeen atomic.Int64
	wg.Go(func() {
		for i, newest := 0, 0; ctx.Err() == nil; i++ {
			got, err := runWithInput(ctx, c.URLs(i%3), "", "export", "/app", "--format", "yaml")
			if err != nil {
				continue
			}
			var n int
			if _, err := fmt.Sscanf(got, ".: %d", &n); err != nil || got != configRelease(n, keys) {
				t.Errorf("holt export printed %d bytes that start with %.60q (parse error: %v), want all %d keys of release %d", len(got), got, err, keys, n)
			}
			if n > newest {
				newest = n
				releasesSeen.Add(1)
			}
		}
	})
	awaitReleases := func() {
		want := releasesSeen.Load() + 3
		harness.Eventually(t, harness.SettleTime, "the reader sees new releases", func() bool { return releasesSeen.Load() >= want })
	}
	for range 4 {
		awaitReleases()
		leader := c.Leader()
		leader.Kill()
		awaitReleases()
		leader.Start().Ready()
	}
}

// traefikRoutes is a dynamic configuration with lists of names and of mappings. It needs the URL of a backend.
const traefikRoutes = `
http:
  routers:
    shop:
      rule: PathPrefix("/shop")
      entryPoints: [web]
      middlewares: [strip, version]
      service: shop
  middlewares:
    strip:
      stripPrefix:
        prefixes: [/store, /shop]
    version:
      addPrefix: {prefix: /v2}
  services:
    shop:
      loadBalancer:
        servers:
          - url: %s
`

// Traefik reads a routing configuration that holt apply wrote, through its ZooKeeper provider, and forwards a request
// accordingly. It picks up a second, changed configuration without a restart.
func TestTraefikServesARouteFromAnAppliedFile(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	root, err := harness.FindRoot()
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(root, ".cache/traefik/bin/traefik")
	if _, err := os.Stat(program); err != nil {
		needs.Missing(t, "Traefik (tests/scripts/install-traefik installs it)")
	}
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.Path) }))
	defer backend.Close()
	c := zktest.Start(t, bin, 1, nil)
	apply := func(routes string) {
		if out, err := runWithInput(t.Context(), c.URLs(0), routes, "apply", "/traefik", "-", "--lists", "children", "--prune"); err != nil {
			t.Fatalf("holt apply: %v\n%s", err, out)
		}
	}
	address := zktest.FreeAddrs(t, 1)[0]
	browser := &http.Client{Timeout: harness.ReadyTime}
	awaitPath := func(want string) {
		harness.EventuallyObserved(t, harness.ReadyTime, "Traefik forwards to "+want, func() (any, bool) {
			response, err := browser.Get("http://" + address + "/shop/cart")
			if err != nil {
				return err, false
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			return fmt.Sprintf("%s %q, error %v", response.Status, body, err), err == nil && string(body) == want
		})
	}
	routes := fmt.Sprintf(traefikRoutes, backend.URL)
	apply(routes + "release-1:\n")
	bin.StartProgram(t, nil, program, "--entrypoints.web.address="+address, "--providers.zookeeper.endpoints="+c.ConnectString(),
		"--global.checknewversion=false", "--global.sendanonymoususage=false")
	awaitPath("/v2/cart")
	// Traefik watches only the children of its root, so each release renames one of them.
	apply(strings.Replace(routes, "[strip, version]", "[strip]", 1) + "release-2:\n")
	awaitPath("/cart")
}

// BenchmarkApply compares holt apply with an import of the same tree.
func BenchmarkApply(b *testing.B) {
	urls := bin.NewCluster(b, 3, nil).Start().URLs(0)
	run := func(b *testing.B, input string, args ...string) string {
		out, err := runWithInput(b.Context(), urls, input, args...)
		if err != nil {
			b.Fatalf("holt %v: %v", args, err)
		}
		return out
	}
	trees := 0
	for _, keys := range []int{1000, 10_000} {
		document := configRelease(1, keys)
		run(b, document, "apply", "/origin", "-")
		inputs := map[string]string{"apply": document, "import": run(b, "", "export", "/origin")}
		for _, args := range [][]string{{"apply", "-"}, {"import", "--input=-"}} {
			b.Run(fmt.Sprintf("%s/keys=%d", args[0], keys), func(b *testing.B) {
				for b.Loop() {
					trees++
					run(b, inputs[args[0]], args[0], fmt.Sprint("/tree", trees), args[1])
				}
			})
		}
	}
}
