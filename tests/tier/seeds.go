package tier

import (
	"cmp"
	"os"
	"strconv"
	"testing"
)

// Seeds returns the seeds of a simulation: as many as SeedCount, or else few. "make long-seeds" runs the tests that call it.
func Seeds(t testing.TB, few uint64) []uint64 { return SeedRange(t, cmp.Or(SeedCount(t), few)) }

// SeedCount returns HOLT_TEST_SEEDS, or 0 if it is not set.
func SeedCount(t testing.TB) uint64 { return number(t, "HOLT_TEST_SEEDS") }

// SeedRange returns count consecutive seeds, which start at HOLT_TEST_FIRST_SEED or else at 1. If HOLT_TEST_SEED is set, it returns
// only that seed.
func SeedRange(t testing.TB, count uint64) []uint64 {
	if one := number(t, "HOLT_TEST_SEED"); one != 0 {
		return []uint64{one}
	}
	first := cmp.Or(number(t, "HOLT_TEST_FIRST_SEED"), 1)
	seeds := make([]uint64, count)
	for i := range count {
		seeds[i] = first + i
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the seeds were %d to %d; HOLT_TEST_SEED selects one of them", first, first+count-1)
		}
	})
	return seeds
}

func number(t testing.TB, variable string) uint64 {
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), "0"), 10, 63)
	if err != nil {
		t.Fatalf("%s is not a valid number: %v", variable, err)
	}
	return n
}
