// Package units parses quantities with units, so that parameters, flags and variables accept the same spellings.
package units

import (
	"errors"
	"math/big"
	"regexp"
	"strings"
	"sync"
	"time"
)

// ErrNotDuration is the error of ParseDuration. Its text is meant to follow the value.
var ErrNotDuration = errors.New("is not a duration with a unit, such as 500ms, 10s, 1h30m or 7d")

const day = 24 * time.Hour

// maxDurationBytes bounds the text of a duration, and with it the cost of the exact arithmetic.
const maxDurationBytes = 256

// durationUnits holds the units of Go, Prometheus and systemd. Months are missing because their length varies. For the
// same reason M, which means a month to systemd, is not accepted for a minute.
var durationUnits = []struct {
	names  string
	length time.Duration
}{
	{"ns nsec", time.Nanosecond},
	{"us µs μs usec", time.Microsecond},
	{"ms msec millisecond milliseconds", time.Millisecond},
	{"s sec secs second seconds", time.Second},
	{"m min mins minute minutes", time.Minute},
	{"h hr hrs hour hours", time.Hour},
	{"d day days", day},
	{"w week weeks", 7 * day},
	{"y year years", 365 * day},
}

var (
	durationTerm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\d+\.?\d*|\.\d+) *(\pL+),? *`) })
	// isoDuration matches the forms of ISO 8601 that have a fixed length, such as Java's PT1H30M.
	isoDuration = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^P((?:[\d.]+[WD])*)(?:T((?:[\d.]+[HMS])+))?$`)
	})
)

// ParseDuration parses a duration such as 1h30m, 7d, "1h 30min", "2 weeks" or PT30S.
// A day is 24 hours. A number other than 0 needs a unit, since ZooKeeper would mean milliseconds and others seconds.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if len(text) > maxDurationBytes {
		return 0, ErrNotDuration
	}
	rest, negative := strings.CutPrefix(strings.TrimSpace(text), "-")
	if iso := isoDuration().FindStringSubmatch(rest); iso != nil {
		rest = strings.ToLower(iso[1] + iso[2])
	}
	var total time.Duration
	for {
		term := durationTerm().FindStringSubmatch(rest)
		if term == nil {
			return 0, ErrNotDuration
		}
		length, ok := Scale(term[1], int64(durationUnit(term[2])))
		total += time.Duration(length)
		if !ok || total < 0 {
			return 0, ErrNotDuration
		}
		if rest = rest[len(term[0]):]; rest == "" {
			break
		}
	}
	if negative {
		return -total, nil
	}
	return total, nil
}

// durationUnit returns the length of a unit, or 0 if it is unknown.
func durationUnit(name string) time.Duration {
	for _, unit := range durationUnits {
		if strings.Contains(" "+unit.names+" ", " "+name+" ") {
			return unit.length
		}
	}
	return 0
}

// Scale multiplies a number, which may have a fraction, by a unit and rounds down. ok is false if the unit is 0 or the
// result is out of range.
func Scale(number string, unit int64) (product int64, ok bool) {
	exact, ok := new(big.Rat).SetString(number)
	if !ok || unit == 0 {
		return 0, false
	}
	whole := new(big.Int).Mul(exact.Num(), big.NewInt(unit))
	whole.Quo(whole, exact.Denom())
	return whole.Int64(), whole.IsInt64()
}
