package peer

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

// readFrame returns frames until the input ends or is malformed, and each frame survives a round trip.
func FuzzReadFrame(f *testing.F) {
	f.Add(appendFrame(nil, 0, 1, nil))
	f.Add(appendFrame(appendFrame(nil, 1, 2, []byte("payload")), 1<<63, 255, make([]byte, 300)))
	f.Add([]byte{0, 0, 0, 4, 0x80, 0x00, 7, 9}) // an id longer than it need be
	f.Add([]byte{0, 0, 0, 1, 0})
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0})
	f.Add(append([]byte{0, 0, 0, 12}, bytes.Repeat([]byte{0xff}, 12)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bufio.NewReaderSize(bytes.NewReader(data), 16)
		for {
			id, kind, payload, err := readFrame(r)
			if err != nil {
				if err != io.EOF && err != io.ErrUnexpectedEOF && !errors.Is(err, ErrFrame) {
					t.Fatalf("readFrame() = %v, want an EOF or ErrFrame", err)
				}
				return
			}
			again := appendFrame(nil, id, kind, payload)
			if len(again) != frameSize(id, payload) {
				t.Fatalf("the frame has %d bytes, but frameSize() = %d", len(again), frameSize(id, payload))
			}
			id2, kind2, payload2, err := readFrame(bufio.NewReader(bytes.NewReader(again)))
			if err != nil || id2 != id || kind2 != kind || !bytes.Equal(payload2, payload) {
				t.Fatalf("round trip of the frame %d %d %q = %d %d %q, %v, want the same frame", id, kind, payload, id2, kind2, payload2, err)
			}
		}
	})
}

// parseError either fails with ErrFrame, or returns an error that encodes to the same bytes, up to MaxErrorText.
func FuzzParseError(f *testing.F) {
	f.Add(errorPayload(&RemoteError{"code", "text"}))
	f.Add([]byte{})
	f.Add([]byte{5, 'x'})
	f.Fuzz(func(t *testing.T, data []byte) {
		e, err := parseError(data)
		if err != nil {
			if !errors.Is(err, ErrFrame) {
				t.Fatalf("parseError() = %v, want ErrFrame", err)
			}
			return
		}
		want := data[:min(len(data), 1+len(e.Code)+MaxErrorText)]
		if got := errorPayload(e); !bytes.Equal(got, want) {
			t.Fatalf("%q came back as %q, want the same bytes", want, got)
		}
	})
}

// An accepted handshake message encodes to the same bytes, and reading it consumes none of the bytes after it.
func FuzzHandshakeMessages(f *testing.F) {
	h := hello{kind: KindCalls, name: "birch", wanted: "ash", cluster: "c1"}
	v := verdict{reason: WrongName, name: "ash", cluster: "c1"}
	f.Add(h.append(nil))
	f.Add(newChallenge())
	f.Add(append(v.append(nil), make([]byte, proofSize+5)...))
	f.Add([]byte(magic + "\x01R" + strings.Repeat("\xff", 300)))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bytes.NewReader(data)
		if h, helloBytes, err := readHello(r); err == nil {
			if again := h.append(nil); !bytes.Equal(again, helloBytes) || !bytes.HasPrefix(data, helloBytes) || r.Len() != len(data)-len(helloBytes) {
				t.Fatalf("readHello() returned %q, consumed %q and encodes as %q, want the same bytes", helloBytes, data[:len(data)-r.Len()], again)
			}
			if h.name == "" {
				t.Fatal("readHello() accepted an empty name")
			}
		}
		r = bytes.NewReader(data)
		if b, err := readChallenge(r); err == nil && (!bytes.HasPrefix(data, b) || r.Len() != len(data)-challengeSize) {
			t.Fatalf("readChallenge() returned %q and consumed %q, want both to be the first %d bytes", b, data[:len(data)-r.Len()], challengeSize)
		}
		r = bytes.NewReader(data)
		if v, covered, proof, err := readVerdict(r); err == nil {
			if again := v.append(nil); !bytes.Equal(again, covered) || len(proof) != proofSize ||
				!bytes.HasPrefix(data, append(covered[:len(covered):len(covered)], proof...)) || r.Len() != len(data)-len(covered)-proofSize {
				t.Fatalf("readVerdict() returned %q with the proof %q, consumed %q and encodes as %q, want the same verdict and a proof of %d bytes",
					covered, proof, data[:len(data)-r.Len()], again, proofSize)
			}
		}
	})
}

// A dialer without the secret is rejected on any input, and receives at most a challenge.
func FuzzReceive(f *testing.F) {
	h := hello{kind: KindCalls, name: "birch", wanted: "ash", cluster: "c1"}
	f.Add(append(h.append(nil), make([]byte, proofSize)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		var response bytes.Buffer
		rw := struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(data), &response}
		_, _, err := serverHandshake(rw, [][]byte{[]byte(secret)}, func(hello) verdict {
			t.Error("an unauthenticated dialer reached the admission check")
			return verdict{}
		})
		if !errors.Is(err, ErrAuth) || response.Len() > challengeSize {
			t.Fatalf("serverHandshake() sent %d bytes and returned %v, want at most a challenge and ErrAuth", response.Len(), err)
		}
	})
}
