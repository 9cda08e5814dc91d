package bench

import (
	"math/bits"
	"time"
)

const (
	subBits = 5 // 32 buckets per power of two, so a percentile is accurate to about 3%
	buckets = (40 - subBits) << subBits
)

// histogram counts durations of up to several minutes in log-linear buckets. The zero value is empty.
type histogram struct {
	n      int64
	counts [buckets]uint32
}

func (h *histogram) add(d time.Duration) {
	h.n++
	h.counts[bucketOf(d)]++
}

func (h *histogram) merge(o *histogram) {
	h.n += o.n
	for i, c := range o.counts {
		h.counts[i] += c
	}
}

// percentile returns the duration that p percent of the samples did not exceed, or 0 if there are no samples.
func (h *histogram) percentile(p float64) time.Duration {
	rank := int64(p / 100 * float64(h.n))
	for i, c := range h.counts {
		if rank -= int64(c); rank < 0 {
			return upperOf(i)
		}
	}
	if h.n == 0 {
		return 0
	}
	return h.percentile(p - 0.001) // p was 100
}

// bucketOf returns the bucket index of d. There is one bucket per nanosecond below 32 ns, and 32 per power of two
// above.
func bucketOf(d time.Duration) int {
	v := uint64(max(d, 0))
	if v < 1<<subBits {
		return int(v)
	}
	shift := bits.Len64(v) - subBits - 1
	return min(shift<<subBits+int(v>>shift), buckets-1)
}

// upperOf returns the longest duration in bucket i.
func upperOf(i int) time.Duration {
	if i < 2<<subBits {
		return time.Duration(i)
	}
	shift := i>>subBits - 1
	return time.Duration(((i&(1<<subBits-1))+1<<subBits+1)<<shift - 1)
}
