package main

import (
	"fmt"
	"os"
	"text/tabwriter"
	"time"
)

// Samples are ignored for 1/settling of the run after each disruption, because a newly started process grows while it
// warms up and its clients reconnect.
const settling = 15

// line is a straight line fitted to a series of samples.
type line struct {
	start, end float64 // values at the times of the first and last samples
	slope      float64 // change per hour
	points     int
}

// fit computes a least-squares line through several stretches of (hours, value) points that are separated by restarts.
// Each stretch has its own intercept and all share one slope. A restart, which releases all resources, therefore
// neither hides growth nor looks like growth.
func fit(stretches [][][2]float64) (l line) {
	var xy, xx float64
	first, last, sum, at := 0.0, 0.0, 0.0, 0.0
	for _, part := range stretches {
		if len(part) == 0 {
			continue
		}
		var mx, my float64
		for _, p := range part {
			mx += p[0]
			my += p[1]
		}
		sum, at = sum+my, at+mx
		mx, my = mx/float64(len(part)), my/float64(len(part))
		for _, p := range part {
			xy += (p[0] - mx) * (p[1] - my)
			xx += (p[0] - mx) * (p[0] - mx)
		}
		if l.points == 0 {
			first = part[0][0]
		}
		last = part[len(part)-1][0]
		l.points += len(part)
	}
	if l.points == 0 {
		return l
	}
	if xx > 0 {
		l.slope = xy / xx
	}
	mean, middle := sum/float64(l.points), at/float64(l.points)
	l.start, l.end = mean+l.slope*(first-middle), mean+l.slope*(last-middle)
	return l
}

// stretches splits a member's samples at each disruption. It drops the samples taken during the warm-up, during a
// disruption and during the settling time that follows. Disk usage survives restarts, so disruptions are ignored if
// onDisk is set.
func stretches(taken []sample, disruptions []disruption, quantity int, onDisk bool, length time.Duration) (out [][][2]float64) {
	passed := -1 // number of disruptions before the current stretch
	for _, s := range taken {
		n, counts := 0, s.at >= length/warmUp
		for _, f := range disruptions {
			if s.at >= f.from && !onDisk {
				n++
				counts = counts && s.at >= f.to+length/settling
			}
		}
		if !counts {
			continue
		}
		if n != passed {
			passed, out = n, append(out, nil)
		}
		now := &out[len(out)-1]
		*now = append(*now, [2]float64{s.at.Hours(), s.values[quantity]})
	}
	return out
}

// minPoints is the minimum number of samples needed to fit a line.
const minPoints = 20

// report prints the table of results and fails the run if any quantity grew by more than its tolerance.
func report(s *standaloneTB, w *watcher, length time.Duration) {
	t := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(t, "member\tnumber\tstart\tend\trise\tmay rise\tin an hour\t\t\n")
	for i, m := range w.c.Members {
		for k, q := range quantities() {
			l := fit(stretches(w.taken[i], w.disruptions, k, q.metric == "", length))
			if l.points < minPoints {
				s.Errorf("%s of %s has only %d samples, too few to fit a line", q.name, m.Name, l.points)
				continue
			}
			verdict := ""
			if rise := l.end - l.start; rise > q.tolerance {
				verdict = "GROWS"
				s.Errorf("%s of member %s rose by %.1f %s, from %.1f; want at most %.0f", q.name, m.Name, rise, q.unitName, l.start, q.tolerance)
			}
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t\n", m.Name, q.name, show(l.start, q), show(l.end, q), show(l.end-l.start, q),
				show(q.tolerance, q), show(l.slope, q), verdict)
		}
	}
	_ = t.Flush() // An error writing to the terminal does not affect the result.
}

func show(v float64, q quantity) string {
	if q.unitName == "" {
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.1f %s", v, q.unitName)
}
