package httpapi_test

import (
	"testing"

	"holt/httpapi/wire"
)

// For a PUT with an ACL, acl_applied is true if the PUT created the znode and false if the znode existed. A PUT without
// an ACL omits the field.
func TestPutReportsWhetherItAppliedTheACL(t *testing.T) {
	s := start(t)
	if w := read[wire.Written](s.do("PUT /v1/znodes/open").is(201)); w.ACLApplied != nil {
		t.Errorf("a PUT without an ACL returned acl_applied = %t, want no such field", *w.ACLApplied)
	}
	for path, want := range map[string]bool{"/open": false, "/new": true} {
		if w := read[wire.Written](s.do("PUT /v1/znodes" + path + "?acl=world:anyone:r")); w.ACLApplied == nil || *w.ACLApplied != want {
			t.Errorf("PUT %s with an ACL returned %s, want acl_applied = %t", path, marshal(w), want)
		}
	}
}
