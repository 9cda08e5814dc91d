package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

// While standard error is blocked, up to maxQueuedMessages messages are queued and later written in order. Further ones
// are dropped.
func TestMessagesWaitInOrderForAFullStderr(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	q := &messageQueue{file: w}
	fmt.Fprint(q, strings.Repeat("x", 64*pipeBytes))
	if _, err := r.Read(make([]byte, 1)); err != nil { // The first message has then left the queue.
		t.Fatal(err)
	}
	var want strings.Builder
	for i := range 2 * maxQueuedMessages {
		fmt.Fprintln(q, i)
		if i < maxQueuedMessages {
			fmt.Fprintln(&want, i)
		}
	}
	go func() {
		q.await(time.Minute)
		w.Close()
	}()
	all, err := io.ReadAll(r)
	if got := strings.TrimLeft(string(all), "x"); got != want.String() || err != nil {
		t.Errorf("read %q, %v, want the first %d messages", got, err, maxQueuedMessages)
	}
}
