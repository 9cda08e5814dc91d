package httpapi_test

import (
	"net/http"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/tests/tier"
)

// If a pipeline's results wait for a session stream that is stuck, the pipeline is aborted and frees its slot, even with
// further applied batches queued.
func TestPipelineBehindAStuckStreamEnds(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	s := start(t, func(c *apitest.Config) { c.StreamWriteTimeout, c.Limits.MaxStreams = time.Millisecond, 1 })
	o := s.open()
	s.do("PUT /v1/znodes/a").is(201)
	s.do(setWatch(o, "/a", "persistent")).is(201)
	p := s.pipeline("HTTP/1.1", "Holt-Session: "+o.ID)
	s.stuck(o)
	const batches = 3 // One waits for the stream, and two follow it.
	for range batches {
		asked := s.Asked()
		p.send(set(1))
		eventually(t, "the line is proposed", func() bool { return s.Asked() > asked })
	}
	eventually(t, "the pipeline frees its stream slot", func() bool {
		return s.do("POST /v1/pipeline\nContent-Type: application/x-ndjson\n\n{}").status == http.StatusOK
	})
}
