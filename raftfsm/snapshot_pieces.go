package raftfsm

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// stagingTimeoutMillis is the longest pause between two steps of a restore, in milliseconds of log time. After that,
// the restore is abandoned and another may begin.
const stagingTimeoutMillis = 30_000

var (
	// errStaging postpones a snapshot, which could not include the pieces of a restore in progress.
	errStaging = errors.New("cannot take a snapshot while a restore is in progress")
	// errRestoreAborted stops the decoder when no more pieces will arrive.
	errRestoreAborted = errors.New("the restore was aborted")
)

// staging is a state that is arriving through the log in pieces. It is decoded incrementally, so that a member holds
// two states but not the encoded bytes as well. Its outcome depends only on the log, and no snapshot is taken while it
// exists.
type staging struct {
	id     command.RestoreID
	term   uint64
	pieces uint64         // the number of pieces received
	last   int64          // time of the last step
	state  *znode.State   // valid once done is closed, or immediately if this member proposed the restore
	err    error          // the decoding error, valid once done is closed
	pipe   *io.PipeWriter // feeds the decoder goroutine; nil if the state is already known
	done   chan struct{}  // closed by that goroutine
}

// offer holds the state of a restore that this member proposes, so that it need not be decoded from the log.
type offer struct {
	id    command.RestoreID
	state *znode.State
}

// restoreStager tracks the restore in progress.
type restoreStager struct {
	offered atomic.Pointer[offer]
	current *staging // owned by the apply goroutine; nil if no restore is in progress
}

// begin starts staging a restore.
func (ss *restoreStager) begin(id command.RestoreID, term uint64, now int64) {
	s := &staging{id: id, term: term, last: now}
	ss.current = s
	if o := ss.offered.Load(); o != nil && o.id == id {
		s.state = o.state
		return
	}
	var r *io.PipeReader
	r, s.pipe = io.Pipe()
	s.done = make(chan struct{})
	go s.read(r)
}

// read decodes the state from the pieces. It runs on its own goroutine until end or drop stops it.
func (s *staging) read(r *io.PipeReader) {
	defer close(s.done)
	s.state, s.err = readPieces(r)
	_ = r.CloseWithError(errRestoreAborted) // unblocks further writes
}

func readPieces(r io.Reader) (*znode.State, error) {
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, err
	}
	defer z.Close()
	return znode.DecodeState(z)
}

// piece passes the next piece to the decoder.
func (s *staging) piece(data string, now int64) {
	s.pieces++
	s.last = now
	if s.pipe != nil {
		_, _ = io.WriteString(s.pipe, data) // end reports any decoding error
	}
}

// end waits for the decoder and returns the state.
func (s *staging) end() (*znode.State, error) {
	if s.pipe != nil {
		_ = s.pipe.Close()
		<-s.done
	}
	return s.state, s.err
}

// drop discards the restore in progress.
func (ss *restoreStager) drop() {
	if s := ss.current; s != nil && s.pipe != nil {
		_ = s.pipe.CloseWithError(errRestoreAborted)
		<-s.done
	}
	ss.current = nil
}

// expired reports whether the restore in progress can no longer complete, because its term has ended or no step has
// arrived for stagingTimeoutMillis.
func (ss *restoreStager) expired(term uint64, now int64) bool {
	s := ss.current
	return s != nil && (s.term != term || now-s.last > stagingTimeoutMillis)
}

// restoreStep applies one step of a restore. A rejection has one of the codes below, which only Node.Restore
// interprets.
func (f *fsm) restoreStep(step *command.RestoreStep, term uint64) *znode.Result {
	s, now := f.staging.current, f.machine.Now()
	if step.Kind == command.RestoreBegin {
		if s != nil {
			return f.stepResult(stepBusy)
		}
		f.staging.begin(step.ID, term, now)
		f.size.hold(true)
		return f.stepResult(znode.OK)
	}
	if s == nil || s.id != step.ID {
		return f.stepResult(stepOver)
	}
	switch {
	case step.Kind == command.RestorePiece && step.Number == s.pieces:
		s.piece(step.Data, now)
		return f.stepResult(znode.OK)
	case step.Kind == command.RestoreEnd && step.Number == s.pieces:
		return f.endRestore(step)
	}
	f.dropStaging()
	return f.stepResult(stepOver)
}

// Result codes for a rejected restore step.
const (
	stepBusy        = znode.QuotaExceeded // another restore is in progress
	stepOver        = znode.StaleTerm     // the restore is no longer in progress
	stepUnreadable  = znode.BadArguments
	stepNotEmpty    = znode.NotEmpty
	stepTooLarge    = znode.TooLarge
	stepDropsAccess = znode.NoAuth
)

// stepResult returns the result of a restore step with the given code.
func (f *fsm) stepResult(code znode.Code) *znode.Result {
	return &znode.Result{Code: code, Failed: -1, Zxid: f.machine.Zxid()}
}

// endRestore replaces the current state with the restored one.
func (f *fsm) endRestore(step *command.RestoreStep) *znode.Result {
	state, err := f.staging.current.end()
	f.dropStaging()
	if err == nil {
		err = state.Restorable()
	}
	if err == nil && step.Import {
		err = state.Importable()
	}
	switch {
	case err != nil:
		f.log.Error("failed to decode a restored backup", "error", err)
		return f.stepResult(stepUnreadable)
	case !step.Replace && !f.machine.Empty():
		return f.stepResult(stepNotEmpty)
	case !f.machine.Settings().FitsRestore(state):
		return f.stepResult(stepTooLarge)
	case step.GuardAccess && f.machine.State().AccessDroppedBy(state) != nil:
		return f.stepResult(stepDropsAccess)
	case step.Import:
		return f.endImport(state)
	}
	restore := f.machine.Restore
	if step.WithAccess {
		restore = f.machine.RestoreWithAccess
	}
	f.noteSessions(restore(state), command.SessionClosed)
	f.size.makeDue()
	f.log.Warn("restored a backup: the tree was replaced, all sessions have ended", "zxid", f.machine.Zxid(), "from_zxid", state.Zxid, "znodes", state.Tree.Len())
	return f.stepResult(znode.OK)
}

// endImport replaces the current state with the imported one. The leader starts the leases of its sessions only when it
// publishes that state, so each has a full timeout however long the import took.
func (f *fsm) endImport(state *znode.State) *znode.Result {
	ended, opened := f.machine.Import(state)
	f.noteSessions(ended, command.SessionClosed)
	f.noteSessions(opened, command.SessionOpened)
	f.size.makeDue()
	f.log.Warn("imported the state of ZooKeeper: the tree and the sessions were replaced",
		"zxid", f.machine.Zxid(), "from_zxid", state.Zxid, "znodes", state.Tree.Len(), "sessions", len(opened))
	return f.stepResult(znode.OK)
}

func (f *fsm) noteSessions(sessions []*znode.Session, kind command.ChangeKind) {
	for _, s := range sessions {
		f.changes = append(f.changes, command.SessionChange{Session: s, Kind: kind})
	}
}

func (f *fsm) dropStaging() {
	f.staging.drop()
	f.size.hold(false)
}
