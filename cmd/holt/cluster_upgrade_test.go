package main

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"holt/cmd/holt/internal/cli"
)

// A member with an older release knows no higher cluster version than its own, so it would report success.
func TestClusterUpgradeChecksTheMembersFirst(t *testing.T) {
	for name, tt := range map[string]struct {
		supported [2]int // by n1 and n2, at cluster version 13
		want      int
	}{
		"one member is older": {[2]int{13, 14}, cli.ExitRefused},
		"both are upgraded":   {[2]int{14, 14}, cli.ExitDone},
		"nothing to raise":    {[2]int{13, 13}, cli.ExitDone},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Bool
			serve(t).Before(func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.Path {
				case "/v1/cluster":
					w.Header().Set("Holt-Zxid", "3")
					fmt.Fprintf(w, `{"cluster_version":13,"members":[{"id":"n1","reachable":true,"max_cluster_version":%d},`+
						`{"id":"n2","reachable":true,"max_cluster_version":%d}]}`, tt.supported[0], tt.supported[1])
				case "/v1/cluster/upgrade":
					asked.Store(true)
				}
			})
			exit, _, stderr := holt(t.Context(), "", "cluster", "upgrade")
			if exit != tt.want || asked.Load() != (tt.want == cli.ExitDone) {
				t.Errorf("exit status %d with %q (asked for the upgrade: %t), want %d", exit, stderr, asked.Load(), tt.want)
			}
			if tt.want != cli.ExitDone && !strings.Contains(stderr, "running on n1") {
				t.Errorf("the error is %q, want it to name n1", stderr)
			}
		})
	}
}
