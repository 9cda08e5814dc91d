package httpapi

import (
	"context"

	"holt/sessions/limits"
)

// pipelineCreditBytes is the least that a pipeline reserves at a time, so that most lines take no lock.
const pipelineCreditBytes = 64 << 10

// lineMemory reserves limits.Bytes for the lines of a pipeline, from when they are read until their responses have been
// written. If the pool is full, the pipeline stops reading, which slows its client down. Only the reader uses it.
type lineMemory struct {
	*pipeline
	credit int // bytes that are reserved but belong to no line yet
}

// reserveLongLine reserves enough for the longest line. Reserving it piece by piece would let many pipelines each hold a
// part of the pool while they all wait for more.
func (m *lineMemory) reserveLongLine() error { return m.raiseCredit(m.req.api.txnBodyLimit()) }

// reserveLine assigns n bytes to a line. The writer releases them.
func (m *lineMemory) reserveLine(n int) error {
	if n > m.credit {
		if err := m.raiseCredit(max(n, pipelineCreditBytes)); err != nil {
			return err
		}
	}
	m.credit -= n
	return nil
}

// trim releases what a long line has not needed.
func (m *lineMemory) trim() {
	if m.credit > pipelineCreditBytes {
		m.req.claim.Release(limits.Bytes, int64(m.credit))
		m.credit = 0
	}
}

func (m *lineMemory) raiseCredit(to int) error {
	req, n := m.req, int64(to-m.credit)
	if !req.claim.TryAcquire(limits.Bytes, n) {
		m.writes.Flush() // The pipeline's own lines may be what it is waiting for.
		m.deadline.lift()
		ctx, cancel := context.WithTimeout(m.halted, req.api.settings.WriteWait)
		defer cancel()
		if err := req.claim.Block(ctx, limits.Bytes, n); err != nil {
			return err
		}
	}
	m.credit = to
	return nil
}
