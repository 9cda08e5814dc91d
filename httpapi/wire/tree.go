package wire

// TreeLine is one znode of an exported tree: a line of GET and PUT /v1/tree{path}.
//
// Mode is persistent, ephemeral, container or persistent_with_ttl. TTLMs is 0 if the znode has no TTL. Created is the
// number of children ever created under the znode, which determines the next sequence number.
//
// An export includes Data and Encoding with include=data, and ACL with include=acl. An import requires only Path and
// Data.
type TreeLine struct {
	Path     string  `json:"path"`
	Mode     string  `json:"mode"`
	TTLMs    int64   `json:"ttl_ms"`
	Created  uint64  `json:"created"`
	Stat     *Stat   `json:"stat,omitempty"`
	Data     *string `json:"data,omitempty"`
	Encoding string  `json:"encoding,omitempty"`

	ACL *[]ACLEntry `json:"acl,omitempty"`

	// Null marks the data as null in ZooKeeper's sense. SourceZxid is a zxid that the cluster must exceed, and is not
	// exported. An import ignores both unless it has preserve=true.
	Null       bool   `json:"null,omitempty"`
	SourceZxid uint64 `json:"source_zxid,omitempty"`
}

// SavedPolicy is the policy that was in effect at a znode in a backup. An import does not set it, but stops if a deleted subtree
// would return to other readers.
type SavedPolicy struct {
	Path string     `json:"path"` // the path to which the policy was attached
	Zxid uint64     `json:"zxid"` // that of the backup
	ACL  []ACLEntry `json:"acl"`
}

// TreeCount is the response to GET /v1/tree{path}?count=true. Bytes is the total size of the data of the znode and its
// descendants.
type TreeCount struct {
	Path        string `json:"path"`
	Descendants int64  `json:"descendants"`
	Bytes       int64  `json:"bytes"`
}

// TreeLoaded summarizes an import. It is the response to PUT /v1/tree{path}, and part of the Problem if the import
// stopped early.
type TreeLoaded struct {
	Zxid uint64 `json:"zxid"` // the zxid of the last transaction, or 0 if there was none
	// Made is the number of znodes that were created.
	Made int64 `json:"made"`
	// Changed is the number of existing znodes whose data or ACL was replaced.
	Changed int64 `json:"changed"`
	// Same is the number of znodes that already matched their lines.
	Same int64 `json:"same"`
	// Kept is the number of existing znodes that differed from their lines and were left unchanged.
	Kept int64 `json:"kept"`
	// Skipped is the number of znodes that were ephemeral or could not have a parent.
	Skipped      int64    `json:"skipped"`
	SkippedPaths []string `json:"skipped_paths"` // the paths of the first 100 skipped znodes
	// Lines is the number of lines that were processed.
	Lines int64 `json:"lines"`
	// Warnings is present only if the lines have types that the cluster cannot store yet.
	Warnings []string `json:"warnings,omitempty"`
}
