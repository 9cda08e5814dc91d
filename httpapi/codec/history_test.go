package codec

import (
	"net/netip"
	"strings"
	"testing"

	"holt/raftfsm/znode"
)

// If the user name recorded for a change has the form of an API token, AppendChange writes [token] in its place.
func TestATokenThatWasStoredAsAnAuthorIsMasked(t *testing.T) {
	author := znode.NewAuthor("holt_"+strings.Repeat("0f", 24), false, netip.Addr{})
	got := string(AppendChange(nil, &znode.Change{Kind: znode.Put, Author: author, Znode: new(znode.Znode)}, Include{}))
	if want := `"user":"[token]"`; !strings.Contains(got, want) {
		t.Errorf("AppendChange() = %s, want %s", got, want)
	}
}
