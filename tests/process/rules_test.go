package process

import (
	"encoding/json"
	"errors"
	"net/http"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/httpapi/wire"
)

// Two sessions compete for one ephemeral znode. The loser's error names the owner, and the winner can identify its znode
// by the czxid. After the winner's session is killed, a retry of its create returns 410 instead of replaying the success.
func TestAnEphemeralLockNeverMisreportsItsOwner(t *testing.T) {
	m := bin.NewMember(t, "m1").Start().Ready()
	c := m.Client()
	open := func() *client.Session {
		s, err := c.OpenSession(t.Context(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Leave)
		return s
	}
	ann, bob := open(), open()
	lock := func(s *client.Session) (*client.Written, *client.Error) {
		w, err := s.Client().Keyed("lock-of-"+s.Owner).PutAs(t.Context(), "/lock", nil, client.Any(), client.Making{Mode: client.Ephemeral})
		var failed *client.Error
		if err != nil && !errors.As(err, &failed) {
			t.Fatalf("creating /lock in session %s returned %v, want success or a *client.Error", s.Owner, err)
		}
		return w, failed
	}
	held, failed := lock(ann)
	if failed != nil {
		t.Fatalf("ann could not take the free lock: %v", failed)
	}
	if _, failed = lock(bob); failed == nil || failed.Code() != client.NodeExists || failed.Problem.EphemeralOwner == nil || *failed.Problem.EphemeralOwner != ann.Owner {
		t.Errorf("bob's attempt to take ann's lock returned %v, want node_exists with the ephemeral_owner %s", failed, ann.Owner)
	}
	czxid := held.Stat.Czxid
	data := "ann's"
	if _, err := ann.Client().Txn(t.Context(), []wire.Op{{Op: "set", Path: "/lock", Data: &data, Czxid: &czxid}, {Op: "check", Path: "/lock", Czxid: &czxid}}); err != nil {
		t.Errorf("a transaction conditional on the czxid of ann's znode failed: %v", err)
	}
	if status, body := sendOnce(t, http.MethodDelete, m.URL+"/v1/sessions/"+ann.Owner, "", ""); status != http.StatusNoContent {
		t.Fatalf("killing ann's session returned %d %s, want 204", status, body)
	}
	// Retry the create with the same idempotency key, as if its response had been lost.
	status, body := sendBy(t.Context(), http.DefaultClient, http.MethodPut, m.URL+"/v1/znodes/lock?mode=ephemeral", string(ann.ID), "lock-of-"+ann.Owner, "")
	var p wire.Problem
	if err := json.Unmarshal([]byte(body), &p); err != nil || status != http.StatusGone || !p.Done || p.Zxid != czxid {
		t.Errorf("the retry returned %d %s (decoding error: %v), want 410 with done set and zxid %d", status, body, err, czxid)
	}
}
