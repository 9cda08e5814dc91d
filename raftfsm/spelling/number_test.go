package spelling

import (
	"encoding/json/jsontext"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func naiveIsNumber(text string) bool {
	return text == strings.TrimSpace(text) && jsontext.Value(text).IsValid() && jsontext.Value(text).Kind() == '0'
}

// naiveIsUsable is the model of scanNumber's second result, for a valid number.
func naiveIsUsable(number string) bool {
	if _, power, ok := strings.Cut(strings.ToLower(number), "e"); ok {
		exponent, _ := strconv.Atoi(power)
		return exponent <= maxExponent
	}
	f, _ := strconv.ParseFloat(number, 64)
	return strings.Contains(number, ".") || number == strconv.FormatFloat(f, 'f', 0, 64) && len(strings.Trim(number, "-0")) <= maxShortestDigits
}

func TestIsSafeNumber(t *testing.T) {
	for want, texts := range map[bool][]string{
		true: {"0", "-0", "0e999999999999", "0.50", "1E+3", "9007199254740992", "10000000000000000000000", "0.30000000000000004", "5e-324", "1.7976931348623157e308"},
		false: {
			"", "-", "+1", "01", "1.", ".5", "1e", "1e+", "1.2.3", "1 ", "0x1F", "1_000", "NaN", "9007199254740993", "100000000000000000000000",
			"0.10000000000000001", "4e-324", "1e-400", "2e308", "1e999999999999", "0." + strings.Repeat("0", MaxNumberBytes),
		},
	} {
		for _, text := range texts {
			if got := IsSafeNumber(text); got != want {
				t.Errorf("IsSafeNumber(%q) = %t, want %t", text, got, want)
			}
		}
	}
}

// randomNumber returns a text that is probably a number, and is often at a limit of a float64.
func randomNumber(rng *rand.Rand) string {
	digits := strconv.FormatUint(rng.Uint64(), 10)
	digits = digits[:1+rng.IntN(len(digits))]
	switch rng.IntN(6) {
	case 0:
		return strconv.FormatFloat(math.Float64frombits(rng.Uint64()>>rng.IntN(64)), "efg"[rng.IntN(3)], -1, 64)
	case 1:
		return digits + strings.Repeat("0", rng.IntN(25))
	case 2:
		return fmt.Sprintf("%se%d", digits, -330+rng.IntN(15))
	case 3:
		return fmt.Sprintf("-0.%s0E+%d", digits, 305+rng.IntN(6))
	case 4:
		return strconv.FormatUint(1<<(50+rng.IntN(14))+rng.Uint64N(5), 10)
	}
	text := make([]byte, rng.IntN(7))
	for i := range text {
		text[i] = "00159..eE+-"[rng.IntN(11)]
	}
	return string(text)
}

func TestNumbersAgreeWithANaiveModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		text := randomNumber(rng)
		if got, want := IsNumber(text), naiveIsNumber(text); got != want {
			t.Fatalf("IsNumber(%q) = %t, want %t", text, got, want)
		}
		if _, got := scanNumber(text, 0); IsNumber(text) && got != naiveIsUsable(text) {
			t.Fatalf("scanNumber(%q) says that it is usable: %t, want %t", text, got, !got)
		}
	}
}
