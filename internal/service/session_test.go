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
	if bytes.Equal(one[sealNonceBytes:], two[sealNonceBytes:]) {
		t.Errorf("seal() returned %x and %x for one ID, want different ciphertexts", one, two)
	}
	if unseal("key", one) != id || unseal("key", two) != id {
		t.Errorf("unseal() with the right key = %x and %x, want %x for both seals", unseal("key", one), unseal("key", two), id)
	}
	if unseal("kez", one) == id {
		t.Error("unseal() with another key returned the ID, want a different value")
	}
	if bytes.Contains(one[:], id[:]) {
		t.Errorf("seal() = %x, want it not to contain the ID %x", one, id)
	}
}
