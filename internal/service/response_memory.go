package service

import "holt/internal/service/limits"

// ResponseMemory accounts for the output of one request or connection in the pool limits.Bytes, from before the output
// is built until it has been sent. Up to limits.FreeBytes cost nothing. The zero value holds nothing.
//
// The protocol decides how to wait for memory, because only some protocols can tell a client to retry later. It passes
// a function take that acquires units of limits.Bytes from the caller's Claim.
type ResponseMemory struct{ reserved int }

// Reserved returns the number of bytes that m holds.
func (m *ResponseMemory) Reserved() int { return m.reserved }

// Reserve makes sure that m holds size bytes in total.
func (m *ResponseMemory) Reserve(size int, take func(n int) error) error {
	if size <= max(limits.FreeBytes, m.reserved) {
		return nil
	}
	return m.grow(size-m.reserved, take)
}

// Add reserves size bytes for one more response, in addition to those that m holds. take may call Release.
func (m *ResponseMemory) Add(size int, take func(n int) error) error {
	if size <= limits.FreeBytes {
		return nil
	}
	return m.grow(size, take)
}

func (m *ResponseMemory) grow(n int, take func(n int) error) error {
	err := take(n)
	if err == nil {
		m.reserved += n
	}
	return err
}

// Charge accounts for output that already occupies size bytes, even if the pool is full. It is for the response to a
// write that has been applied, which must not be rejected, and for output that was larger than estimated.
func (m *ResponseMemory) Charge(c *Caller, size int) {
	if size > max(limits.FreeBytes, m.reserved) && c.Claim != nil {
		c.Claim.Force(limits.Bytes, int64(size-m.reserved))
		m.reserved = size
	}
}

// Release returns everything that m holds.
func (m *ResponseMemory) Release(c *Caller) {
	if m.reserved > 0 {
		c.Claim.Release(limits.Bytes, int64(m.reserved))
		m.reserved = 0
	}
}
