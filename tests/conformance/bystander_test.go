package conformance

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"holt/internal/service"
	"holt/raftfsm/znode"
)

const (
	bystanderHost = "192.0.2.1"
	// bystanderTimeout is the timeout of the bystander's sessions.
	bystanderTimeout = 2 * time.Second
	// bystanderDeadline is the time in which each of its requests must succeed. It is shorter than a pool stays full.
	bystanderDeadline = 100 * time.Millisecond
	// bystanderPause separates its rounds of requests. No other client acts at multiples of it, so the order is repeatable.
	bystanderPause = 300*time.Millisecond + time.Microsecond
)

// bystander is a client at an address of its own. It holds a lock on each protocol, and makes only small requests.
type bystander struct {
	*world
	zookeeper *zookeeperClient
	http      net.Conn
	session   string // the ID of its HTTP session
}

func (w *world) connectBystander() *bystander {
	b := &bystander{world: w, zookeeper: &zookeeperClient{w, w.dialFrom(bystanderHost, zookeeperAddr)}, http: w.dialFrom(bystanderHost, httpAddr)}
	b.zookeeper.send(b.zookeeper.frame(0, int64(0), int(bystanderTimeout.Milliseconds()), int64(0), string(make([]byte, len(service.SessionID{})))))
	b.zookeeper.receive()
	w.check(b.callZooKeeper(call("create", 1, "/load/zookeeper-lock", "", zookeeperOpenACL, int(znode.Ephemeral))))

	body, err := b.callHTTP(httpRequest("POST /v1/sessions?timeout=" + bystanderTimeout.String()))
	w.check(err)
	var session struct{ ID string }
	w.check(json.Unmarshal(body, &session))
	b.session = session.ID
	_, err = b.callHTTP("POST /v1/znodes/load/http-lock?mode=ephemeral")
	w.check(err)
	return b
}

// work repeats the bystander's requests until done is closed. It also drives the clock by which sessions expire.
func (b *bystander) work(done <-chan struct{}) {
	defer b.http.Close()
	defer b.zookeeper.conn.Close()
	for last, finished := time.Now(), false; !finished; {
		finished = sleepUnless(done, bystanderPause)
		b.node.Advance(time.Since(last))
		last = time.Now()
		if err := b.round(); err != nil {
			b.t.Errorf("a bystander was not served within %v: %v", bystanderDeadline, err)
			return
		}
	}
}

// round renews both sessions, writes a small value on each protocol, and checks that both locks still exist.
func (b *bystander) round() error {
	status := strings.Repeat("s", 2000)
	for _, r := range []*zookeeperRequest{call("setData", 5, "/load/zookeeper-lock", status, -1), call("getData", 4, "/load/http-lock", false)} {
		if err := b.callZooKeeper(r); err != nil {
			return err
		}
	}
	for _, r := range []string{"POST /v1/sessions/" + b.session + "/keepalive", "PUT /v1/znodes/load/written " + status, "GET /v1/znodes/load/zookeeper-lock"} {
		if _, err := b.callHTTP(httpRequest(r)); err != nil {
			return err
		}
	}
	return nil
}

func (b *bystander) callZooKeeper(r *zookeeperRequest) error {
	b.zookeeper.conn.SetDeadline(time.Now().Add(bystanderDeadline))
	if res := b.zookeeper.exchange(r); res.code != ok {
		return fmt.Errorf("%s got %s", r, res.code)
	}
	return nil
}

func (b *bystander) callHTTP(r httpRequest) ([]byte, error) {
	_, method, target, body := r.parts()
	var header string
	if b.session != "" {
		header = "Holt-Session: " + b.session + "\r\n"
	}
	b.http.SetDeadline(time.Now().Add(bystanderDeadline))
	fmt.Fprintf(b.http, "%s %s HTTP/1.1\r\nHost: localhost\r\n%sContent-Length: %d\r\n\r\n%s", method, target, header, len(body), body)
	res, err := http.ReadResponse(bufio.NewReader(b.http), nil)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, target, err)
	}
	defer res.Body.Close()
	received, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode >= http.StatusBadRequest {
		err = fmt.Errorf("%s %s got status %d: %s", method, target, res.StatusCode, received)
	}
	return received, err
}
