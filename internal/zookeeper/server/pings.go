package server

import (
	"errors"
	"time"
)

// A ping waits in the queue like any other request. If a single slow request is unanswered, answerPings answers it out of turn,
// and the executor skips it later. It never overtakes two requests: a client that matches responses by their order would give
// the response to the first one to the second. docs/design/zookeeper-leases.md has the argument.

// pingXid is the xid of a client's heartbeat. A ping with any other xid is an ordinary request.
const pingXid = -2

// pingCounts tracks the pings of a connection. They are all alike and are answered in order, so each count stands for that
// many of the first pings.
type pingCounts struct {
	read     int
	reached  int // by the executor
	answered int // by the executor or by answerPings
}

func isPing(frame []byte) bool { return opcodeOf(frame) == opPing && xidOf(frame) == pingXid }

// notePings records n pings that have just been read. countRequests must have counted them, and the requests before them.
func (c *conn) notePings(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pings.read += n
}

// letPingsOvertake has the pings that were read so far answered out of turn, unless the executor reaches them in time.
func (c *conn) letPingsOvertake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.answeringPings {
		c.answeringPings = true
		go c.answerPings()
	}
}

// mayOvertakeLocked reports whether a ping is unanswered, and at most one other request is.
func (c *conn) mayOvertakeLocked() bool {
	pings := int64(c.pings.read - c.pings.answered) // A ping that the executor has answered but not sent counts as a request.
	return pings > 0 && c.outstanding()-pings <= 1
}

// answerPings answers the pings that may overtake, once the request has waited for an eighth of the timeout. It has its own
// goroutine, because it may wait for the client.
func (c *conn) answerPings() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.pings.answered < c.pings.read && !c.closed {
		switch wait := time.Duration(c.lastRequest.Load()) + c.timeout/8 - c.server.now(); {
		case !c.mayOvertakeLocked():
			c.changed.Wait()
		case wait > 0:
			timer := time.AfterFunc(wait, c.signalChange)
			c.changed.Wait()
			timer.Stop()
		default:
			c.mu.Unlock()
			// After any other error, the connection is already being closed, and a final response may be on its way.
			if err := c.overtake(); errors.Is(err, errNotRenewed) {
				c.fail(err)
			}
			c.mu.Lock()
		}
	}
	c.answeringPings = false
	c.changed.Broadcast()
}

// overtake answers the next ping if that may still overtake. It decides while it has the turn to send, or the responses to later
// requests could precede the ping's.
func (c *conn) overtake() error {
	c.out.turn <- struct{}{}
	defer func() { <-c.out.turn }()
	c.mu.Lock()
	may := c.mayOvertakeLocked()
	if may {
		c.pings.answered++
	}
	c.mu.Unlock()
	if !may {
		return nil
	}
	response := beginFrame(nil, pingXid, c.lastZxid.Load(), codeOK)
	endFrame(response)
	return c.sendInTurn(response, 1, 0)
}

// skipAnsweredPing moves the executor past the next ping if that has been answered out of turn, and reports whether it did.
func (c *conn) skipAnsweredPing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	answered := c.pings.reached < c.pings.answered
	if answered {
		c.pings.reached++
	}
	return answered
}

// takePing moves the executor past the next ping, and reports whether the executor has to answer it.
func (c *conn) takePing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pings.reached++
	unanswered := c.pings.reached > c.pings.answered
	if unanswered {
		c.pings.answered++
	}
	return unanswered
}
