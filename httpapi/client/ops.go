package client

import (
	"encoding/base64"
	"strconv"
	"strings"
	"unicode/utf8"

	"holt/httpapi/wire"
)

// CreateOp returns an op that creates a znode, for use in a transaction or a pipeline. The op fails if the znode
// exists.
func CreateOp(path string, data []byte, how Making) wire.Op {
	op := wire.Op{Op: "create", Path: path, Mode: string(how.Mode), Parents: how.Parents, ACL: encodeACL(how.ACL)}
	if how.TTL != 0 {
		ms := how.TTL.Milliseconds()
		op.TTLMs = &ms
	}
	return withData(op, data)
}

// PutOp returns an op that creates a znode or replaces its data. To add a condition, use CreateOp or SetOp instead.
// An existing znode keeps its ACL and its mode, which the result reports in ACLApplied and ModeApplied. If it has a TTL, how.TTL
// replaces that. The op fails with NodeExists if the znode has readers that how.ACL lacks, if it would never expire although
// how.TTL is set, or if it has a TTL although how.Mode is Persistent.
func PutOp(path string, data []byte, how Making) wire.Op {
	op := CreateOp(path, data, how)
	op.Op = "put"
	return op
}

// SetOp returns an op that replaces the data of an existing znode. The server rejects the CreateOnly precondition.
func SetOp(path string, data []byte, when Precondition) wire.Op {
	return withData(when.applyTo(wire.Op{Op: "set", Path: path}), data)
}

// DeleteOp returns an op that deletes a znode without children. The server rejects the CreateOnly precondition.
func DeleteOp(path string, when Precondition) wire.Op {
	return when.applyTo(wire.Op{Op: "delete", Path: path})
}

// CheckOp returns an op that fails the whole transaction unless the precondition holds. Any and Exists require the
// znode to exist, and CreateOnly requires it not to exist.
func CheckOp(path string, when Precondition) wire.Op {
	return when.applyTo(wire.Op{Op: "check", Path: path})
}

// CheckDocumentOp returns an op that fails the whole transaction unless the document at path has the given ETag.
func CheckDocumentOp(path, tag string) wire.Op {
	return wire.Op{Op: "check", Path: path, Document: &tag}
}

// invalidVersion is a version that every server rejects. It cannot be -1, which matches any version.
const invalidVersion = -2

// applyTo returns op with the precondition added. A malformed ETag becomes invalidVersion, which the server rejects.
func (p Precondition) applyTo(op wire.Op) wire.Op {
	switch {
	case p == CreateOnly():
		op.Absent = true
	case p != Any() && p != Exists():
		version, czxid, both := strings.Cut(strings.Trim(p.value, `"`), ".")
		n, err := strconv.ParseInt(version, 10, 64)
		if both && err == nil {
			var z uint64
			if z, err = strconv.ParseUint(czxid, 10, 64); err == nil {
				op.Czxid = &z
			}
		}
		if err != nil || n < 0 {
			n = invalidVersion
		}
		op.Version = &n
	}
	return op
}

// withData returns op with the given data, encoded as base64 unless it is valid UTF-8.
func withData(op wire.Op, data []byte) wire.Op {
	text := string(data)
	op.Data = &text
	return encodeOp(op)
}

// encodeOps applies encodeOp to each op. It returns nil only if ops is nil.
func encodeOps(ops []wire.Op) []wire.Op {
	if ops == nil {
		return nil
	}
	out := make([]wire.Op, len(ops))
	for i, op := range ops {
		out[i] = encodeOp(op)
	}
	return out
}

// encodeOp converts data that is not valid UTF-8 to base64, because JSON encoding would corrupt it.
func encodeOp(op wire.Op) wire.Op {
	if op.Data != nil && (op.Encoding == "" || op.Encoding == wire.UTF8) && !utf8.ValidString(*op.Data) {
		coded := base64.StdEncoding.EncodeToString([]byte(*op.Data))
		op.Data, op.Encoding = &coded, wire.Base64
	}
	return op
}
