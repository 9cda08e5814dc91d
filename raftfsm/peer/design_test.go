package peer

import (
	"bytes"
	"encoding/hex"
	"testing"

	"holt/tests/tour"
)

func TestHandshakeMatchesTheDocumentedExample(t *testing.T) {
	secret := []byte("sixteen letters!")
	h := hello{kind: KindCalls, name: "m2", wanted: "m1"}
	challenge := newChallenge()
	for i := range nonceSize {
		h.nonce[i] = byte(i)
		challenge[len(magic)+1+i] = byte(nonceSize + i)
	}
	helloBytes := h.append(nil)
	v := (&verdict{reason: accepted, name: "m1", cluster: "c0de"}).append(nil)
	got := bytes.Join([][]byte{
		helloBytes, challenge, proofOf(secret, roleDialer, helloBytes, challenge), v, proofOf(secret, roleListener, helloBytes, challenge, v),
	}, nil)
	if want := tour.Hex(t, "../../docs/design/format-peer.md", "handshake"); !bytes.Equal(got, want) {
		t.Errorf("encoded\n%s\nwant the documented bytes\n%s", hex.Dump(got), hex.Dump(want))
	}
}

func TestFramesMatchTheDocumentedExample(t *testing.T) {
	got := appendFrame(appendFrame(nil, 1, 4, nil), 1, responseOK, []byte{7, 0xac, 2, 0})
	if want := tour.Hex(t, "../../docs/design/format-peer.md", "frames"); !bytes.Equal(got, want) {
		t.Errorf("encoded\n%s\nwant the documented bytes\n%s", hex.Dump(got), hex.Dump(want))
	}
}
