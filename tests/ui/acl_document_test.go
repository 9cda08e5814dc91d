package ui

import (
	"net/http"
	"testing"

	"holt/tests/tier"
)

// The YAML editor refuses to rename a protected key, and keeps the text. A key that the editor or an import adds to a closed document
// gets its ACL, and so does an item that is created in a closed queue.
func TestTheEditorsKeepValuesProtected(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	v := newVault(t)
	p := v.open("ann", "/team")
	p.Click("button", "Edit as YAML")
	const renamed = "password: hunter2\nreadme: public\n"
	p.Fill("YAML of /team", renamed)
	p.Press("Control+s")
	p.See("/team/key would be removed", "holt mv")
	p.Value("YAML of /team", renamed)
	v.expect(http.StatusNotFound, "/team/password")

	for _, path := range []string{"/team", "/team/key", "/team/readme"} {
		v.setACL(path, digestEntry("ann", "cdrwa"))
	}
	p.Press("Control+s")
	p.Click("button", "Apply")
	p.See("/team updated")
	v.expect(http.StatusForbidden, "/team/password")

	p.Click("button", "Import")
	d := p.Within("dialog", "Import")
	chooseFile(p, "dialog", "team.yaml", "token: hunter3")
	d.See("Add /team/token")
	d.Click("button", "Import")
	p.Gone("dialog", "Import") // Its preview shows the same text.
	p.See("token hunter3")
	v.expect(http.StatusForbidden, "/team/token")

	p.Click("button", "Create child")
	p.Choose("Mode", "persistent sequential")
	p.Fill("Name", "item-")
	p.See("A sequential item gets the ACL of its queue.")
	p.Within("dialog", "Create").Click("button", "Create")
	p.See("item-0000000004")
	v.expect(http.StatusForbidden, "/team/item-0000000004")
}
