package report

import (
	"math"
	"slices"
)

// Median returns the median of the samples, which must not be empty.
func Median(samples []float64) float64 {
	sorted := slices.Sorted(slices.Values(samples))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// Percentile returns the smallest sample that is at least as large as the given percentage of all samples. The samples
// must be sorted and must not be empty.
func Percentile(sorted []float64, percent int) float64 {
	rank := (len(sorted)*percent + 99) / 100
	return sorted[max(rank, 1)-1]
}

// quartiles returns the lower and upper quartile of the samples, which must not be empty.
func quartiles(samples []float64) (lower, upper float64) {
	sorted := slices.Sorted(slices.Values(samples))
	return Percentile(sorted, 25), Percentile(sorted, 75)
}

// spread returns half the interquartile range as a percentage of the median, or zero if the median is zero.
func spread(samples []float64) float64 {
	median := math.Abs(Median(samples))
	if median == 0 {
		return 0
	}
	lower, upper := quartiles(samples)
	return 100 * (upper - lower) / 2 / median
}

// pairedRatios divides the samples of the same round. It omits rounds that lack a sample or have a denominator of zero.
func pairedRatios(numerators, denominators []float64) (ratios []float64) {
	for i := range min(len(numerators), len(denominators)) {
		if denominators[i] != 0 {
			ratios = append(ratios, numerators[i]/denominators[i])
		}
	}
	return ratios
}
