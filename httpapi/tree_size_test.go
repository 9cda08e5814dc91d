package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"holt/tests/tier"
)

// treeGenerator generates the import lines of n znodes on demand, with a thousand znodes in each subtree.
type treeGenerator struct {
	n, at int
	data  string
	line  []byte
}

func (l *treeGenerator) Read(p []byte) (int, error) {
	read := 0
	for read < len(p) {
		if len(l.line) == 0 {
			if l.at == l.n {
				break
			}
			l.line = l.next()
		}
		n := copy(p[read:], l.line)
		read += n
		l.line = l.line[n:]
	}
	if read == 0 {
		return 0, io.EOF
	}
	return read, nil
}

func (l *treeGenerator) next() []byte {
	i := l.at
	l.at++
	path := "/l"
	if i > 0 {
		path += fmt.Sprintf("/d%05d", (i-1)/1000)
		if (i-1)%1000 > 0 {
			path += fmt.Sprintf("/n%03d", (i-1)%1000)
		}
	}
	return fmt.Appendf(nil, `{"path":%q,"mode":"persistent","ttl_ms":0,"created":0,"data":%q,"encoding":"utf8"}`+"\n", path, l.data)
}

// heapSampler samples the heap ten times while size bytes are read through it. The transfer pauses during each sample, so the
// result does not depend on the machine's speed.
type heapSampler struct {
	io.Reader
	size, read int
	peak       atomic.Uint64 // the peak heap size in bytes
}

func (m *heapSampler) Read(p []byte) (int, error) {
	n, err := m.Reader.Read(p)
	if m.read += n; m.read > m.size/10 {
		m.read = 0
		m.peak.Store(max(m.peak.Load(), heap()))
	}
	return n, err
}

// grown returns the peak's excess over before.
func (m *heapSampler) grown(before uint64) uint64 { return max(m.peak.Load(), before) - before }

// load imports n znodes, each with the given amount of data.
func (s *server) load(n, bytes int) *heapSampler {
	s.t.Helper()
	m := &heapSampler{Reader: &treeGenerator{n: n, data: strings.Repeat("x", bytes)}, size: n * bytes}
	r, err := http.NewRequest("PUT", "http://"+s.addr+"/v1/tree/l", m)
	if err != nil {
		s.t.Fatal(err)
	}
	res, err := s.unvalidatedClient().Do(r)
	if err != nil {
		s.t.Fatalf("importing %d znodes failed: %v, want a response", n, err)
	}
	defer res.Body.Close()
	b, _ := io.ReadAll(res.Body)
	testResponse{s.t, "PUT /v1/tree/l", res.StatusCode, res.Header, string(b)}.wantImportCounts(fmt.Sprintf("%d 0 0 0 0 %d", n, n))
	return m
}

// export exports the imported tree, which has about size bytes.
func (s *server) export(size int) (znodes int, m *heapSampler) {
	s.t.Helper()
	res, err := s.unvalidatedClient().Get("http://" + s.addr + "/v1/tree/l?include=data")
	if err != nil {
		s.t.Fatalf("starting the export of /l failed: %v, want a response", err)
	}
	defer res.Body.Close()
	m = &heapSampler{Reader: res.Body, size: size}
	if _, err := io.Copy(io.Discard, m); err != nil {
		s.t.Fatalf("reading the export of /l failed: %v, want it to be complete", err)
	}
	znodes, _ = strconv.Atoi(res.Trailer.Get("Holt-Znodes"))
	return znodes, m
}

func TestImportAndExportUseBoundedMemory(t *testing.T) {
	tier.Slow(t)
	const n, bytes, slack = 40_000, 1000, 12 << 20
	s := start(t)
	before := heap()
	loaded := s.load(n, bytes)
	// Garbage from other tests may be freed meanwhile, but the state is at least as large as its data.
	peak, state := loaded.grown(before), max(heap(), before+n*bytes)-before
	if loaded.peak.Load() == 0 || peak > state+slack {
		t.Errorf("the import grew the heap by %d bytes for a state of %d (sampled peak: %d), want a sample and at most %d more", peak, state, loaded.peak.Load(), slack)
	}
	before = heap()
	got, export := s.export(n * bytes)
	if got != n {
		t.Errorf("exported %d znodes, want %d", got, n)
	}
	if peak := export.grown(before); export.peak.Load() == 0 || peak > slack {
		t.Errorf("exporting %d bytes grew the heap by %d (sampled peak: %d), want a sample and at most %d", n*bytes, peak, export.peak.Load(), slack)
	}
	t.Logf("the import grew the heap by %d bytes for a state of %d, and the export by %d", peak, state, export.grown(before))
}
