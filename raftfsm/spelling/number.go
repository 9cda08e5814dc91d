package spelling

import (
	"math/bits"
	"strconv"
	"strings"
)

// MaxNumberBytes limits the text of a number that is examined. No float64 needs more, even without an exponent.
const MaxNumberBytes = 400

// Properties of a float64.
const (
	maxExactDigits    = 15 // the decimal digits that always survive a conversion and its reverse
	maxShortestDigits = 17 // the most digits of a shortest spelling
	maxExponent       = 308
	mantissaBits      = 53
)

// IsDigits reports whether text is one or more decimal digits.
func IsDigits(text string) bool { return text != "" && skipDigits(text, 0) == len(text) }

// skipDigits returns the offset of the first byte from i on that is no digit.
func skipDigits(text string, i int) int {
	for i < len(text) && text[i]-'0' <= 9 {
		i++
	}
	return i
}

// IsIndex reports whether text is a whole number without a sign or leading zeros.
func IsIndex(text string) bool { return IsDigits(text) && (text[0] != '0' || text == "0") }

// IsNumber reports whether text is a number in JSON.
func IsNumber(text string) bool {
	end, _ := scanNumber(text, 0)
	return end == len(text)
}

// scanNumber returns the offset that follows the JSON number at the offset i, or invalid. isUsable says that it is neither an
// integer that JavaScript would round, nor has an exponent above that of any float64. Unlike IsSafeNumber, this needs no conversion.
func scanNumber(text string, i int) (end int, isUsable bool) {
	if i < len(text) && text[i] == '-' {
		i++
	}
	wholeEnd := skipDigits(text, i)
	if wholeEnd == i || wholeEnd > i+1 && text[i] == '0' {
		return invalid, false
	}
	end = wholeEnd
	if end < len(text) && text[end] == '.' {
		if end = skipDigits(text, end+1); end == wholeEnd+1 {
			return invalid, false
		}
	}
	if end == len(text) || text[end] != 'e' && text[end] != 'E' {
		return end, end > wholeEnd || end-i <= maxExactDigits || isExactInteger(text[i:end])
	}
	end++
	isNegative := end < len(text) && text[end] == '-'
	if isNegative || end < len(text) && text[end] == '+' {
		end++
	}
	start, exponent := end, 0
	for ; end < len(text) && text[end]-'0' <= 9; end++ {
		exponent = min(exponent*10+int(text[end]-'0'), maxExponent+1)
	}
	if end == start {
		return invalid, false
	}
	return end, isNegative || exponent <= maxExponent
}

// isExactInteger reports whether a float64 has enough bits for a positive integer, and enough digits to spell it.
func isExactInteger(digits string) bool {
	significant := strings.TrimRight(digits, "0")
	if len(significant) > maxShortestDigits {
		return false
	}
	var odd uint64
	for i := range len(significant) {
		odd = odd*10 + uint64(significant[i]-'0')
	}
	odd >>= bits.TrailingZeros64(odd)
	for zeros := len(digits) - len(significant); zeros > 0 && odd < 1<<mantissaBits; zeros-- {
		odd *= 5
	}
	return odd < 1<<mantissaBits
}

// IsExactNumber reports whether text is a number that JavaScript and Python would write back unchanged.
func IsExactNumber(text string) bool {
	if len(text) > maxExactDigits+len("-.") {
		return false
	}
	whole, fraction, hasPoint := strings.Cut(strings.TrimPrefix(text, "-"), ".")
	switch {
	case !IsIndex(whole) || len(whole)+len(fraction) > maxExactDigits:
		return false
	case !hasPoint:
		return text != "-0"
	}
	needsExponent := whole == "0" && strings.HasPrefix(fraction, "0000")
	return IsDigits(fraction) && !strings.HasSuffix(fraction, "0") && !needsExponent
}

// IsSafeNumber reports whether text is a number in JSON whose value JavaScript would not change.
func IsSafeNumber(text string) bool {
	if len(text) > MaxNumberBytes {
		return false
	}
	whole, fraction, hasPoint := strings.Cut(strings.TrimPrefix(text, "-"), ".")
	switch {
	case len(text) <= maxExactDigits && IsIndex(whole) && (!hasPoint || IsDigits(fraction)): // These need no conversion.
		return true
	case !IsNumber(text):
		return false
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !SameNumber(text, strconv.FormatFloat(f, 'e', -1, 64)) {
		return false
	}
	return strings.ContainsAny(text, ".eE") || text == strconv.FormatFloat(f, 'f', 0, 64) // Python keeps an integer exact.
}

// SameNumber reports whether two numbers in JSON have the same value.
func SameNumber(a, b string) bool {
	type decimal struct {
		digits   string // with the sign, but without leading and trailing zeros
		exponent int64
	}
	normalize := func(text string) decimal {
		mantissa, power, _ := strings.Cut(strings.ToLower(text), "e")
		unsigned := strings.TrimPrefix(mantissa, "-")
		whole, fraction, _ := strings.Cut(unsigned, ".")
		digits := strings.TrimLeft(whole+fraction, "0")
		if digits == "" {
			return decimal{}
		}
		exponent, _ := strconv.ParseInt(power, 10, 32) // A missing exponent gives 0, and a huge one is clamped.
		return decimal{strings.TrimSuffix(mantissa, unsigned) + strings.TrimRight(digits, "0"), exponent + int64(len(digits)-len(fraction))}
	}
	return normalize(a) == normalize(b)
}

// IsVersionLike reports whether text is a number such as 1.10, which may be a version that its author forgot to quote. It may
// have a final line break.
func IsVersionLike(text string) bool {
	if len(text) > MaxNumberBytes {
		return false
	}
	whole, fraction, _ := strings.Cut(TrimLineBreak(text), ".")
	return IsDigits(whole) && IsDigits(fraction) && strings.HasSuffix(fraction, "0") && strings.Trim(fraction, "0") != ""
}
