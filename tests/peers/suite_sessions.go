package main

import (
	"fmt"
	"sync"
	"time"

	"holt/tests/peers/client"
	"holt/tests/peers/report"
)

const (
	sessionTimeout = 10 * time.Second
	// renewalPeriod is also the length of a measurement, so that it includes one renewal of every session.
	renewalPeriod = sessionTimeout / 3
	// bulkSessions is the number of sessions that share a connection and are renewed together.
	bulkSessions = 100
	// The suite idle lets its clusters settle, and then measures each for several windows.
	idleSettleTime = 85 * time.Second
	idleWindow     = 3 * time.Second
)

var sessionMetrics = []string{"CPU of all members (% of one CPU)", "resident memory of all members (MB)", "private memory of all members (MB)"}

// idleSuite measures new clusters that have no clients.
func (b *benchmark) idleSuite() {
	w := b.report.AddTable("An idle cluster").AddWorkload("no sessions", sessionMetrics...)
	settle := sync.OnceFunc(func() { time.Sleep(idleSettleTime) })
	probes := b.probes(w, setup{}, []*service{zooKeeperService, baselineService, holtService, etcdService}, func(t *target) (report.Measurement, error) {
		settle()
		return measured(t.cpuPercent(idleWindow), t.residentBytes()/1e6, t.privateBytes()/1e6), nil
	})
	for _, p := range probes {
		p.target.undisturbed = true
	}
	b.alternateFor(probes, b.repeats, 2*idleSettleTime)
}

// sessionsSuite measures the cost of sessions that do nothing except stay alive.
func (b *benchmark) sessionsSuite() {
	table := b.report.AddTable("Idle sessions")
	count := report.Count(b.sessions)
	separate := table.AddWorkload(count+" sessions, one connection each", sessionMetrics...)
	bulk := table.AddWorkload(fmt.Sprintf("%s sessions, renewed in groups of %d", count, bulkSessions), sessionMetrics...)

	// A process keeps memory that it has used, so each way to hold sessions gets a cluster of its own.
	var probes []probe
	for _, s := range servicesWithBothBaselines {
		probes = append(probes, b.probes(separate, setup{name: s.name}, []*service{s}, b.idleSessions(1))...)
	}
	probes = append(probes, b.probes(bulk, setup{name: "bulk"}, []*service{holtService, baselineService, etcdService},
		b.idleSessions(bulkSessions))...)
	b.warmUpFor(probes, b.jvmWarmUp/2) // The code for opening and renewing sessions is small.
	b.alternate(probes, b.repeats)
}

// idleSessions returns the function that opens all sessions, measures one period of renewals, and closes them again.
func (b *benchmark) idleSessions(perConnection int) measureFunc {
	return func(t *target) (report.Measurement, error) {
		conns := make([]client.Conn, (b.sessions+perConnection-1)/perConnection)
		var renewers sync.WaitGroup
		var failures errorCounter
		start, stop := time.Now(), make(chan struct{})
		defer func() {
			close(stop)
			renewers.Wait()
			closeAll(conns)
		}()
		err := inParallel(len(conns), func(i int) (err error) {
			options := defaultOptions
			options.SessionTimeout, options.Shared = sessionTimeout, shareOf(b.sessions, len(conns), i)
			if conns[i], err = t.connect(i, options); err != nil {
				return err
			}
			if err := conns[i].OpenSessions(); err != nil {
				return err
			}
			// The renewals are spread evenly over the period.
			first := start.Add(renewalPeriod * time.Duration(i) / time.Duration(len(conns)))
			renewers.Go(func() { renewUntil(stop, conns[i], first, &failures) })
			return nil
		})
		if err != nil {
			return failures.measured(), err
		}
		time.Sleep(renewalPeriod / 4) // The servers finish the work of opening the sessions.
		return failures.measured(t.cpuPercent(renewalPeriod), t.residentBytes()/1e6, t.privateBytes()/1e6), nil
	}
}

// renewUntil renews a connection's sessions at the given time and after every period, until stop is closed or a renewal
// fails. It skips the times that have already passed.
func renewUntil(stop <-chan struct{}, conn client.Conn, next time.Time, failures *errorCounter) {
	for ; ; next = next.Add(renewalPeriod) {
		if time.Until(next) < 0 {
			continue
		}
		select {
		case <-stop:
			return
		case <-time.After(time.Until(next)):
		}
		if err := conn.RenewSessions(); err != nil {
			failures.add(err)
			return
		}
	}
}
