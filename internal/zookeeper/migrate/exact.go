package migrate

import (
	"context"
	"fmt"
	"time"

	"holt/internal/base/plural"
	"holt/raftfsm/znode"
)

// ExactOptions control ReadExact.
type ExactOptions struct {
	// DropACLs is as in Options.
	DropACLs bool
	// Rehearsal accepts the files of a running server, and a zoo.cfg whose data directory is on another machine.
	Rehearsal bool
	// Progress, if not nil, is called with a description of each step as it begins.
	Progress func(step string)
}

// ReadExact converts the whole state of the newest of the given servers, including its sessions, for znode.Machine.Import.
// The state lacks the znodes and ACL entries that the Preflight lists as blockers.
func ReadExact(ctx context.Context, sources []Source, opt ExactOptions) (*znode.State, *Preflight, error) {
	progress := func(format string, args ...any) {
		if opt.Progress != nil {
			opt.Progress(fmt.Sprintf(format, args...))
		}
	}
	progress("finding the newest server")
	servers, config, err := findServers(ctx, sources, opt.Rehearsal)
	if err != nil {
		return nil, nil, err
	}
	newest := servers[0]
	progress("reading %s", newest.Dir)
	t, err := newest.load(ctx)
	if err != nil {
		return nil, nil, err
	}
	p := &Preflight{Servers: servers, Zxid: max(t.zxid, newest.epoch<<epochShift), config: config}
	p.checkServers()
	// Zxids reveal a gap within an epoch, but only the digest reveals that the end of an epoch is missing.
	switch {
	case t.newEpochs == 0 || !t.contradictsDigest():
	case t.rootWritten:
		p.Add(Warning, "the tree in %s does not match the digest of its last transaction, which also happens after a write to /; "+
			"check that no log file is missing", newest.Dir)
	default:
		p.Add(Blocker, "the tree in %s does not match the digest of its last transaction, so a log file is probably missing; "+
			"use a complete copy, or the directory of another server", newest.Dir)
	}
	progress("converting the tree and %s", plural.Count(len(t.timeouts), "session"))
	c := &exactConverter{tree: t, report: p, dropACLs: opt.DropACLs}
	state, err := c.convert(ctx, time.Now().UnixMilli())
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", newest.Dir, err)
	}
	if !opt.Rehearsal {
		if err := requireStopped(ctx, newest); err != nil {
			return nil, nil, err
		}
	}
	p.checkConfig()
	return state, p, nil
}

// requireStopped fails if the server is evidently still running. It cannot recognize an idle one.
func requireStopped(ctx context.Context, s ServerFiles) error {
	changed, err := s.changed(ctx)
	if err == nil && changed {
		err = fmt.Errorf("%s changed while it was read, so ZooKeeper is still running; stop all its servers first", s.Dir)
	}
	return err
}
