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

// spread returns half the range of the samples as a percentage of their median, or zero if the median is zero.
func spread(samples []float64) float64 {
	median := math.Abs(Median(samples))
	if median == 0 {
		return 0
	}
	return 100 * (slices.Max(samples) - slices.Min(samples)) / 2 / median
}
