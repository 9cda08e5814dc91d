package limits

import (
	"errors"
	"net/netip"
	"testing"
	"time"
)

func newTable(t testing.TB, cfg Config) *Table {
	t.Helper()
	table, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// open returns an open Claim of a user.
func open(table *Table, user string) *Claim {
	c := new(Claim)
	table.Open(c, ClientID{User: user}, time.Now())
	return c
}

func address(n int) ClientID {
	return ClientID{Address: netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})}
}

// fill takes single units until the pool rejects the claim, and returns their number.
func fill(c *Claim, p Pool) (n int64) {
	for n < 1<<20 && c.TryAcquire(p, 1) {
		n++
	}
	return n
}

func isFull(err error, p Pool) bool {
	full, ok := errors.AsType[*FullError](err)
	return ok && full.Pool == p
}

// usageOf returns the report about one client, which is zero if the Table has none.
func usageOf(table *Table, id ClientID) ClientUsage {
	for _, u := range table.Clients() {
		if u.ID.Key() == id.Key() {
			return u
		}
	}
	return ClientUsage{}
}
