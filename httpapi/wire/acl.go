package wire

import "fmt"

// ACLEntry grants permissions to an identity. Scheme is world, user, group, digest, ip, x509 or sasl. When an ACL is set,
// Scheme can also be auth, which expands to the caller's identities. Perms consists of the letters c (create children),
// d (delete children), r (read), w (write) and a (admin).
type ACLEntry struct {
	Scheme string `json:"scheme"`
	ID     string `json:"id"`
	Perms  string `json:"perms"`
}

// ACL is the response to GET and PUT /v1/acl{path}.
type ACL struct {
	Path string     `json:"path"`
	ACL  []ACLEntry `json:"acl"`
	Stat Stat       `json:"stat"`
	May  string     `json:"may,omitempty"` // the caller's own permissions, as letters from cdrwa
}

// ACLTag returns the ETag of the znode's ACL, including the quotes.
func (s *Stat) ACLTag() string { return fmt.Sprintf("\"a%d.%d\"", s.Aversion, s.Czxid) }

// NewACL is the body of PUT /v1/acl{path}.
type NewACL struct {
	ACL []ACLEntry `json:"acl"`
}

// Identity identifies a caller within one scheme: world, user, group, digest, ip, x509 or super. The superuser has
// every permission.
type Identity struct {
	Scheme string `json:"scheme"`
	ID     string `json:"id"`
}

// WhoAmI is the response to GET /v1/whoami.
type WhoAmI struct {
	Identities []Identity `json:"identities"`
	Access     *Access    `json:"access,omitempty"` // present if the request named a path
}
