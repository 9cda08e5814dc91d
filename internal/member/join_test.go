package member

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"holt/httpapi/wire"
	"holt/internal/base/setting"
)

// joinFrom copies the ID and the members of the cluster to join. It rejects a cluster of an old version, and a
// cluster with a member on another host if there is no peer secret.
func TestJoinFromValidatesTheClusterToJoin(t *testing.T) {
	local := wire.Member{ID: "n1", RaftAddr: "127.0.0.1:7071", URL: "http://127.0.0.1:7070", Voter: true}
	remote := wire.Member{ID: "n2", RaftAddr: "n2:7071", URL: "http://n2:7070", Observer: true}
	j, err := joinFrom(&wire.Cluster{ClusterID: "c1", Members: []wire.Member{local, remote}}, false)
	if err != nil || j.Cluster != "c1" || len(j.Members) != 2 || j.Members[0].Name != "n1" || !j.Members[0].Voter ||
		j.Members[1].RaftAddr != "n2:7071" || j.Members[1].URL != "http://n2:7070" || !j.Members[1].Observer {
		t.Errorf("joinFrom() = %+v, %v; want the cluster c1 with the voter n1 and the observer n2", j, err)
	}
	if _, err := joinFrom(&wire.Cluster{ClusterID: "c1", Members: []wire.Member{local}}, true); err != nil {
		t.Errorf("with only local members and no secret, joinFrom() = %v, want nil", err)
	}
	if _, err := joinFrom(&wire.Cluster{ClusterID: "c1", Members: []wire.Member{local, remote}}, true); err == nil || KindOf(err) != Misconfigured ||
		!strings.Contains(err.Error(), "HOLT_PEER_SECRET") || !strings.Contains(err.Error(), "n2") {
		t.Errorf("with a remote member and no secret, joinFrom() = %v of kind %d, want a configuration error (kind %d) that names HOLT_PEER_SECRET and n2",
			err, KindOf(err), Misconfigured)
	}
	if _, err := joinFrom(&wire.Cluster{Name: "n1", Members: []wire.Member{local}}, false); err == nil || !strings.Contains(err.Error(), "HOLT_JOIN") {
		t.Errorf("without a cluster ID, joinFrom() = %v, want an error that names HOLT_JOIN", err)
	}
	for version, refused := range map[int]bool{0: false, 12: true, 13: false} {
		_, err := joinFrom(&wire.Cluster{ClusterID: "c1", ClusterVersion: version, Members: []wire.Member{local}}, false)
		if (err != nil) != refused || refused && KindOf(err) != Misconfigured {
			t.Errorf("at cluster version %d, joinFrom() = %v, want a configuration error: %t", version, err, refused)
		}
	}
}

func TestAMemberJoinsOnlyIfItCanHoldTheState(t *testing.T) {
	for _, tt := range []struct {
		name              string
		own, state, limit int64
		wantRefusal       bool
	}{
		{name: "a smaller member that the state fits", own: 500, state: 500, limit: 1000},
		{name: "an equal member of a full cluster", own: 1000, state: 1010, limit: 1000},
		{name: "a member that is too small", own: 499, state: 500, limit: 1000, wantRefusal: true},
	} {
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Holt-Zxid", "1")
			fmt.Fprintf(w, `{"cluster_id":"c1","members":[],"state_bytes":%d,"quota_bytes":%d}`, tt.state, tt.limit)
		}))
		defer other.Close()
		cfg := Config{Join: []string{other.URL}, QuotaBytes: setting.Size{Bytes: tt.own, IsSet: true}}
		m := &member{cfg: cfg, ctx: t.Context(), log: slog.New(slog.DiscardHandler)}
		_, err := m.fetchJoinMembership("new")
		if (err != nil) != tt.wantRefusal || err != nil && KindOf(err) != Misconfigured {
			t.Errorf("%s: fetchJoinMembership() = %v, want a configuration error: %t", tt.name, err, tt.wantRefusal)
		}
	}
}

// A member's client always has TLS settings, so it would take every URL without a scheme for https.
func TestAJoinURLWithoutASchemeIsPlaintextUnlessThereIsACAOrACertificate(t *testing.T) {
	for _, tt := range []struct {
		cfg  Config
		want string
	}{
		{Config{}, "http://a:7070"},
		{Config{PeerTLSCA: "ca.crt"}, "http://a:7070"},
		{Config{CA: "ca.crt"}, "https://a:7070"},
		{Config{TLSCert: "m.crt"}, "https://a:7070"},
	} {
		tt.cfg.Join = []string{"a:7070", "http://b:7070"}
		if got := tt.cfg.joinURLs("m"); len(got) != 2 || got[0] != tt.want || got[1] != "http://b:7070" {
			t.Errorf("with %+v, joinURLs() = %v, want %s and http://b:7070", tt.cfg, got, tt.want)
		}
	}
}
