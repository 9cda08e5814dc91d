package ui

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/httpapi/wire"
	"holt/tests/harness"
	"holt/tests/tier"
)

// digestEntry returns an ACL entry for a user whose password is "secret".
func digestEntry(user, perms string) wire.ACLEntry {
	sum := sha256.Sum256([]byte(user + ":secret"))
	return wire.ACLEntry{Scheme: "digest", ID: user + ":" + base64.StdEncoding.EncodeToString(sum[:]), Perms: perms}
}

// vault is a member with an open /team that contains the open /team/readme and ann's protected /team/key.
type vault struct {
	*harness.Member
	t   *testing.T
	ann *client.Client
}

func newVault(t *testing.T) *vault {
	t.Helper()
	m := serve(t, nil)
	ann, err := client.New(client.Config{Endpoints: []string{m.URL}, User: "ann", Password: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ann.Close() })
	v := &vault{Member: m, t: t, ann: ann}
	put(t, m, "/team/readme", "public")
	put(t, m, "/team/key", "hunter2")
	v.setACL("/team/key", digestEntry("ann", "cdrwa"), digestEntry("bob", "r"))
	return v
}

func (v *vault) setACL(path string, entries ...wire.ACLEntry) {
	v.t.Helper()
	if _, err := v.ann.SetACL(v.t.Context(), path, entries, client.Any()); err != nil {
		v.t.Fatal(err)
	}
}

func (v *vault) delete(path string) {
	v.t.Helper()
	if _, err := v.ann.Delete(v.t.Context(), path, client.Any()); err != nil {
		v.t.Fatal(err)
	}
}

// open shows a znode to a user, or to an anonymous caller if user is empty.
func (v *vault) open(user, path string) *Page {
	v.t.Helper()
	p := chromium.Open(v.t, v.URL+"/ui/#/tree"+path, Options{})
	if user != "" {
		p.Within("banner", "").Click("button", "Sign in")
		p.Fill("User", user)
		p.Fill("Password", "secret")
		p.Press("Enter")
		p.See("Signed in as " + user)
	}
	p.AwaitZnode()
	return p
}

// expect checks the status with which an anonymous caller reads each of the znodes.
func (v *vault) expect(status int, paths ...string) {
	v.t.Helper()
	for _, path := range paths {
		if got := v.Status("/v1/znodes" + path); got != status {
			v.t.Errorf("an anonymous read of %s gets status %d, want %d", path, got, status)
		}
	}
}

// copyTo moves or duplicates the current znode.
func copyTo(p *Page, action, path string) *Page {
	p.t.Helper()
	moreAction(p, action)
	d := p.Within("dialog", action+" a znode")
	d.See("ACLs are kept")
	d.Fill("New path", path)
	d.Click("button", action)
	return d
}

// deleteSubtree deletes the current znode, which has children and the given name.
func deleteSubtree(p *Page, name string) {
	p.t.Helper()
	p.Within("group", "Actions").Click("button", "Delete")
	p.Fill("Type "+name+" to delete", name)
	p.Press("Enter")
}

// A protected znode still denies anonymous reads after it is duplicated, moved, or deleted and restored with Undo. If
// its ACL changes while the move dialog is open, the move is rejected, and a second attempt keeps the new ACL.
func TestMoveDuplicateAndUndoKeepACLs(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	p := v.open("ann", "/team")
	copyTo(p, "Duplicate", "/copy")
	p.See("/team was copied to /copy.", "copy persistent")
	v.expect(http.StatusForbidden, "/copy/key")
	copyTo(p, "Move", "/moved")
	p.See("/copy was moved to /moved.", "moved persistent")
	v.expect(http.StatusForbidden, "/moved/key")

	deleteSubtree(p, "moved")
	p.Within("log", "Messages").Click("button", "Undo")
	p.See("3 znodes restored")
	v.expect(http.StatusForbidden, "/moved/key")
	v.expect(http.StatusOK, "/moved/readme")

	p.Go(v.URL + "/ui/#/tree/moved/key")
	p.See("key persistent")
	p.Click("button", "Delete")
	p.Within("dialog", "Delete a znode").See("1 znode")
	p.Within("dialog", "Delete a znode").Click("button", "Delete")
	p.Within("log", "Messages").Click("button", "Undo")
	p.See("1 znode restored")
	v.expect(http.StatusForbidden, "/moved/key")

	// The ACL becomes stricter while the dialog is open.
	p.Go(v.URL + "/ui/#/tree/team/readme")
	p.See("readme persistent")
	moreAction(p, "Move")
	d := p.Within("dialog", "Move a znode")
	d.See("ACLs are kept")
	v.setACL("/team/readme", digestEntry("ann", "cdrwa"))
	d.Fill("New path", "/late")
	d.Click("button", "Move")
	d.See("/team/readme changed while this dialog was open", "ACLs are kept")
	v.expect(http.StatusNotFound, "/late")
	d.Click("button", "Move")
	p.See("was moved to /late.")
	v.expect(http.StatusForbidden, "/late")
}

// "Create it again" restores the ACL, from both the viewer and the editor. A user who cannot read the ACL's password
// hashes is warned instead, and can cancel.
func TestRecreatingADeletedZnodeKeepsItsACL(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	v := newVault(t)
	// The message about missing permissions shows that the UI has read the ACL.
	const aclIsRead = "You have no permission to create children"
	v.setACL("/team/key", digestEntry("ann", "rwa"), digestEntry("bob", "r"))
	p := v.open("ann", "/team/key")
	p.See(aclIsRead)
	v.delete("/team/key")
	p.Click("button", "Create it again")
	p.AwaitZnode()
	v.expect(http.StatusForbidden, "/team/key")

	p.Reload()
	p.See(aclIsRead)
	p.Click("button", "Edit")
	p.Fill("Data of /team/key", "hunter3")
	v.delete("/team/key")
	p.Click("button", "Create it again")
	p.See("Saved: version 0 of ")
	v.expect(http.StatusForbidden, "/team/key")

	// bob can read the znode but not the hashes in its ACL.
	bob := v.open("bob", "/team/key")
	bob.See("hunter3", "You have no permission to edit its data")
	v.delete("/team/key")
	bob.Answer(false)
	bob.Click("button", "Create it again")
	if asked := bob.Asked(1)[0]; !strings.Contains(asked, "The ACL of the deleted znode cannot be restored") {
		t.Errorf("the confirmation says %q, want a warning that the ACL cannot be restored", asked)
	}
	v.expect(http.StatusNotFound, "/team/key")
}

// A protected znode is still protected after an export and an import. The preview warns if the import would replace an
// ACL or create a znode without one.
func TestExportAndImportKeepACLs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	v := newVault(t)
	p := v.open("ann", "/team")
	moreAction(p, "Export")
	exported := string(p.Downloaded("team.ndjson"))
	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	chooseFile(p, "dialog", "team.ndjson", exported)
	d.See("3 unchanged")
	d.Fill("To", "/restored")
	p.Press("Tab")
	d.See("3 new")
	d.Click("button", "Import")
	p.Within("dialog", "Imported").See("3 created")
	p.Press("Escape")
	v.expect(http.StatusForbidden, "/restored/key")
	v.expect(http.StatusOK, "/restored/readme")

	// The preview warns before an import opens a znode.
	v.setACL("/team/readme", digestEntry("ann", "cdrwa"))
	p.Click("button", "Import")
	chooseFile(p, "dialog", "team.ndjson", exported)
	d.See("1 conflicting", "the ACL differs")
	d.Click("checkbox", "Replace data and ACLs that differ")
	d.See("The import will replace the ACL of 1 existing znode", "+ Everyone", "− User ann (digest) cdrwa")
	chooseFile(p, "dialog", "old.ndjson", `{"path":"/old","mode":"persistent","data":"x","encoding":"utf8"}`)
	d.See("The file has no ACL for 1 new znode. Everyone will be able to read and change it, unless a policy applies.")
}

// Move, duplicate, export, import and delete refuse or warn if the user cannot read the password hashes in an ACL. The
// UI also reports descendants that the user cannot read at all.
func TestACLsThatCannotBeCopiedAreReported(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	v := newVault(t)

	// bob can read /team/key but not the hashes in its ACL.
	p := v.open("bob", "/team")
	for _, action := range []string{"Move", "Duplicate"} {
		moreAction(p, action)
		d := p.Within("dialog", action+" a znode")
		d.See("The ACL of /team/key cannot be copied")
		d.Fill("New path", "/leak")
		p.Press("Enter")
		d.See("There is nothing to apply.")
		d.Click("button", "Cancel")
	}
	v.expect(http.StatusNotFound, "/leak")
	moreAction(p, "Export")
	p.See("It cannot be imported, because you have no admin permission on /team/key")
	p.Click("button", "Import")
	chooseFile(p, "dialog", "team.ndjson", string(p.Downloaded("team.ndjson")))
	p.See("Line 2: The ACL lacks its password hashes.")
	p.Press("Escape")
	p.Answer(false)
	deleteSubtree(p, "team")
	if asked := p.Asked(1)[0]; !strings.Contains(asked, "This delete cannot be undone") {
		t.Errorf("the confirmation says %q, want a warning that there is no undo", asked)
	}
	p.See("Nothing was deleted.")
	v.expect(http.StatusForbidden, "/team/key")

	// An anonymous user cannot read /team/key at all.
	p = v.open("", "/team")
	p.See("1 znode is not shown because you have no read permission.")
	moreAction(p, "Export")
	p.See("It lacks 1 znode that you have no permission to read")
	moreAction(p, "Move")
	p.See("/team cannot be moved, because you have no read permission on 1 znode below it.")
	p.Press("Escape")
	moreAction(p, "Duplicate")
	p.See("1 znode and any descendants will not be copied")
	p.Press("Escape")
	p.Answer(true)
	p.Click("button", "Delete")
	p.Within("dialog", "Delete a znode").See("2 znodes")
	p.Fill("Type team to delete", "team")
	p.Press("Enter")
	if asked := p.Asked(1)[0]; !strings.Contains(asked, "Undo will not restore 1 znode") {
		t.Errorf("the confirmation says %q, want a warning that Undo omits a znode", asked)
	}
}

// awaitACLRead waits until the UI has fetched the ACL of a znode. If the znode is deleted before that, the UI asks for
// confirmation before it recreates the znode.
func awaitACLRead(p *Page, path string) {
	p.Until("the UI has read the ACL of "+path,
		`performance.getEntriesByType("resource").some((e) => e.name.endsWith("/v1/acl`+path+`") && e.responseStatus === 200)`)
}
