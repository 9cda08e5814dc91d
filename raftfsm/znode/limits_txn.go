package znode

import "fmt"

const (
	// minOpBytes is less than the smallest op takes in a ZooKeeper request. A transaction may do one unit of work for
	// that many bytes of the data limit, so every multi that fits into a request of that size is within the limit.
	minOpBytes = 16
	// ChildrenOpWork is the work of a Children op, whose result keeps a copy of the tree. Any other op is one unit.
	ChildrenOpWork = 64

	// MaxTxnWork and MaxLargeTxnBytes are the limits of TxnLimitsFor(MaxDataBytes), which no transaction may exceed.
	MaxTxnWork       = MaxDataBytes / minOpBytes
	MaxLargeTxnBytes = MaxDataBytes + txnSlackBytes
	// txnSlackBytes is the room in a transaction for other data and for ACLs, besides the largest value.
	txnSlackBytes = 1 << 20
)

// TxnLimits bounds one transaction. There is no separate limit on the number of ops.
type TxnLimits struct {
	// Work limits TxnSize.Work.
	Work int
	// Bytes limits TxnSize.Bytes. TxnSize.PathBytes is always limited to MaxLargeTxnBytes.
	Bytes int
}

// TxnLimitsFor returns the limits of a server that accepts up to dataBytes in a znode. They grow with that limit, but
// never fall below their defaults.
func TxnLimitsFor(dataBytes int) TxnLimits {
	return TxnLimits{Work: max(dataBytes, DefaultDataBytes) / minOpBytes, Bytes: max(dataBytes+txnSlackBytes, LegacyTxnBytes)}
}

// TxnSize measures the ops of a transaction. The zero value stands for no ops.
type TxnSize struct {
	Ops       int
	Work      int // one unit for most ops; see ChildrenOpWork
	Bytes     int // of data and ACLs
	PathBytes int

	largeOp bool // whether an op exceeds a legacy limit on its own
}

// SizeOf returns the size of a transaction with the given ops.
func SizeOf(ops []Op) (size TxnSize) {
	for i := range ops {
		size.Add(&ops[i])
	}
	return size
}

// Add adds an op.
func (s *TxnSize) Add(op *Op) {
	work, path := 1, len(op.Path.String())
	if op.Kind == Children {
		work = ChildrenOpWork
	}
	s.Ops++
	s.Work += work
	s.Bytes += op.Bytes()
	s.PathBytes += path
	if op.Mode.Sequential() {
		path += len(widestNumber)
	}
	s.largeOp = s.largeOp || path > LegacyPathBytes || len(op.Data) > LegacyDataBytes || op.ACL.ExceedsLegacyLimits()
}

// ExceedsLegacyLimits reports whether the transaction must not be proposed before EighthRules because of its size.
func (s *TxnSize) ExceedsLegacyLimits() bool {
	return s.largeOp || s.Ops > LegacyTxnOps || s.Bytes > LegacyTxnBytes
}

// TxnSizeError reports the limit that a transaction exceeds.
type TxnSizeError struct {
	Unit  string // what the limit counts, such as "bytes of paths"
	Limit int
}

func (e *TxnSizeError) Error() string {
	return fmt.Sprintf("the transaction has more than %d %s", e.Limit, e.Unit)
}

// Check returns a *TxnSizeError if a transaction of the given size exceeds the limits.
func (l TxnLimits) Check(s *TxnSize) error {
	switch {
	case s.Ops > l.Work:
		return &TxnSizeError{"ops", l.Work}
	case s.Work > l.Work:
		return &TxnSizeError{fmt.Sprintf("ops, if each that lists children counts as %d", ChildrenOpWork), l.Work}
	case s.Bytes > l.Bytes:
		return &TxnSizeError{"bytes of data and ACLs", l.Bytes}
	case s.PathBytes > MaxLargeTxnBytes:
		return &TxnSizeError{"bytes of paths", MaxLargeTxnBytes}
	}
	return nil
}
