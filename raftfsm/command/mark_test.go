package command

import (
	"bytes"
	"errors"
	"math"
	"testing"
)

func someVerdict() *Verdict {
	return &Verdict{Version: 1, Index: 300, Zxid: 7, Digest: 0x0123456789abcdef}
}

// A mark, the command that asks each member for a digest of its state, encodes to and decodes from its golden file.
func TestMarkFormatIsFixed(t *testing.T) {
	want, got := golden(t, "testdata/mark-v2.hex"), Mark{Version: 9}
	if b := (Mark{Version: 1}).Append(nil); !bytes.Equal(b, want) {
		t.Errorf("Append() = %x, want %x", b, want)
	}
	if err := got.Decode(want); err != nil || got.Version != 1 {
		t.Errorf("Decode() = %+v, %v, want version 1", got, err)
	}
}

// A verdict, the command that announces the majority's state digest, encodes to and decodes from its golden file.
func TestVerdictFormatIsFixed(t *testing.T) {
	want := golden(t, "testdata/verdict-v2.hex")
	if b := someVerdict().Append(nil); !bytes.Equal(b, want) {
		t.Errorf("Append() = %x, want %x", b, want)
	}
	var got Verdict
	if err := got.Decode(want); err != nil || got != *someVerdict() {
		t.Errorf("Decode() = %+v, %v, want %+v", got, err, someVerdict())
	}
}

// A mark asks the members for a state digest, and a verdict carries the agreed one. Valid verdicts survive a round
// trip. Missing bytes, extra bytes and the wrong command kind cause ErrMalformed.
func TestMalformedMarksAndVerdictsAreRejected(t *testing.T) {
	largest := &Verdict{Version: math.MaxUint8, Index: math.MaxUint64, Zxid: math.MaxUint64, Digest: math.MaxUint64}
	for _, v := range []*Verdict{someVerdict(), largest, {}} {
		b := v.Append([]byte("before"))[6:]
		var got Verdict
		if err := got.Decode(b); err != nil || got != *v {
			t.Errorf("round trip of %+v = %+v, %v, want the same value", v, got, err)
		}
		for n := range b {
			if err := got.Decode(b[:n]); !errors.Is(err, ErrMalformed) {
				t.Errorf("Decode() of the first %d bytes of %+v = %v, want ErrMalformed", n, v, err)
			}
		}
		if err := got.Decode(append(bytes.Clone(b), 0)); !errors.Is(err, ErrMalformed) {
			t.Errorf("Decode() of %+v with an extra byte = %v, want ErrMalformed", v, err)
		}
	}
	var m Mark
	for _, b := range [][]byte{nil, {KindMark}, {KindMark, 1, 1}, {KindVerdict, 1}, {kindTxn, 1}} {
		if err := m.Decode(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("%x reads as the mark %+v, %v, want ErrMalformed", b, m, err)
		}
	}
	var v Verdict
	if err := v.Decode(Mark{1}.Append(nil)); !errors.Is(err, ErrMalformed) {
		t.Errorf("decoding a mark as a verdict returned %v, want ErrMalformed", err)
	}
}

// Command.Decode returns ErrMalformed for a mark (a request for state digests) and a verdict (the agreed digest),
// because members may not forward them to the leader.
func TestCommandRejectsMarksAndVerdicts(t *testing.T) {
	checkMalformed(t, Mark{1}.Append(nil), "a mark")
	checkMalformed(t, someVerdict().Append(nil), "a verdict")
}

// Each log version accepts its own and earlier command kinds. A later kind is reported as too new, not as malformed.
func TestKindOfRespectsTheLogVersion(t *testing.T) {
	all := map[byte]uint8{kindTxn: 1, kindSessionTxn: 1, kindBatch: 1, KindMark: 2, KindVerdict: 2, 6: 2, KindRules: 3, KindSettings: 8, KindLineage: 9, KindTime: 10}
	for k := range 256 {
		for version := uint8(1); version <= LogVersion; version++ {
			since, known := all[byte(k)]
			got, from, err := KindOf([]byte{byte(k), 1, 2, 3}, version)
			switch {
			case k == 0:
				if !errors.Is(err, ErrMalformed) || errors.Is(err, ErrTooNew) {
					t.Errorf("KindOf(kind 0, version %d) = %v, want only ErrMalformed", version, err)
				}
			case known && since <= version:
				if err != nil || got != byte(k) || from != since {
					t.Errorf("KindOf(kind %d, version %d) = %d, %d, %v, want that kind, introduced in version %d", k, version, got, from, err, since)
				}
			case !errors.Is(err, ErrTooNew) || errors.Is(err, ErrMalformed):
				t.Errorf("KindOf(kind %d, version %d) = %d, %v, want only ErrTooNew", k, version, got, err)
			}
		}
	}
	if _, _, err := KindOf(nil, LogVersion); !errors.Is(err, ErrMalformed) {
		t.Errorf("KindOf(nil) = %v, want ErrMalformed", err)
	}
}

// An accepted mark or verdict survives a round trip.
func FuzzDecodeMarkAndVerdict(f *testing.F) {
	f.Add(Mark{1}.Append(nil))
	f.Add(someVerdict().Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		var m, m2 Mark
		if err := m.Decode(b); err == nil {
			if err := m2.Decode(m.Append(nil)); err != nil || m2 != m {
				t.Fatalf("round trip of %+v = %+v, %v, want the same value", m, m2, err)
			}
		} else if !errors.Is(err, ErrMalformed) {
			t.Fatalf("Decode() = %v, want nil or ErrMalformed", err)
		}
		var v, v2 Verdict
		if err := v.Decode(b); err == nil {
			if err := v2.Decode(v.Append(nil)); err != nil || v2 != v {
				t.Fatalf("round trip of %+v = %+v, %v, want the same value", v, v2, err)
			}
		} else if !errors.Is(err, ErrMalformed) {
			t.Fatalf("Decode() = %v, want nil or ErrMalformed", err)
		}
	})
}
