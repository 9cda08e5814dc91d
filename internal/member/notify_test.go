package member

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holt/internal/base/background"
	"holt/tests/processtest"
)

// socketPath returns an unused path that fits the limit of about 100 bytes, which one in t.TempDir may exceed.
func socketPath(t *testing.T) string {
	path := filepath.Join("/tmp", "holt-test-"+rand.Text())
	t.Cleanup(func() { os.Remove(path) })
	return path
}

// listenAsManager opens a notification socket, as a service manager does.
func listenAsManager(t *testing.T, name string) *net.UnixConn {
	t.Helper()
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// nextNotification waits for the next message on the socket and returns it. A timeout reports the awaited
// message and the earlier ones.
func nextNotification(t *testing.T, c *net.UnixConn, awaited string, earlier ...string) string {
	t.Helper()
	b := make([]byte, 4096)
	if err := c.SetReadDeadline(time.Now().Add(processtest.Patience)); err != nil {
		t.Fatal(err)
	}
	n, err := c.Read(b)
	if err != nil {
		t.Fatalf("reading a notification after %q failed: %v, want %s", earlier, err, awaited)
	}
	return string(b[:n])
}

// On systemd's NOTIFY_SOCKET, a member sends watchdog pings, exactly one READY=1, its status as the leader, and
// STOPPING=1 after SIGTERM.
func TestAMemberNotifiesTheServiceManagerOfItsState(t *testing.T) {
	names := []string{socketPath(t)}
	if runtime.GOOS == "linux" { // Other systems have no abstract sockets.
		names = append(names, fmt.Sprintf("@holt-test-%d", os.Getpid()))
	}
	for _, name := range names {
		m := listenAsManager(t, name)
		s := processtest.Serve(t, "", "NOTIFY_SOCKET="+name, "WATCHDOG_USEC=1000000")
		var all []string
		count := func(what string) int {
			return len(slices.DeleteFunc(slices.Clone(all), func(s string) bool { return s != what }))
		}
		for count("WATCHDOG=1") < 2 || count("READY=1") < 1 || !slices.Contains(all, "STATUS=leads") {
			all = append(all, nextNotification(t, m, "two pings, READY=1 and STATUS=leads", all...))
			if count("WATCHDOG=1") > 200 {
				t.Fatalf("with the socket %s, the notifications are %q, want READY=1 and STATUS=leads among them", name, all)
			}
		}
		s.Signal(syscall.SIGTERM)
		for !strings.Contains(all[len(all)-1], "STOPPING=1") {
			all = append(all, nextNotification(t, m, "STOPPING=1", all...))
		}
		if code, _ := s.Exit(); code != 0 || count("READY=1") != 1 {
			t.Errorf("with the socket %s: exit status %d after the notifications %q, want 0 and exactly one READY=1", name, code, all)
		}
	}
}

// A member whose peers are down sends systemd watchdog pings and the status "waiting for a leader", but not READY=1.
func TestAMemberWithoutALeaderDoesNotReportReadiness(t *testing.T) {
	name := socketPath(t)
	m := listenAsManager(t, name)
	var members []string
	for _, id := range []string{"m1", "m2", "m3"} {
		members = append(members, fmt.Sprintf("%s=%s=http://%s", id, processtest.RefusingAddr(t), processtest.RefusingAddr(t)))
	}
	processtest.Serve(t, "", "NOTIFY_SOCKET="+name, "WATCHDOG_USEC=600000", "HOLT_PEER_SECRET=a secret of the tests",
		"HOLT_CLUSTER="+strings.Join(members, ","))
	var all []string
	alive, waits := 0, false
	for alive < 3 || !waits {
		message := nextNotification(t, m, "three pings and the waiting status", all...)
		all = append(all, message)
		switch message {
		case "WATCHDOG=1":
			if alive++; alive > 200 {
				t.Fatalf("got %d watchdog pings and no status, want \"waiting for a leader\"", alive)
			}
		case "STATUS=waiting for a leader":
			waits = true
		default:
			t.Fatalf("got the notification %q, want only watchdog pings and the waiting status", message)
		}
	}
}

// pingWatchdog pings only if its check succeeds, and reports a failing task until then. newNotifier reads and unsets
// the variables of systemd.
func TestAHungMemberDoesNotPingTheWatchdog(t *testing.T) {
	name := socketPath(t)
	m := listenAsManager(t, name)
	t.Setenv("NOTIFY_SOCKET", name)
	t.Setenv("WATCHDOG_USEC", "400000")
	t.Setenv("WATCHDOG_PID", fmt.Sprint(os.Getpid()))
	n := newNotifier(slog.New(slog.DiscardHandler))
	if n == nil || n.watchdog != 400*time.Millisecond {
		t.Fatalf("newNotifier() = %+v, want a watchdog period of 400ms", n)
	}
	for _, v := range []string{"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"} {
		if _, set := os.LookupEnv(v); set {
			t.Errorf("%s is still set, so child processes would inherit it", v)
		}
	}
	tasks := background.NewList()
	status := background.Track(tasks.Logger(slog.DiscardHandler), background.Task{})
	long := time.Now().Add(-time.Minute)
	if lastPing := n.pingWatchdog(t.Context(), func(context.Context) error { return errors.New("it hangs") }, status, long); lastPing != long {
		t.Error("pingWatchdog recorded a ping although the check failed")
	}
	if lastPing := n.pingWatchdog(t.Context(), func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, status, long); lastPing != long {
		t.Error("pingWatchdog recorded a ping although the check timed out")
	}
	before := tasks.Failures()
	n.pingWatchdog(t.Context(), func(context.Context) error { return nil }, status, long)
	if after := tasks.Failures(); len(before) != 1 || len(after) != 0 {
		t.Errorf("the failures are %v before the successful check and %v after it, want one and none", before, after)
	}
	n.send("END")
	if first := nextNotification(t, m, "WATCHDOG=1"); first != "WATCHDOG=1" {
		t.Errorf("the first notification is %q, want WATCHDOG=1", first)
	}
	if second := nextNotification(t, m, "END"); second != "END" {
		t.Errorf("the second notification is %q, want END, because only one check succeeded", second)
	}
}

// Without NOTIFY_SOCKET, the notifier is nil and its methods do nothing. Sending to a missing socket is harmless, and a
// WATCHDOG_PID of another process turns off the watchdog.
func TestTheNotifierToleratesAMissingServiceManager(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", "")
	t.Setenv("WATCHDOG_USEC", "1000")
	n := newNotifier(slog.New(slog.DiscardHandler))
	if n != nil {
		t.Fatalf("without NOTIFY_SOCKET, newNotifier() = %+v, want nil", n)
	}
	n.send("READY=1")
	n.run(t.Context(), nil, nil)

	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "gone"))
	t.Setenv("WATCHDOG_USEC", "1000000")
	t.Setenv("WATCHDOG_PID", "1") // another process
	n = newNotifier(slog.New(slog.DiscardHandler))
	if n == nil || n.watchdog != 0 {
		t.Fatalf("with another process's WATCHDOG_PID, newNotifier() = %+v, want a notifier without a watchdog", n)
	}
	n.send("READY=1") // Sending to a missing socket is harmless.
}
