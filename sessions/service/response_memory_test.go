package service_test

import (
	"errors"
	"testing"

	"holt/sessions/service"
)

// Reserve raises the reservation to a total, and Add raises it by an amount. Both take only the missing bytes from the
// pool, and none for a tiny response. An Add that the pool rejects leaves the reservation unchanged.
func TestResponseMemoryReservesOnlyTheBytesThatItDoesNotYetHold(t *testing.T) {
	const size = 1 << 20
	var m service.ResponseMemory
	taken := 0
	take := func(n int) error {
		taken += n
		return nil
	}
	full := errors.New("the pool is full")
	err := errors.Join(m.Reserve(1, take), m.Add(1, take), m.Reserve(size, take), m.Reserve(2*size, take), m.Reserve(size, take), m.Add(size, take))
	if err != nil || taken != 3*size {
		t.Errorf("took %d bytes with the error %v, want %d and no error", taken, err, 3*size)
	}
	if err := m.Add(size, func(int) error { return full }); !errors.Is(err, full) || m.Reserved() != taken {
		t.Errorf("Add() = %v and holds %d bytes, want %v and %d", err, m.Reserved(), full, taken)
	}
}
