package service

import (
	"bytes"
	"testing"
)

// seal encrypts a session ID differently each time, and its output does not contain the ID. unseal recovers the ID with
// the same key, but not with another one.
func TestASealedSessionIDCanBeUnsealedOnlyWithItsKey(t *testing.T) {
	id := SessionID{1, 2, 3, 15: 16}
	one, two := seal("key", id), seal("key", id)
	if one == two {
		t.Error("two seals of one ID are equal")
	}
	if unseal("key", one) != id || unseal("key", two) != id {
		t.Errorf("unseal() with the right key = %x and %x, want %x for both seals", unseal("key", one), unseal("key", two), id)
	}
	if unseal("kez", one) == id {
		t.Error("another key opens the seal")
	}
	if bytes.Contains(one[:], id[:]) {
		t.Error("the seal contains the ID")
	}
}
