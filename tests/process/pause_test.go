package process

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/tests/harness"
)

// A write with an idempotency key arrives while the member is frozen for 11 seconds. In a cluster of three, the member
// then responds with 503. In a cluster of one, it applies the write. A retry succeeds in both cases.
func TestAKeyedWriteSentDuringALongPauseIsRefusedUnlessTheMemberIsAlone(t *testing.T) {
	t.Parallel()
	for members, want := range map[int]int{1: http.StatusCreated, 3: http.StatusServiceUnavailable} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			t.Parallel()
			m := bin.NewCluster(t, members, nil).Start().Members[0]
			put := func() (response func() (int, string)) {
				conn, err := net.Dial("tcp", m.HTTPAddr)
				if err != nil {
					t.Fatal(err)
				}
				fmt.Fprintf(conn, "PUT /v1/znodes/x HTTP/1.1\r\nHost: %s\r\nIdempotency-Key: k\r\nContent-Length: 0\r\n\r\n", m.HTTPAddr)
				return func() (int, string) {
					defer conn.Close()
					_ = conn.SetDeadline(time.Now().Add(harness.Patience))
					res, err := http.ReadResponse(bufio.NewReader(conn), nil)
					if err != nil {
						t.Fatalf("reading the response to PUT /v1/znodes/x failed: %v, want a response", err)
					}
					defer res.Body.Close()
					body, _ := io.ReadAll(res.Body)
					return res.StatusCode, string(body)
				}
			}
			m.Signal(syscall.SIGSTOP)
			response := put()
			time.Sleep(11 * time.Second)
			m.Signal(syscall.SIGCONT)
			if status, body := response(); status != want || members > 1 && !strings.Contains(body, "long pause") {
				t.Errorf("the write sent during the pause got %d %s, want %d (a 503 must mention the long pause)", status, body, want)
			}
			harness.Eventually(t, harness.SettleTime, "a retry succeeds", func() bool {
				status, _ := put()()
				return status == http.StatusCreated
			})
		})
	}
}
