package codec

import "holt/raftfsm/acl"

// AppendACL appends the acl field, a list of wire.ACLEntry. If masked is set, digest IDs are written without their
// hashes.
func AppendACL(b []byte, l acl.List, masked bool) []byte {
	if l.IsOpen() {
		return append(b, `"acl":[{"scheme":"world","id":"anyone","perms":"cdrwa"}]`...)
	}
	b = append(b, `"acl":[`...)
	first := true
	for e := range l.Entries() {
		if !first {
			b = append(b, ',')
		}
		first = false
		if masked {
			e.ID = e.Masked()
		}
		b = AppendString(append(b, `{"scheme":`...), e.Scheme.String())
		b = AppendString(append(b, `,"id":`...), e.Name)
		b = append(AppendString(append(b, `,"perms":`...), e.Perms.String()), '}')
	}
	return append(b, ']')
}
