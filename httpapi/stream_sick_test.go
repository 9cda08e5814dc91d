package httpapi_test

import (
	"io"
	"regexp"
	"strconv"
	"testing"

	"holt/httpapi/apitest"
	"holt/raftfsm/command"
	"holt/tests/tier"
)

// sickOnceClosed is a service.Monitor that reports a sick member once the channel is closed.
type sickOnceClosed chan struct{}

func (c sickOnceClosed) Sick() <-chan struct{} { return c }

func (c sickOnceClosed) Health() command.Health {
	select {
	case <-c:
		return command.Health{Level: command.Sick, Cause: command.CauseDiskStalled}
	default:
		return command.Health{}
	}
}

// A stream that was open when the member became unhealthy ends with an SSE retry of less than a second. A stream that
// is opened later gets at least a second.
func TestAStreamThatAnUnhealthyMemberEndsGetsAShortRetryInterval(t *testing.T) {
	tier.Race(t)
	sick := make(sickOnceClosed)
	w := newStreamServer(t, nil, func(c *apitest.Config) { c.Monitor = sick })
	lastRetry := func(body io.ReadCloser) int {
		t.Helper()
		defer body.Close()
		text, err := io.ReadAll(body)
		retries := regexp.MustCompile(`retry: (\d+)`).FindAllSubmatch(text, -1)
		if err != nil || len(retries) == 0 {
			t.Fatalf("the stream = %q, %v; want a retry field", text, err)
		}
		ms, _ := strconv.Atoi(string(retries[len(retries)-1][1])) // The pattern admits only digits.
		return ms
	}

	open := w.sendRequest(t.Context(), "/v1/watch/a")
	close(sick)
	if ms := lastRetry(open.Body); ms >= 1000 {
		t.Errorf("the open stream's retry = %d ms, want less than a second", ms)
	}
	if ms := lastRetry(w.sendRequest(t.Context(), "/v1/watch/a").Body); ms < 1000 {
		t.Errorf("a later stream's retry = %d ms, want at least a second", ms)
	}
}
