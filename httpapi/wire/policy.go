package wire

// Policy is the response to GET and PUT /v1/policies{path}.
type Policy struct {
	Path string     `json:"path"` // the path to which the policy is attached
	ACL  []ACLEntry `json:"acl"`
	May  string     `json:"may"` // the permissions that the policy grants to the caller, as letters from cdrwa
}

// Policies is the response to GET /v1/policies{path}?all=true.
type Policies struct {
	Policies []Policy `json:"policies"` // sorted by path
	LeftOut  int64    `json:"left_out"` // the number of policies that the caller may not read
}

// Access describes the caller's permissions on one path. It is part of the response to GET /v1/whoami?path=.
type Access struct {
	Path string `json:"path"`
	// May holds the permissions that both the policy and the ACL grant, as letters from cdrwa.
	May string `json:"may"`
	// Policy is the policy in effect, or nil if there is none.
	Policy *Grant `json:"policy,omitempty"`
	// ACL is the ACL of the znode. If no znode exists, it is the ACL of the nearest ancestor, which restricts only the
	// create permission. It is nil if that ACL is open or if the policy grants nothing.
	ACL *Grant `json:"acl,omitempty"`
}

// Grant holds the permissions that the policy or ACL at a path grants to the caller.
type Grant struct {
	Path string `json:"path"`
	May  string `json:"may"`
}

// Denial explains a no_auth error about a znode or a policy.
type Denial struct {
	Missing string `json:"missing"` // the permissions that the caller lacks, as letters from cdrwa
	By      string `json:"by"`      // "policy" or "acl"
	Path    string `json:"path"`    // the path of that policy or ACL
}
