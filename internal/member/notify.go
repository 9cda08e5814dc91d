package member

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"holt/internal/base/background"
	"holt/internal/base/setting"
	"holt/raftfsm/command"
)

const (
	// statusEvery is how often the member checks for a status change to report to the service manager.
	statusEvery = 250 * time.Millisecond
	// maxNotifyWait limits the time to send one message to the service manager.
	maxNotifyWait = time.Second
)

// notifier reports the member's status to the service manager with the sd_notify(3) protocol. A nil notifier does
// nothing.
type notifier struct {
	addr     *net.UnixAddr
	watchdog time.Duration // watchdog timeout; 0 if the watchdog is disabled
	log      *slog.Logger
}

// newNotifier returns nil if there is no service manager. It removes the manager's variables from the environment, so
// that child processes cannot send notifications on behalf of this one.
func newNotifier(log *slog.Logger) *notifier {
	name, usec, pid := os.Getenv("NOTIFY_SOCKET"), os.Getenv("WATCHDOG_USEC"), os.Getenv("WATCHDOG_PID")
	for _, v := range []string{"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"} {
		os.Unsetenv(v)
	}
	if name == "" {
		return nil
	}
	if rest, ok := strings.CutPrefix(name, "@"); ok {
		name = "\x00" + rest // abstract socket
	}
	n := &notifier{addr: &net.UnixAddr{Name: name, Net: "unixgram"}, log: log}
	if us, err := strconv.ParseInt(usec, 10, 64); err == nil && us > 0 && (pid == "" || pid == strconv.Itoa(os.Getpid())) {
		n.watchdog = time.Duration(us) * time.Microsecond
	}
	return n
}

// send sends lines such as READY=1. Failures are only logged.
func (n *notifier) send(lines ...string) {
	if n == nil {
		return
	}
	c, err := net.DialUnix("unixgram", nil, n.addr)
	if err == nil {
		defer c.Close()
		_ = c.SetWriteDeadline(time.Now().Add(maxNotifyWait))
		_, err = c.Write([]byte(strings.Join(lines, "\n")))
	}
	if err != nil {
		n.log.Debug("failed to notify the service manager", "what", lines[0], "error", err)
	}
}

// run notifies the service manager until ctx is done. It sends READY=1 when the member first becomes ready, STATUS on
// every change, and watchdog pings if they are enabled.
func (n *notifier) run(ctx context.Context, status func() (ready bool, text string), alive func(context.Context) error) {
	if n == nil {
		return
	}
	tick := time.NewTicker(statusEvery)
	defer tick.Stop()
	liveness := background.Track(n.log, background.Task{
		Name: "watchdog", Problem: "liveness check failed; skipping the service manager's watchdog ping", Severe: true,
		Action: "run 'holt doctor --bundle holt-bundle.tar.gz' for a bug report before the service manager restarts the member",
	})
	lastText, announced, lastPing := "", false, time.Now()
	for {
		ready, text := status()
		if ready && !announced {
			announced = true
			n.send("READY=1")
		}
		if text != lastText {
			lastText = text
			n.send("STATUS=" + text)
		}
		if n.watchdog > 0 && time.Since(lastPing) >= n.watchdog/2-statusEvery {
			lastPing = n.pingWatchdog(ctx, alive, liveness, lastPing)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// pingWatchdog pings the watchdog if the liveness check passes. It returns the time of the latest ping.
func (n *notifier) pingWatchdog(ctx context.Context, alive func(context.Context) error, status *background.Status, lastPing time.Time) time.Time {
	ctx, cancel := context.WithTimeout(ctx, n.watchdog/4)
	defer cancel()
	if err := alive(ctx); err != nil {
		if ctx.Err() != context.Canceled {
			status.Report(err)
		}
		return lastPing
	}
	status.Report(nil)
	n.send("WATCHDOG=1")
	return time.Now()
}

// status returns the readiness and the status text for the service manager.
func (m *member) status() (ready bool, text string) {
	s, health := m.node.Stats(), m.node.Health()
	switch {
	case !s.Ready && !s.HasLeader:
		return false, "waiting for a leader"
	case !s.Ready:
		return false, "catching up"
	case m.node.Status().AwaitsSeed:
		return false, "waiting for the seed"
	case m.node.IsMember() && !voteCheck(m.node.Status(), &s).OK:
		return false, "waiting for its vote"
	case !s.HasLeader:
		return true, "no leader: only local reads are served"
	case health.Level != command.Healthy:
		return true, "no progress: " + string(health.Cause)
	case s.Leader:
		return true, "leads"
	}
	return true, "follows"
}

// alive sends a request to this member's own listener. Any response counts as alive unless the member needs a restart,
// because /readyz covers the other problems.
func (m *member) alive(ctx context.Context) error {
	if health := m.node.Health(); health.NeedsRestart {
		return errors.New(health.String())
	}
	scheme := "http"
	if m.certificates.clients != nil {
		scheme = "https"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s://%s/livez", scheme, setting.Dialable(m.listener.Addr().String())), nil)
	if err != nil {
		return err
	}
	own := &tls.Config{InsecureSkipVerify: true} // the server is this process
	res, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: own}}).Do(req)
	if err != nil {
		return err
	}
	return res.Body.Close()
}
