package client_test

import (
	"errors"
	"io"
	"testing"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
)

// Another user can read a protected znode only after its ACL has been changed, and sees only masked password hashes.
// SetACL rejects a stale ETag.
func TestSetACLGrantsAccessWithoutRevealingHashes(t *testing.T) {
	s := clienttest.New()
	defer s.Close()
	as := func(user string) *client.Client {
		c, err := client.New(client.Config{Endpoints: []string{s.URL}, User: user, Password: user})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	ctx, ann, bob := t.Context(), as("ann"), as("bob")
	if _, err := ann.PutAs(ctx, "/a", []byte("x"), client.Any(), client.Making{ACL: "auth::cdrwa"}); err != nil {
		t.Fatalf("PutAs() with an ACL = %v, want nil", err)
	}
	if _, err := bob.Get(ctx, "/a", client.Local); !errors.Is(err, client.NoAuth) {
		t.Errorf("bob's Get() = %v, want no_auth", err)
	}
	before, err := ann.ACL(ctx, "/a", client.Linearizable)
	if err != nil {
		t.Fatalf("ann's ACL() = %v, want nil", err)
	}
	entries, err := client.ParseACL("auth::cdrwa", "world:anyone:r")
	if err != nil {
		t.Fatalf("ParseACL() = %v, want nil", err)
	}
	if _, err := ann.SetACL(ctx, "/a", entries, client.Tag(before.Stat.ACLTag())); err != nil {
		t.Fatalf("SetACL() with the current ETag = %v, want nil", err)
	}
	if _, err := ann.SetACL(ctx, "/a", entries, client.Tag(before.Stat.ACLTag())); !errors.Is(err, client.BadVersion) {
		t.Errorf("SetACL() with a stale ETag = %v, want bad_version", err)
	}
	if z, err := bob.Get(ctx, "/a", client.Local); err != nil || string(z.Data) != "x" {
		t.Errorf("after SetACL(), bob's Get() = %+v, %v, want the data x", z, err)
	}
	masked := func(c *client.Client) int64 {
		tree, err := c.Tree(ctx, "/a", client.TreeQuery{WithACL: true})
		if err != nil {
			t.Fatalf("Tree() with ACLs = %v, want nil", err)
		}
		defer tree.Close()
		line, err := tree.Next()
		if err != nil {
			t.Fatalf("the first Next() = %v, want a line", err)
		}
		if n, err := client.ParseTreeLine(line); err != nil || len(n.ACL) != 2 {
			t.Errorf("the exported line is %s (%v), want two ACL entries", line, err)
		}
		if _, err := tree.Next(); err != io.EOF {
			t.Errorf("Next() after the last line = %v, want EOF", err)
		}
		return tree.Masked()
	}
	if forAnn, forBob := masked(ann), masked(bob); forAnn != 0 || forBob != 1 {
		t.Errorf("Masked() = %d for ann and %d for bob, want 0 and 1, because only ann may see the hash", forAnn, forBob)
	}
	page, err := bob.Children(ctx, "/", client.ChildrenQuery{WithACL: true})
	if err != nil || len(page.Children) != 1 || page.Children[0].ACL[0].ID != "ann:x" {
		t.Errorf("Children() = %+v, %v, want one child with the masked ID ann:x", page, err)
	}
	if me, err := bob.WhoAmI(ctx); err != nil || me[0].Scheme != "digest" {
		t.Errorf("WhoAmI() = %v, %v, want a digest identity first", me, err)
	}
}
