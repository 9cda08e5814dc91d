package server

import (
	"holt/internal/zookeeper/jute"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// opcode is the type of a request. The numbers are those of ZooKeeper's ZooDefs.OpCode.
type opcode int32

const (
	opCloseSession         opcode = -11
	opError                opcode = -1 // the type of a failed item in the response to a multi
	opCreate               opcode = 1
	opDelete               opcode = 2
	opExists               opcode = 3
	opGetData              opcode = 4
	opSetData              opcode = 5
	opGetACL               opcode = 6
	opSetACL               opcode = 7
	opGetChildren          opcode = 8
	opSync                 opcode = 9
	opPing                 opcode = 11
	opGetChildren2         opcode = 12
	opCheck                opcode = 13
	opMulti                opcode = 14
	opCreate2              opcode = 15
	opReconfig             opcode = 16
	opCheckWatches         opcode = 17
	opRemoveWatches        opcode = 18
	opCreateContainer      opcode = 19
	opCreateTTL            opcode = 21
	opMultiRead            opcode = 22
	opAuth                 opcode = 100
	opSetWatches           opcode = 101
	opSASL                 opcode = 102
	opGetEphemerals        opcode = 103
	opGetAllChildrenNumber opcode = 104
	opSetWatches2          opcode = 105
	opAddWatch             opcode = 106
	opWhoAmI               opcode = 107
)

// opcodeNames holds ZooKeeper's name for each opcode, at the position that opcode.index returns.
var opcodeNames = [...]string{
	0: "closeSession", opCreate: "create", opDelete: "delete", opExists: "exists", opGetData: "getData", opSetData: "setData",
	opGetACL: "getACL", opSetACL: "setACL", opGetChildren: "getChildren", opSync: "sync", opPing: "ping",
	opGetChildren2: "getChildren2", opMulti: "multi", opCreate2: "create2", opReconfig: "reconfig", opCheckWatches: "checkWatches",
	opRemoveWatches: "removeWatches", opCreateContainer: "createContainer", opCreateTTL: "createTTL", opMultiRead: "multiRead",
	opAuth: "auth", opSetWatches: "setWatches", opSASL: "sasl", opGetEphemerals: "getEphemerals",
	opGetAllChildrenNumber: "getAllChildrenNumber", opSetWatches2: "setWatches2", opAddWatch: "addWatch", opWhoAmI: "whoAmI",
	unknownOpcode: "unknown",
}

// unknownOpcode is the index of all opcodes that are not valid in a request.
const unknownOpcode = int(opWhoAmI) + 1

func (op opcode) index() int {
	switch {
	case op == opCloseSession:
		return 0
	case op <= 0 || op > opWhoAmI || opcodeNames[op] == "":
		return unknownOpcode
	}
	return int(op)
}

func (op opcode) String() string { return opcodeNames[op.index()] }

func (op opcode) creates() bool {
	return op == opCreate || op == opCreate2 || op == opCreateContainer || op == opCreateTTL
}

// writes reports whether a request with this opcode becomes a transaction on the tree.
func (op opcode) writes() bool {
	return op.creates() || op == opDelete || op == opSetData || op == opSetACL || op == opMulti
}

// waits reports whether a request with this opcode may have to wait for a quorum, a password hash or a long scan.
func (op opcode) waits() bool {
	return op.writes() || op == opSync || op == opCloseSession || op == opAuth || op == opSASL || op == opGetAllChildrenNumber
}

// code is the result of a request. The numbers are those of ZooKeeper's KeeperException.Code.
type code int32

const (
	codeOK                      code = 0
	codeSystemError             code = -1
	codeNotAttempted            code = -2 // for the items of a multi that follow the rejected one
	codeMarshallingError        code = -5
	codeUnimplemented           code = -6
	codeBadArguments            code = -8
	codeNoNode                  code = -101
	codeNoAuth                  code = -102
	codeBadVersion              code = -103
	codeNoChildrenForEphemerals code = -108
	codeNodeExists              code = -110
	codeNotEmpty                code = -111
	codeInvalidACL              code = -114
	codeAuthFailed              code = -115
	codeNoWatcher               code = -121
	codeReconfigDisabled        code = -123
	codeLoginRequired           code = -124
	codeQuotaExceeded           code = -125
)

const (
	// eventXid is the xid in the header of an event.
	eventXid = -1
	// noZxid is the zxid in the header of an event that no single transaction caused.
	noZxid = -1
	// stateConnected is the session state that every event reports.
	stateConnected = 3
	// anyVersion is the expected version that matches every version.
	anyVersion = -1
	// versionMask selects the bits of holt's 64-bit versions that clients see. The result is never anyVersion.
	versionMask = 1<<31 - 1
)

// beginFrame appends the length prefix and the header of a response. endFrame fills in the length.
func beginFrame(b []byte, xid int32, zxid int64, result code) []byte {
	return jute.AppendInt(jute.AppendLong(jute.AppendInt(jute.AppendInt(b, 0), xid), zxid), int32(result))
}

// endFrame fills in the length prefix of a complete frame.
func endFrame(frame []byte) { jute.PutInt(frame, int32(len(frame)-prefixBytes)) }

func appendEvent(b []byte, zxid int64, t znode.EventType, path string) []byte {
	start := len(b)
	b = beginFrame(b, eventXid, zxid, codeOK)
	b = jute.AppendText(jute.AppendInt(jute.AppendInt(b, int32(t)), stateConnected), path)
	endFrame(b[start:])
	return b
}

// clientStat returns the stat of n with its versions reduced to the bits that clients see.
func clientStat(n *znode.Znode) znode.Stat {
	s := n.Stat()
	s.Version, s.Cversion, s.Aversion = s.Version&versionMask, s.Cversion&versionMask, s.Aversion&versionMask
	return s
}

func appendStat(b []byte, s *znode.Stat, owner uint64) []byte {
	b = jute.AppendLong(jute.AppendLong(b, int64(s.Czxid)), int64(s.Mzxid))
	b = jute.AppendLong(jute.AppendLong(b, s.Ctime), s.Mtime)
	b = jute.AppendInt(jute.AppendInt(jute.AppendInt(b, int32(s.Version)), int32(s.Cversion)), int32(s.Aversion))
	b = jute.AppendLong(b, int64(owner))
	b = jute.AppendInt(jute.AppendInt(b, int32(s.DataLength)), int32(s.NumChildren))
	return jute.AppendLong(b, int64(s.Pzxid))
}

func appendData(b []byte, n *znode.Znode) []byte {
	if n.Null() {
		return jute.AppendNull(b)
	}
	return jute.AppendText(b, n.Data())
}

// appendACL appends the entries of l. If mask is set, it leaves out password hashes.
func appendACL(b []byte, l acl.List, mask bool) []byte {
	start, count := len(b), int32(0)
	b = jute.AppendInt(b, 0)
	for e := range l.Entries() {
		if mask {
			e.ID = e.Masked()
		}
		b = jute.AppendText(jute.AppendText(jute.AppendInt(b, int32(e.Perms)), e.Scheme.String()), e.Name)
		count++
	}
	jute.PutInt(b[start:], count)
	return b
}

// appendItemHeader appends the header of one item in the response to a multi or multiRead.
func appendItemHeader(b []byte, op opcode, result code) []byte {
	return jute.AppendInt(jute.AppendBool(jute.AppendInt(b, int32(op)), false), int32(result))
}

func appendFailedItem(b []byte, result code) []byte {
	return jute.AppendInt(appendItemHeader(b, opError, result), int32(result))
}

func appendEndOfItems(b []byte) []byte {
	return jute.AppendInt(jute.AppendBool(jute.AppendInt(b, -1), true), -1)
}
