package service_test

import (
	"errors"
	"testing"
	"time"

	"holt/internal/service"
	"holt/internal/service/limits"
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

// The response to an applied write counts against the pool, even a full one, until it is released. A small one is free.
func TestChargedResponsesCountUntilTheyAreReleased(t *testing.T) {
	const size = 1 << 20
	table, err := limits.New(limits.Config{MaxBytes: size / 2})
	if err != nil {
		t.Fatal(err)
	}
	c := &service.Caller{Claim: new(limits.Claim)}
	table.Open(c.Claim, c.Client(), time.Now())
	defer c.Claim.Close()
	var m service.ResponseMemory
	for _, row := range []struct{ size, want int }{{size, size}, {size, size}, {limits.FreeBytes, 0}} {
		m.Charge(c, row.size)
		charged := table.InUse(limits.Bytes)
		m.Release(c)
		if left := table.InUse(limits.Bytes); charged != int64(row.want) || left != 0 {
			t.Errorf("a response of %d bytes holds %d, and %d after its release, want %d and 0", row.size, charged, left, row.want)
		}
	}
}
