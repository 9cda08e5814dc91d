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

// Two programs want one lock, an ephemeral znode. Who did not get it is told who has it, who lost its session is not told that it still holds it, and who
// made a znode recognizes it by that alone.
func TestALockIsNobodysByMistake(t *testing.T) {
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
			t.Fatal(err)
		}
		return w, failed
	}
	held, failed := lock(ann)
	if failed != nil {
		t.Fatal(failed)
	}
	if _, failed = lock(bob); failed == nil || failed.Code() != client.NodeExists || failed.Problem.EphemeralOwner == nil || *failed.Problem.EphemeralOwner != ann.Owner {
		t.Errorf("bob wants the lock that ann has: %v", failed)
	}
	still := held.Stat.Czxid
	data := "ann's"
	if _, err := ann.Client().Txn(t.Context(), []wire.Op{{Op: "set", Path: "/lock", Data: &data, Czxid: &still}, {Op: "check", Path: "/lock", Czxid: &still}}); err != nil {
		t.Errorf("it is still the one that ann made: %v", err)
	}
	if status, answer := sendOnce(t, http.MethodDelete, m.URL+"/v1/sessions/"+ann.Owner, "", ""); status != http.StatusNoContent {
		t.Fatalf("ann's session is ended: %d %s", status, answer)
	}
	// Another run of ann's program, which had no answer, asks under the same key.
	status, answer := sendBy(t.Context(), http.DefaultClient, http.MethodPut, m.URL+"/v1/znodes/lock?mode=ephemeral", string(ann.ID), "lock-of-"+ann.Owner, "")
	var p wire.Problem
	if err := json.Unmarshal([]byte(answer), &p); err != nil || status != http.StatusGone || !p.Done || p.Zxid != still {
		t.Errorf("ann is told %d %s, %v; want 410, and that it was done at zxid %d", status, answer, err, still)
	}
}
