package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"holt/tests/peers/report"
)

const (
	diskColumn = "disk"
	// syncRecordBytes is the approximate size of one write in a server's log.
	syncRecordBytes = 320
	syncsPerRound   = 40
)

// syncSuite measures one sync, which is the lower bound on the latency of a durable write.
func (b *benchmark) syncSuite() {
	table := b.report.AddTable("One sync")
	normal := table.AddWorkload("write and fdatasync", "p50 (ms)")
	delayed := table.AddWorkload(fmt.Sprintf("write and fdatasync, %v slower", b.syncDelay), "p50 (ms)")
	for range b.rounds {
		m, err := b.measureSyncs(b.launcher)
		b.record(normal, diskColumn, m, err)
		slow, err := b.slowLauncher(b.syncDelay)
		if err == nil {
			m, err = b.measureSyncs(slow)
		}
		b.record(delayed, diskColumn, m, err)
	}
}

// measureSyncs writes and syncs records in a preallocated file. It runs on the launcher's thread, so that it sees the
// same delay as the launcher's processes.
func (b *benchmark) measureSyncs(l *launcher) (report.Measurement, error) {
	file, err := os.CreateTemp(b.dataDir, "sync-")
	if err != nil {
		return report.Measurement{}, err
	}
	defer file.Close()
	if _, err := file.Write(make([]byte, syncsPerRound*syncRecordBytes)); err != nil {
		return report.Measurement{}, err
	}
	var latencies []float64
	err = l.onThread(func() error {
		record := randomValue(syncRecordBytes)
		for i := range int64(syncsPerRound) {
			start := time.Now()
			_, err := file.WriteAt(record, i*syncRecordBytes)
			if err = errors.Join(err, unix.Fdatasync(int(file.Fd()))); err != nil {
				return err
			}
			latencies = append(latencies, milliseconds(time.Since(start)))
		}
		return nil
	})
	if err != nil {
		return report.Measurement{}, err
	}
	return measured(report.Median(latencies)), nil
}
