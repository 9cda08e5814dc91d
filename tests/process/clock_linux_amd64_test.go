package process

import (
	"bytes"
	"encoding/binary"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
	"holt/tests/harness"
	"holt/tests/tier"
)

const clockError = 30 * 24 * time.Hour

// withClockAhead returns a copy of a Go executable whose wall clock is ahead by clockError. Linux has no namespace for the
// wall clock, so the copy changes the instructions that load the constant with which time.Now converts the Unix time.
func withClockAhead(t *testing.T, executable string) string {
	const secondsFrom1885To1970, moveToRegister, registers = 2_682_288_000, 0xb8, 8
	code := readBytes(t, executable)
	for register := range byte(registers) {
		load := func(value uint32) []byte {
			return binary.LittleEndian.AppendUint32([]byte{moveToRegister + register}, value)
		}
		code = bytes.ReplaceAll(code, load(secondsFrom1885To1970), load(secondsFrom1885To1970+uint32(clockError.Seconds())))
	}
	// Another process writes the file. A child that this one forks meanwhile would keep it open, which prevents running it.
	path := filepath.Join(t.TempDir(), "holt")
	write := exec.Command("sh", "-c", `cat >"$0" && chmod +x "$0"`, path)
	write.Stdin, write.Stderr = bytes.NewReader(code), os.Stderr
	if err := write.Run(); err != nil {
		t.Fatal(err)
	}
	return path
}

// writesInTheFuture reports whether a write through m is dated by a wrong clock.
func writesInTheFuture(t *testing.T, m *harness.Member) bool {
	t.Helper()
	if _, err := m.Client().Put(t.Context(), "/tick", nil, client.Any()); err != nil {
		t.Fatal(err)
	}
	_, header, _ := m.Get("/v1/znodes/tick")
	mtime, err := strconv.ParseInt(header.Get("Znode-Mtime"), 10, 64)
	if err != nil {
		t.Fatalf("member %s returned the headers %v for /tick, want a numeric Znode-Mtime: %v", m.Name, header, err)
	}
	return time.Until(time.UnixMilli(mtime)) > clockError/2
}

// The previous release writes data while its clock is far ahead. After a restart or a restore with a correct clock, TTLs,
// queue delays and holt once work again.
func TestTimePassesAgainInDataFromTheFuture(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	previous, err := harness.BuildPrevious()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = previous.Close() })
	run := func(m *harness.Member, wantStatus int, line string) string {
		t.Helper()
		status, out := holt(t, append([]string{"--endpoints", m.URL}, strings.Fields(line)...)...)
		if status != wantStatus {
			t.Fatalf("holt %s on %s: exit status %d, want %d: %s", line, m.Name, status, wantStatus, out)
		}
		return out
	}
	const job = "once /job --every 1h -- /bin/echo ran"
	frozen := bin.NewMember(t, "frozen").StartAs(nil, withClockAhead(t, previous.Path), "serve").Ready()
	if !writesInTheFuture(t, frozen) {
		t.Fatal("the clock of the modified executable is not ahead")
	}
	run(frozen, 0, job)
	run(frozen, 0, "create --ttl 1h /long-lived")
	backup := filepath.Join(t.TempDir(), "backup")
	run(frozen, 0, "snapshot save "+backup)
	frozen.Kill()
	frozen.Start().Ready()
	restored := bin.NewMember(t, "restored").Start().Ready()
	run(restored, 0, "snapshot restore "+backup)

	for _, m := range []*harness.Member{frozen, restored} {
		harness.Eventually(t, harness.SettleTime, "the time is corrected", func() bool { return !writesInTheFuture(t, m) })
		if got := run(m, 0, job) + run(m, 0, job); got != "ran\n" {
			t.Errorf("on %s, two calls of the cron job printed %q, want one run", m.Name, got)
		}
		run(m, 0, "create --ttl 1s /short-lived")
		run(m, 0, "queue put /jobs item")
		run(m, 1, "queue take /jobs -- /bin/false")
		run(m, 0, "queue take /jobs --wait 1m")
		harness.Eventually(t, harness.SettleTime, "the TTL expires", func() bool { return m.Status("/v1/znodes/short-lived") == http.StatusNotFound })
		run(m, 0, "get /long-lived")
	}
}

// The leader's clock is 30 days ahead of the other two members' clocks. The mtime of a znode that it writes is not in
// the future.
func TestALeaderWithAWrongClockUsesTheMajoritysTime(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := &mixedCluster{Cluster: bin.NewCluster(t, 3, harness.Env{"HOLT_SUPER": rootDigest}), t: t}
	wrong := c.Members[0].StartAs(nil, withClockAhead(t, bin.Path), "serve")
	c.Members[1].Start()
	c.Members[2].Start()
	c.lead(wrong.Ready())
	if writesInTheFuture(t, wrong) {
		t.Error("the leader dated a write by its own clock, which is 30 days ahead, want the majority's time")
	}
}
