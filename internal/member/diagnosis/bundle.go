package diagnosis

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"sync"
	"time"

	"holt/httpapi/wire"
	"holt/raftfsm"
)

// The topics of Node.Inspect for the parts of a bundle. Each is also the name of its file.
const (
	TopicSettings   = "settings.env"
	TopicMetrics    = "metrics.txt"
	TopicLog        = "recent.log"
	TopicGoroutines = "goroutines.pprof"
	TopicHeap       = "heap.pprof"
	TopicCPU        = "cpu.pprof"
	TopicLeaks      = "goroutineleak.pprof"
)

// TopicLeaks runs a garbage collection, which must neither show in the CPU profile nor use up the time of the other parts.
var bundleTopics = []string{TopicSettings, TopicMetrics, TopicLog, TopicGoroutines, TopicHeap, TopicCPU, TopicLeaks}

const (
	// CPUProfileTime is how long a member profiles itself for TopicCPU.
	CPUProfileTime = 2 * time.Second
	// memberTimeout limits the wait for all parts of one member.
	memberTimeout = 10 * time.Second
	// maxBundledAtOnce limits the members whose parts are in memory.
	maxBundledAtOnce = 5
)

// file is one entry of a bundle.
type file struct {
	name    string
	content []byte
}

// WriteBundle implements httpapi.Diagnoser. A part that a member fails to deliver is listed in that member's errors.txt.
func (d *Doctor) WriteBundle(ctx context.Context, w io.Writer) error {
	r := d.await(ctx)
	if r == nil {
		return ctx.Err()
	}
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	e := r.examination
	files := []file{jsonFile("diagnosis.json", wire.Diagnosis{Findings: publish(r.findings, true)}), jsonFile("status.json", statusOf(e))}
	for next := 0; len(files) > 0; next += maxBundledAtOnce {
		for _, f := range files {
			if err := archive.WriteHeader(&tar.Header{Name: "holt-bundle/" + f.name, Mode: 0o600, Size: int64(len(f.content)), ModTime: e.Now.Truncate(time.Second)}); err != nil {
				return err
			}
			if _, err := archive.Write(f.content); err != nil {
				return err
			}
		}
		files = d.collectFiles(ctx, e.Members[min(next, len(e.Members)):min(next+maxBundledAtOnce, len(e.Members))])
	}
	return errors.Join(archive.Close(), compressed.Close())
}

func jsonFile(name string, value any) file {
	b, _ := json.MarshalIndent(value, "", "  ") // The types can all be encoded.
	return file{name, append(b, '\n')}
}

// statusOf returns the examining member's view and each member's report. It leaves out the Facts, which have a fingerprint
// of the superuser's password.
func statusOf(e *Examination) any {
	reports := make(map[string]*raftfsm.Report)
	for i := range e.Members {
		reports[e.Members[i].Name] = e.Members[i].Report
	}
	return struct {
		raftfsm.Status
		Reports map[string]*raftfsm.Report
	}{e.Status, reports}
}

// collectFiles asks the members at the same time, so that their profiles show the same moment. It returns at least one file
// for each member.
func (d *Doctor) collectFiles(ctx context.Context, members []Member) (files []file) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	var mu sync.Mutex // guards files
	var wg sync.WaitGroup
	for i := range members {
		wg.Go(func() {
			own := d.filesOf(ctx, &members[i])
			mu.Lock()
			defer mu.Unlock()
			files = append(files, own...)
		})
	}
	wg.Wait()
	return files
}

func (d *Doctor) filesOf(ctx context.Context, m *Member) (files []file) {
	directory := "member-" + url.PathEscape(m.Name) + "/"
	if m.Report == nil {
		return []file{{directory + "errors.txt", []byte("the member does not respond\n")}}
	}
	var failures []byte
	for _, topic := range bundleTopics {
		if content, err := d.node.Inspect(ctx, m.Name, topic); err != nil {
			failures = fmt.Appendf(failures, "%s: %v\n", topic, err)
		} else {
			files = append(files, file{directory + topic, content})
		}
	}
	if failures != nil {
		files = append(files, file{directory + "errors.txt", failures})
	}
	return files
}
