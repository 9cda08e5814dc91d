package command

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// MaxPieceBytes limits the size of one piece of a state that is being restored. Two pieces fit in an entry, so an entry
// with one piece has space for other commands.
const MaxPieceBytes = 240 << 10

// RestoreID is a random identifier of one restore attempt.
type RestoreID [16]byte

// RestoreStep is one step of a restore, which sends a new state through the log in pieces. Members collect the pieces
// while they continue to serve the old state. The last step replaces the state at the same log position on every
// member.
//
// An attempt is bound to the term of its first step. A step in a later term is rejected and ends the attempt.
type RestoreStep struct {
	Kind RestoreKind
	ID   RestoreID
	// Number is the zero-based index of a piece. For RestoreEnd it is the number of pieces.
	Number uint64
	// Replace allows RestoreEnd to replace a tree that is not empty.
	Replace bool
	// WithAccess makes RestoreEnd use znode.Machine.RestoreWithAccess. It requires znode.Version8Rules.
	WithAccess bool
	// GuardAccess makes RestoreEnd fail if it would drop access rules of the backup. It requires znode.Version9Rules.
	GuardAccess bool
	// Import makes RestoreEnd use znode.Machine.Import. It requires znode.Version9Rules.
	Import bool
	// ReturnPolicies makes RestoreEnd use znode.Machine.RestoreReturningPolicies. It requires znode.Version10Rules.
	ReturnPolicies bool
	// Seed makes RestoreEnd use znode.Machine.Seed. It requires znode.SeedRules.
	Seed bool
	// Data holds the next bytes of the encoded and compressed state, for RestorePiece.
	Data string
}

// RestoreKind is the kind of a RestoreStep.
type RestoreKind uint8

// The steps of a restore.
const (
	RestoreBegin RestoreKind = iota + 1
	RestorePiece
	RestoreEnd   // replaces the state
	RestoreAbort // discards the pieces
	restoreKinds
)

// Errors with which a restore can fail, in addition to those of any proposal. They all mean that the state was not
// changed.
var (
	// ErrRestoring means that another restore is in progress. It wraps ErrThrottled.
	ErrRestoring = fmt.Errorf("%w: another restore is in progress", ErrThrottled)
	// ErrNotEmpty means that the tree has znodes and the restore did not ask to replace them.
	ErrNotEmpty = errors.New("the tree is not empty")
	// ErrDropsAccess means that the restore would have dropped policies, accounts or quotas of the backup.
	ErrDropsAccess = errors.New("the restore would drop policies, accounts or quotas of the backup")
	// ErrUnreadable means that the members could not decode the state, or that it is not restorable.
	ErrUnreadable = errors.New("the members cannot read that state")
	// ErrOldMember means that the backup is of a higher cluster version than the cluster.
	ErrOldMember = errors.New("the cluster version is too low for this restore")
)

// Flags of an encoded RestoreStep.
const (
	restoreReplace = 1 << iota
	restoreWithAccess
	restoreGuardAccess
	restoreImport
	restoreReturnPolicies
	restoreSeed
)

func (s *RestoreStep) validate() error {
	piece := s.Kind == RestorePiece
	switch {
	case s.Kind == 0 || s.Kind >= restoreKinds:
		return fmt.Errorf("unknown restore step %d", s.Kind)
	case piece != (len(s.Data) > 0) || len(s.Data) > MaxPieceBytes:
		return fmt.Errorf("invalid data length %d for restore step %d", len(s.Data), s.Kind)
	case s.Number > 0 && !piece && s.Kind != RestoreEnd, (s.Replace || s.WithAccess || s.GuardAccess || s.Import || s.ReturnPolicies || s.Seed) && s.Kind != RestoreEnd:
		return fmt.Errorf("restore step %d has fields that it does not support", s.Kind)
	}
	return nil
}

func (s *RestoreStep) append(b []byte) []byte {
	var flags byte
	if s.Replace {
		flags |= restoreReplace
	}
	if s.WithAccess {
		flags |= restoreWithAccess
	}
	if s.GuardAccess {
		flags |= restoreGuardAccess
	}
	if s.Import {
		flags |= restoreImport
	}
	if s.ReturnPolicies {
		flags |= restoreReturnPolicies
	}
	if s.Seed {
		flags |= restoreSeed
	}
	b = append(b, byte(s.Kind), flags)
	b = append(b, s.ID[:]...)
	b = binary.AppendUvarint(b, s.Number)
	return appendString(b, s.Data)
}

func (s *RestoreStep) size() int {
	return 2 + len(s.ID) + 2*binary.MaxVarintLen64 + len(s.Data)
}

// restore reads a RestoreStep.
func (r *reader) restore() *RestoreStep {
	s := &RestoreStep{Kind: RestoreKind(r.byte())}
	flags := r.byte()
	if flags > restoreReplace|restoreWithAccess|restoreGuardAccess|restoreImport|restoreReturnPolicies|restoreSeed {
		r.bad = true
	}
	s.Replace, s.WithAccess = flags&restoreReplace != 0, flags&restoreWithAccess != 0
	s.GuardAccess, s.Import = flags&restoreGuardAccess != 0, flags&restoreImport != 0
	s.ReturnPolicies = flags&restoreReturnPolicies != 0
	s.Seed = flags&restoreSeed != 0
	copy(s.ID[:], r.take(len(s.ID)))
	s.Number = r.num()
	s.Data = r.str()
	return s
}
