package process

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"holt/tests/zookeeper/zktest"
)

// A ZooKeeper client creates znodes with an open ACL under its group's policy. An anonymous client gets NoAuth for every
// operation there, whether or not the znode exists.
func TestAPolicyGovernsZooKeeperClients(t *testing.T) {
	t.Parallel()
	m := bin.NewMember(t, "m1")
	m.Env["HOLT_SUPER"], m.Env["HOLT_ZOOKEEPER_ADDR"] = rootDigest, zktest.FreeAddrs(t, 1)[0]
	zktest.AwaitServing(t, m.Start())
	for target, body := range map[string]string{
		"/v1/users/ann":    `{"password":"a long password","groups":["pay"]}`,
		"/v1/policies/pay": `{"acl":[{"scheme":"group","id":"pay","perms":"cdrwa"}]}`,
	} {
		if status, response := sendAsUser(t, m, "root", "root", http.MethodPut, target, body); status >= 300 {
			t.Fatalf("PUT %s returned %d %s, want success", target, status, response)
		}
	}
	owner, stranger := zktest.Connect(t, time.Minute, zktest.Addr(m)), zktest.Connect(t, time.Minute, zktest.Addr(m))
	if err := owner.AddAuth("digest", []byte("ann:a long password")); err != nil {
		t.Fatalf("logging in as ann failed: %v, want it to succeed", err)
	}
	open := zk.WorldACL(zk.PermAll)
	for _, path := range []string{"/pay", "/pay/secret"} {
		if _, err := owner.Create(path, []byte("x"), 0, open); err != nil {
			t.Fatalf("creating %s as a member of the policy's group failed: %v, want it to succeed", path, err)
		}
	}
	for _, path := range []string{"/pay/secret", "/pay/missing"} {
		for name, try := range map[string]func() error{
			"get":      func() error { _, _, err := stranger.Get(path); return err },
			"exists":   func() error { _, _, err := stranger.Exists(path); return err },
			"watch":    func() error { _, _, _, err := stranger.ExistsW(path); return err },
			"children": func() error { _, _, err := stranger.Children(path); return err },
			"getACL":   func() error { _, _, err := stranger.GetACL(path); return err },
			"setACL":   func() error { _, err := stranger.SetACL(path, open, -1); return err },
			"set":      func() error { _, err := stranger.Set(path, nil, -1); return err },
			"create":   func() error { _, err := stranger.Create(path, nil, 0, open); return err },
			"delete":   func() error { return stranger.Delete(path, -1) },
		} {
			if err := try(); !errors.Is(err, zk.ErrNoAuth) {
				t.Errorf("an anonymous %s of %s returned %v, want ErrNoAuth", name, path, err)
			}
		}
	}
}
