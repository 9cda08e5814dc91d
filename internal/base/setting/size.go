package setting

import (
	"errors"
	"math/big"
	"regexp"
	"strings"
	"sync"

	"holt/internal/base/units"
)

var errNotSize = errors.New("is not a size such as 1048576, 64MiB or 2GiB")

// Size is an optional number of bytes, in any spelling that ParseSize accepts.
type Size struct {
	Bytes int64
	IsSet bool
}

// sizeUnits maps lower-case units to bytes. A single letter is binary, as it is for the JVM, Docker, systemd and du.
var sizeUnits = map[string]int64{
	"": 1, "b": 1, "byte": 1, "bytes": 1,
	"k": 1 << 10, "ki": 1 << 10, "kib": 1 << 10, "kb": 1e3,
	"m": 1 << 20, "mi": 1 << 20, "mib": 1 << 20, "mb": 1e6,
	"g": 1 << 30, "gi": 1 << 30, "gib": 1 << 30, "gb": 1e9,
	"t": 1 << 40, "ti": 1 << 40, "tib": 1 << 40, "tb": 1e12,
}

// sizeForm matches a number and its unit. The exponent is for the values of Prometheus, such as 2.68435456e+08.
var sizeForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\+?(0x[\da-f_]+|0o[0-7_]+|0b[01_]+|\d[\d_]*(?:\.\d+)?(?:e\+?\d\d?)?) *([a-z]*)$`)
})

// ParseSize parses the value of any flag or variable that takes a number of bytes: 1048576, 64MiB, 64Mi, 64m or "1.5 GB".
func ParseSize(text string) (int64, error) {
	parts := sizeForm().FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	if parts == nil {
		return 0, errNotSize
	}
	number, unit := parts[1], sizeUnits[parts[2]]
	n, ok := units.Scale(number, unit)
	if !ok {
		return 0, errNotSize
	}
	// A fraction of a byte, as in 1.5, has probably lost its unit.
	if exact, _ := new(big.Rat).SetString(number); unit == 1 && !exact.IsInt() {
		return 0, errNotSize
	}
	return n, nil
}

// Set parses the value of a flag or variable.
func (s *Size) Set(text string) error {
	n, err := ParseSize(text)
	if err == nil {
		*s = Size{n, true}
	}
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler, which lets a Size be the type of a flag.
func (s *Size) UnmarshalText(text []byte) error { return s.Set(string(text)) }
