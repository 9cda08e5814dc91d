package setting

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// Size is an optional number of bytes. It is written as a whole number, with or without a binary unit: 1048576 or 1MiB.
type Size struct {
	Bytes int64
	IsSet bool
}

var sizeUnits = []struct {
	suffix string
	shift  int
}{{"KiB", 10}, {"MiB", 20}, {"GiB", 30}, {"TiB", 40}}

// Set parses the value of a flag or variable.
func (s *Size) Set(text string) error {
	shift := 0
	for _, unit := range sizeUnits {
		if number, ok := strings.CutSuffix(text, unit.suffix); ok {
			text, shift = strings.TrimSpace(number), unit.shift
			break
		}
	}
	n, err := strconv.ParseInt(decimal(text), 0, 64)
	if err != nil || n < 0 || n > math.MaxInt64>>shift {
		return errors.New("is not a size such as 1048576, 64MiB or 2GiB")
	}
	*s = Size{n << shift, true}
	return nil
}

// UnmarshalText implements encoding.TextUnmarshaler, which lets a Size be the type of a flag.
func (s *Size) UnmarshalText(text []byte) error { return s.Set(string(text)) }
