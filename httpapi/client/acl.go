package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"holt/httpapi/wire"
)

const aclPrefix = "/v1/acl"

// ACL reads who may do what with a znode. NoAuth for who may neither read it nor change that.
func (c *Client) ACL(ctx context.Context, path string, how Consistency) (*wire.ACL, error) {
	return ask[wire.ACL](ctx, c, &call{method: http.MethodGet, prefix: aclPrefix, path: path, query: how.query(), limit: MaxJSONAnswer})
}

// SetACL says who may do what with a znode; what is below it has ACLs of its own. The precondition is Any, Exists, or Tag with the ACLTag of the stat
// that ACL gave. An entry of the scheme auth stands for who this Client is.
func (c *Client) SetACL(ctx context.Context, path string, entries []wire.ACLEntry, when Precondition) (*wire.ACL, error) {
	body, err := json.Marshal(&wire.NewACL{ACL: entries})
	if err != nil {
		return nil, err
	}
	return ask[wire.ACL](ctx, c, &call{method: http.MethodPut, prefix: aclPrefix, path: path, body: body, write: true, limit: MaxJSONAnswer,
		header: when.onto(map[string]string{"Content-Type": "application/json"})})
}

// ParseACL reads entries as ZooKeeper's command line has them, each scheme:id:perms: world:anyone:r, auth::cdrwa. What is in them the server judges.
func ParseACL(entries ...string) ([]wire.ACLEntry, error) {
	all := make([]wire.ACLEntry, 0, len(entries))
	for _, text := range entries {
		scheme, rest, _ := strings.Cut(text, ":")
		last := strings.LastIndexByte(rest, ':')
		if last < 0 {
			return nil, fmt.Errorf("an entry of an ACL is scheme:id:perms, like world:anyone:r or auth::cdrwa, not %q", text)
		}
		all = append(all, wire.ACLEntry{Scheme: scheme, ID: rest[:last], Perms: rest[last+1:]})
	}
	return all, nil
}

// WhoAmI is who the requests of this Client are from, as ACLs name it.
func (c *Client) WhoAmI(ctx context.Context) ([]wire.Identity, error) {
	me, err := ask[wire.WhoAmI](ctx, c, &call{method: http.MethodGet, prefix: "/v1/whoami", limit: MaxJSONAnswer})
	if err != nil {
		return nil, err
	}
	return me.Identities, nil
}
