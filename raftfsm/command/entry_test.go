package command

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"math"
	"reflect"
	"testing"
)

func batch() *Entry {
	return &Entry{Term: 7, Time: 1000, Commands: [][]byte{[]byte("one"), {}, []byte("three")}}
}

func checkMalformedEntry(t *testing.T, b []byte, what string, args ...any) {
	t.Helper()
	if err := new(Entry).Decode(b); !errors.Is(err, ErrMalformed) {
		t.Errorf(what+": Decode() = %v, want ErrMalformed", append(args, err)...)
	}
}

// A log entry with commands and one without each encode to and decode from their golden files.
func TestEntryFormatIsFixed(t *testing.T) {
	for _, tt := range []struct {
		file  string
		entry *Entry
	}{
		{"testdata/entry-v1.hex", batch()},
		{"testdata/epoch-v1.hex", &Entry{Term: 300, Time: 1700000000000}},
	} {
		want := golden(t, tt.file)
		if got := tt.entry.Append(nil); !bytes.Equal(got, want) {
			t.Errorf("%s: the entry is written as\n%s\nwant\n%s", tt.file, hex.Dump(got), hex.Dump(want))
		}
		var got Entry
		if err := got.Decode(want); err != nil || !reflect.DeepEqual(&got, tt.entry) {
			t.Errorf("%s reads as %+v, %v, want %+v", tt.file, got, err, tt.entry)
		}
	}
}

func TestEntryRoundTrip(t *testing.T) {
	full := &Entry{Term: math.MaxUint64, Time: math.MaxInt64}
	for i := range MaxEntryCommands {
		full.Commands = append(full.Commands, bytes.Repeat([]byte{byte(i)}, i*5))
	}
	used := new(Entry)
	for _, e := range []*Entry{full, batch(), {Time: -1}} {
		b := e.Append([]byte("before"))[6:]
		if len(b) > e.Size() {
			t.Errorf("Size() = %d, want at least the encoded length %d", e.Size(), len(b))
		}
		if err := used.Decode(b); err != nil || used.Term != e.Term || used.Time != e.Time || len(used.Commands) != len(e.Commands) {
			t.Fatalf("round trip of %+v = %+v, %v, want the same value", e, used, err)
		}
		for i := range e.Commands {
			if !bytes.Equal(used.Commands[i], e.Commands[i]) {
				t.Errorf("command %d reads as %q, want %q", i, used.Commands[i], e.Commands[i])
			}
		}
	}
}

// Decoded commands are slices of the entry's buffer. Calling append on one must not overwrite the bytes that follow it.
func TestAppendingToACommandDoesNotChangeItsEntry(t *testing.T) {
	b := batch().Append(nil)
	var e Entry
	if err := e.Decode(b); err != nil {
		t.Fatal(err)
	}
	_ = append(e.Commands[0], "more"...)
	if string(e.Commands[2]) != "three" || CheckEntry(b) != nil {
		t.Errorf("after an append to the first command, the third is %q and CheckEntry() = %v, want three and nil", e.Commands[2], CheckEntry(b))
	}
}

// Decode and CheckEntry reject a log entry that is truncated at any point or has any one bit flipped. Decode also
// rejects an extra byte.
func TestDamagedEntryIsRefused(t *testing.T) {
	b := golden(t, "testdata/entry-v1.hex")
	if err := CheckEntry(b); err != nil {
		t.Fatalf("CheckEntry() of the undamaged entry = %v, want nil", err)
	}
	for n := range b {
		checkMalformedEntry(t, b[:n], "cut to %d bytes", n)
		if CheckEntry(b[:n]) == nil {
			t.Errorf("CheckEntry() accepted an entry truncated to %d bytes", n)
		}
	}
	checkMalformedEntry(t, append(bytes.Clone(b), 0), "one extra byte")
	for i := range b {
		for bit := range 8 {
			damaged := bytes.Clone(b)
			damaged[i] ^= 1 << bit
			checkMalformedEntry(t, damaged, "byte %d, bit %d", i, bit)
			if CheckEntry(damaged) == nil {
				t.Errorf("CheckEntry() accepted an entry with byte %d, bit %d flipped", i, bit)
			}
		}
	}
}

// sealed is an entry with that content and a correct checksum.
func sealed(content []byte) []byte {
	b := append([]byte{entryVersion, 0, 0, 0, 0}, content...)
	binary.LittleEndian.PutUint32(b[1:], crc32.Checksum(content, castagnoli))
	return b
}

// Decode rejects a log entry with too many commands, a wrong count or length, or an unknown format version, even if its
// checksum is correct.
func TestDecodeValidatesEntries(t *testing.T) {
	commands := func(n uint64, present int) []byte {
		return sealed(append(binary.AppendUvarint([]byte{1, 1}, n), make([]byte, present)...))
	}
	for _, tt := range []struct {
		name  string
		ok    bool
		bytes []byte
	}{
		{"no commands", true, commands(0, 0)},
		{"as many commands as the limit allows", true, commands(256, 256)},
		{"too many commands", false, commands(257, 257)},
		{"a command count of MaxUint64", false, commands(math.MaxUint64, 9)},
		{"fewer commands than declared", false, commands(2, 1)},
		{"more commands than declared", false, commands(1, 2)},
		{"a command longer than the entry", false, sealed([]byte{1, 1, 1, 5, 'x'})},
		{"a length of MaxUint64", false, sealed(binary.AppendUvarint([]byte{1, 1, 1}, math.MaxUint64))},
		{"no content", false, sealed(nil)},
		{"a term of eleven bytes", false, sealed(append(bytes.Repeat([]byte{0x80}, 11), 1, 0))},
		{"another version", false, append([]byte{2}, commands(0, 0)[1:]...)},
	} {
		if err := new(Entry).Decode(tt.bytes); (err == nil) != tt.ok || err != nil && !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: Decode() = %v, want valid = %t (an invalid input must give ErrMalformed)", tt.name, err, tt.ok)
		}
	}
}

// An accepted entry survives a round trip. Each input gets a correct checksum, so that it reaches the rest of the decoder.
func FuzzDecodeEntry(f *testing.F) {
	f.Add(batch().Append(nil)[headBytes:])
	f.Add((&Entry{Term: 1, Time: -1}).Append(nil)[headBytes:])
	f.Fuzz(func(t *testing.T, content []byte) {
		var e, again Entry
		if err := e.Decode(sealed(content)); err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Fatalf("Decode() = %v, want ErrMalformed", err)
			}
			return
		}
		b := e.Append(nil)
		if len(b) > e.Size() {
			t.Fatalf("Size() = %d, want at least the encoded length %d", e.Size(), len(b))
		}
		if err := again.Decode(b); err != nil || !reflect.DeepEqual(e, again) {
			t.Fatalf("round trip of %+v = %+v, %v, want the same value", e, again, err)
		}
	})
}
