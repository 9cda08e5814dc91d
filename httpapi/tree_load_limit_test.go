package httpapi_test

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/treeline"
	"holt/httpapi/wire"
	"holt/tests/tier"
)

// The problem for an oversized value has no path field. An import line has its path in the source tree, which would be
// misleading in a response about the target.
func TestImportOfOversizedDataReturns413WithoutAPath(t *testing.T) {
	s := start(t, func(c *apitest.Config) { c.MaxDataBytes = 3 })
	if p := read[wire.Problem](s.do(put("/target", leaf("/source", "four"))).is(413)); p.Path != "" {
		t.Errorf("the problem has the path %q, want none", p.Path)
	}
}

// An import with an oversized value gets a 413 response, and the client can still send the rest of its body. Otherwise,
// Go's HTTP client would report the failed write instead of the response.
func TestAClientThatIsStillSendingLearnsWhyItsLoadFailed(t *testing.T) {
	tier.Slow(t)
	for _, dataBytes := range []int{2 << 20, treeline.MaxBytes} {
		synctest.Test(t, func(t *testing.T) {
			conn, err := newStreamServer(t, newPipes()).dial()
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			body := leaf("/a", strings.Repeat("x", dataBytes)) + strings.Repeat("\n", 2*httpapi.MaxDrainBytes)
			sent := make(chan error, 1)
			go func() {
				_, err := fmt.Fprintf(conn, "PUT /v1/tree/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
				sent <- err
			}()
			if res, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || res.StatusCode != http.StatusRequestEntityTooLarge {
				t.Fatalf("a value of %d bytes: got the response %+v and the error %v, want 413", dataBytes, res, err)
			}
			if err := <-sent; err != nil {
				t.Errorf("a value of %d bytes: sending the body failed: %v, want the server to read all of it", dataBytes, err)
			}
		})
	}
}
