package command

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"strings"
	"testing"
)

// steps returns restore steps of every kind.
func steps() []RestoreStep {
	id := RestoreID{1, 2, 3, 15: 16}
	return []RestoreStep{
		{Kind: RestoreBegin, ID: id},
		{Kind: RestorePiece, ID: id, Number: 300, Data: "some bytes of a state"},
		{Kind: RestoreEnd, ID: id, Number: 301, Replace: true},
		{Kind: RestoreEnd, ID: id, Number: 1},
		{Kind: RestoreAbort, ID: id},
	}
}

// Each step of a restore is unchanged by a round trip, is rejected if truncated, and is cleared by Release. Only a
// piece of data counts as growing the state.
func TestRestoreStepRoundTrip(t *testing.T) {
	for _, s := range steps() {
		c := &Command{Origin: 7, Seq: 300, Restore: &s}
		if err := c.Validate(); err != nil {
			t.Fatalf("Validate(%+v) failed: %v", s, err)
		}
		b := c.Append(nil)
		if len(b) > c.Size() {
			t.Errorf("%+v: encoded %d bytes, want at most Size() = %d", s, len(b), c.Size())
		}
		var got Command
		if err := got.Decode(b); err != nil {
			t.Fatalf("decoding %+v failed: %v", s, err)
		}
		if *got.Restore != s || got.Origin != 7 || got.Seq != 300 || len(got.Txns) != 0 {
			t.Errorf("%+v is decoded as %+v with origin %d, sequence %d and %d transactions, want the same step, 7, 300 and none", s, got.Restore, got.Origin, got.Seq, len(got.Txns))
		}
		if got.Grows() != (s.Kind == RestorePiece) {
			t.Errorf("%+v: Grows is %t, want true only for a piece", s, got.Grows())
		}
		for i := range b {
			if err := got.Decode(b[:i]); !errors.Is(err, ErrMalformed) {
				t.Errorf("%+v: Decode() of the first %d bytes = %v, want ErrMalformed", s, i, err)
			}
		}
		got.Release()
		if got.Restore != nil {
			t.Errorf("after Release(), Restore = %+v, want nil", got.Restore)
		}
	}
}

func TestDecodeClearsThePreviousRestoreStep(t *testing.T) {
	var c Command
	if err := c.Decode((&Command{Restore: &steps()[1]}).Append(nil)); err != nil {
		t.Fatal(err)
	}
	if err := c.Decode(typical().Append(nil)); err != nil {
		t.Fatalf("Decode() of a transaction into a command that held a restore step = %v, want nil", err)
	}
	if c.Restore != nil || len(c.Txns) != 1 {
		t.Errorf("decoded step %+v and %d transactions, want no step and 1 transaction", c.Restore, len(c.Txns))
	}
}

func TestInvalidRestoreStepsAreRejected(t *testing.T) {
	for what, s := range map[string]RestoreStep{
		"no kind":                   {},
		"an unknown kind":           {Kind: restoreKinds},
		"a piece without bytes":     {Kind: RestorePiece},
		"a piece that is too large": {Kind: RestorePiece, Data: strings.Repeat("x", MaxPieceBytes+1)},
		"a beginning with bytes":    {Kind: RestoreBegin, Data: "x"},
		"an end with bytes":         {Kind: RestoreEnd, Data: "x"},
		"a beginning with a number": {Kind: RestoreBegin, Number: 1},
		"a piece that replaces":     {Kind: RestorePiece, Data: "x", Replace: true},
	} {
		c := &Command{Restore: &s}
		if c.Validate() == nil {
			t.Errorf("%s: Validate() = nil, want an error", what)
		}
		var got Command
		if err := got.Decode(c.Append(nil)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: Decode() = %v, want ErrMalformed", what, err)
		}
	}
	b := (&Command{Restore: &RestoreStep{Kind: RestoreEnd}}).Append(nil) // This kind accepts all known flags.
	b[bytes.IndexByte(b, byte(RestoreEnd))+1] = 0x80
	var got Command
	if err := got.Decode(b); !errors.Is(err, ErrMalformed) {
		t.Errorf("Decode() with an unknown flag = %v, want ErrMalformed", err)
	}
}

// Each kind of restore step encodes to the bytes in the golden file. Existing logs must stay readable, so these bytes
// must never change.
func TestRestoreStepFormatIsFixed(t *testing.T) {
	var lines strings.Builder
	for _, s := range steps() {
		lines.WriteString(hex.EncodeToString((&Command{Origin: 0x0123456789abcdef, Seq: 300, Restore: &s}).Append(nil)) + "\n")
	}
	want, err := os.ReadFile("testdata/restore-v2.hex")
	if err != nil {
		t.Fatal(err)
	}
	if lines.String() != string(want) {
		t.Errorf("the steps are encoded as\n%s\nwant\n%s", lines.String(), want)
	}
}
