package server

import "holt/internal/service/limits"

const (
	// maxShortItems is the number of items of a multi or multiRead that are decoded without admission. An item can take
	// 30 times as much memory as it has bytes in the frame.
	maxShortItems = 1024
	// minItemBytes is about the size of the smallest item.
	minItemBytes = 16
)

// handleLong completes a request whose decoding stopped after maxShortItems, and passes it to handle. It first waits for
// as many units of limits.MultiOps as the frame can hold items, and keeps them until the request has been answered.
func (x *executor) handleLong(r *request, handle func(*request) error) error {
	if err := x.applyBatch(); err != nil {
		return err
	}
	if err := x.flush(); err != nil {
		return err
	}
	units := int64(len(r.items) + r.rest.Left()/minItemBytes)
	if err := x.c.acquireParked(limits.MultiOps, units); err != nil {
		return err
	}
	defer x.c.claim.Release(limits.MultiOps, units)
	if err := x.c.acquire(limits.Compute, 1); err != nil {
		return err
	}
	r.decodeRest()
	x.c.claim.Release(limits.Compute, 1)
	if r.malformed {
		return x.respond(r.xid, codeMarshallingError)
	}
	err := handle(new(*r)) // Passing r itself would move every request to the heap.
	x.ops = nil            // The executor is pooled, and must not keep a buffer of this size.
	if err != nil {
		return err
	}
	return x.applyBatch()
}
