package httpapi_test

import (
	"testing"

	"holt/httpapi/wire"
)

func TestPutReportsWhetherItAppliedTheACL(t *testing.T) {
	s := start(t)
	if w := read[wire.Written](s.do("PUT /v1/znodes/open").is(201)); w.ACLApplied != nil {
		t.Error("a PUT without an ACL has the field acl_applied")
	}
	for path, want := range map[string]bool{"/open": false, "/new": true} {
		if w := read[wire.Written](s.do("PUT /v1/znodes" + path + "?acl=world:anyone:r")); w.ACLApplied == nil || *w.ACLApplied != want {
			t.Errorf("PUT %s with an ACL did not return acl_applied = %v", path, want)
		}
	}
}
