package login

import (
	"testing"

	"golang.org/x/crypto/bcrypt"

	"holt/tests/tier"
)

// The password of an unknown user is hashed too, so that timing does not reveal which users exist. Allocations show that
// work without a clock.
func TestAnUnknownUserCostsAHash(t *testing.T) {
	tier.Slow(t)
	allocations := func(hash string) float64 { return testing.AllocsPerRun(1, func() { MatchesHash(hash, "wrong") }) }
	known := allocations(string(must(bcrypt.GenerateFromPassword([]byte("pw"), bcrypt.MinCost))))
	if unknown := allocations(""); unknown < known/2 {
		t.Errorf("an unknown user takes %v allocations and a known one %v, want about as many", unknown, known)
	}
}
