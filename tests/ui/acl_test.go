package ui

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"testing"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
)

// A user signs in, sees the readable znodes and the missing permissions, and edits an ACL.
func TestSignInAndEditACL(t *testing.T) {
	t.Parallel()
	root := sha256.Sum256([]byte("root:secret"))
	m := serve(t, harness.Env{"HOLT_SUPER": "root:" + base64.StdEncoding.EncodeToString(root[:])})
	put(t, m, "/app/open", "for all")
	put(t, m, "/app/vault", "for ann alone")
	ann, err := client.New(client.Config{Endpoints: []string{m.URL}, User: "ann", Password: "pä:ss"})
	if err != nil {
		t.Fatal(err)
	}
	defer ann.Close()
	if _, err := ann.SetACL(context.Background(), "/app/vault", []wire.ACLEntry{{Scheme: "auth", Perms: "cdrwa"}}, client.Any()); err != nil {
		t.Fatal(err)
	}

	p := chromium.Open(t, m.URL+"/ui/#/tree/app/open?open=/app", Options{})
	p.See("for all", "Live")
	p.Click("treeitem", "vault no access")
	p.See("You have no permission to read this znode.")
	p.AxeInBoth("what one may not read")
	p.Within("region", "Znode").Click("button", "Sign in")
	d := p.Within("dialog", "Sign in")
	d.See("Everyone", "Address 127.")
	p.AxeInBoth("signing in")
	d.Fill("User", "root")
	d.Fill("Password", "wrong")
	p.Press("Enter")
	d.See("Wrong user name or password.")
	d.Fill("User", "ann")
	d.Fill("Password", "pä:ss")
	p.Press("Enter")
	p.See("for ann alone", "Live")
	p.Gone("treeitem", "vault no access")
	p.Reload()
	p.See("for ann alone") // also from a link that is loaded again
	put := func(data string) {
		t.Helper()
		if _, err := ann.Put(context.Background(), "/app/vault", []byte(data), client.Any()); err != nil {
			t.Fatal(err)
		}
	}
	put("new")
	p.See("new") // which its stream tells ann alone
	moreAction(p, "Download raw")
	if got := string(p.Downloaded("vault")); got != "new" {
		t.Errorf("downloaded %q", got)
	}

	p.Click("tab", "ACL")
	p.See("User ann")
	p.Click("button", "Edit ACL")
	d = p.Within("dialog", "ACL")
	p.AxeInBoth("ACL")
	d.Click("button", "Add")
	d.Click("button", "Save")
	p.Within("table", "ACL").See("Everyone")
	p.AxeInBoth("the list of who may")

	p.Click("button", "ann")
	p.See("User ann:") // The identities arrive after the dialog opens, and move its buttons.
	p.Click("button", "Sign out")
	p.See("You have no permission to edit its data, create children, delete children, or edit its ACL.", "You have no permission to edit this ACL.")
	if p.Has("button", "Edit") {
		t.Error("what one may not do is offered")
	}
	p.Click("tab", "Data")
	p.See("new")
}
