package member

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"holt/httpapi/client"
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

// wrongHost refuses every request as a member with TLS refuses plaintext, and records its scheme and whether it has a login.
type wrongHost []string

func (w *wrongHost) RoundTrip(r *http.Request) (*http.Response, error) {
	*w = append(*w, fmt.Sprint(r.URL.Scheme, " ", r.Header.Get("Authorization") != ""))
	body := io.NopCloser(strings.NewReader(`{"code":"wrong_host"}`))
	return &http.Response{StatusCode: http.StatusMisdirectedRequest, Header: http.Header{}, Body: body, Request: r}, nil
}

// A URL without a scheme is plaintext unless there is a certificate. If its member requires TLS, it must not get the login.
func TestAJoinURLWithoutASchemeGetsNoLoginInPlaintext(t *testing.T) {
	for certificate, want := range map[string]string{"": "http false", "m.crt": "https true"} {
		synctest.Test(t, func(t *testing.T) {
			var requests wrongHost
			m := &member{cfg: Config{PeerSecret: "a secret", TLSCert: certificate, Join: []string{"m1:7070"}}}
			c, err := m.clientOf(client.Config{Endpoints: m.cfg.joinURLs("m"), HTTP: &http.Client{Transport: &requests}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if _, err := c.Cluster(t.Context()); err == nil || !slices.Equal(slices.Compact(requests), wrongHost{want}) {
				t.Errorf("with the certificate %q, Cluster() = %v after the requests %q, want an error after %q", certificate, err, requests, want)
			}
		})
	}
}

func TestTheFormerSecretIsNotAddedToARequestWithoutALogin(t *testing.T) {
	var requests wrongHost
	var useFormer atomic.Bool
	useFormer.Store(true)
	res, err := rotatingTransport{&requests, "former", &useFormer}.RoundTrip(httptest.NewRequest(http.MethodGet, "http://m1/v1/", nil))
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if want := (wrongHost{"http false"}); !slices.Equal(requests, want) {
		t.Errorf("the requests are %q, want %q", requests, want)
	}
}
