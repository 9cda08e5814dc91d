package ui

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holt/tests/harness"
	"holt/tests/needs"
	"holt/tests/testutil"
)

// object is a JSON object.
type object = map[string]any

// driverCommand is a WebDriver command, as Firefox's Marionette protocol and the standard HTTP protocol name it.
type driverCommand struct{ name, route string }

var (
	navigate       = driverCommand{"Navigate", "/url"}
	executeScript  = driverCommand{"ExecuteScript", "/execute/sync"}
	performActions = driverCommand{"PerformActions", "/actions"}
	setContext     = driverCommand{name: "Marionette:SetContext"} // Only Firefox has it.
)

// webDriver runs a command in a browser and returns its value.
type webDriver func(command driverCommand, params object) (any, error)

// startProgram runs a program with a temporary home directory until the test ends, and returns its standard output.
func startProgram(t *testing.T, env []string, name string, args ...string) *testutil.Buffer {
	t.Helper()
	needs.Program(t, name)
	var stdout, stderr testutil.Buffer
	cmd := exec.Command(name, args...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}, env...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.WaitDelay = 10 * time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		defer time.AfterFunc(cmd.WaitDelay, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Process.Signal(os.Interrupt) // It may have exited already.
		_ = cmd.Wait()                       // The status reports the signal.
		if t.Failed() {
			t.Logf("%s printed:\n%s", name, short(stderr.String()))
		}
	})
	return &stdout
}

// startFirefox starts Firefox. Debian has no geckodriver, so it is driven through its own protocol.
func startFirefox(t *testing.T) webDriver {
	// The proxy keeps Firefox's background requests on this machine. Loopback addresses bypass it.
	sink := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(sink.Close)
	sinkPort := sink.Listener.Addr().(*net.TCPAddr).Port
	var preferences []byte
	for name, value := range (object{
		"marionette.port": 0, "network.dns.disabled": true, "network.proxy.type": 1,
		"network.proxy.allow_bypass": false, "network.proxy.failover_direct": false,
		"network.proxy.http": "127.0.0.1", "network.proxy.http_port": sinkPort,
		"network.proxy.ssl": "127.0.0.1", "network.proxy.ssl_port": sinkPort,
		"security.default_personal_cert": "Select Automatically",
	}) {
		preferences = fmt.Appendf(preferences, "user_pref(%q, %s);\n", name, quote(value))
	}
	profile := t.TempDir()
	if err := os.WriteFile(filepath.Join(profile, "user.js"), preferences, 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"MOZ_REMOTE_ALLOW_SYSTEM_ACCESS=1"} // for installCertificates
	startProgram(t, env, "firefox-esr", "--headless", "--marionette", "--no-remote", "--profile", profile)
	var conn net.Conn
	harness.Eventually(t, 2*Patience, "Firefox listens", func() bool {
		port, err := os.ReadFile(filepath.Join(profile, "MarionetteActivePort"))
		if err == nil {
			conn, err = net.Dial("tcp", "127.0.0.1:"+strings.TrimSpace(string(port)))
		}
		return err == nil
	})
	t.Cleanup(func() { conn.Close() })
	m := &marionette{conn: conn, reader: bufio.NewReader(conn)}
	var greeting object
	if err := m.read(&greeting); err != nil {
		t.Fatalf("reading Firefox's greeting failed: %v", err)
	}
	if _, err := m.run(driverCommand{name: "NewSession"}, object{}); err != nil {
		t.Fatalf("opening a WebDriver session in Firefox failed: %v", err)
	}
	return m.run
}

// marionette is a connection to Firefox. Each message consists of its length, a colon and JSON.
type marionette struct {
	conn   net.Conn
	reader *bufio.Reader
	lastID int
}

func (m *marionette) read(message any) error {
	if err := m.conn.SetDeadline(time.Now().Add(2 * Patience)); err != nil {
		return err
	}
	var length int64
	if _, err := fmt.Fscanf(m.reader, "%d:", &length); err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(m.reader, length)).Decode(message)
}

func (m *marionette) run(command driverCommand, params object) (any, error) {
	m.lastID++
	name := command.name
	if command != setContext {
		name = "WebDriver:" + name
	}
	message := quote([]any{0, m.lastID, name, params})
	if _, err := fmt.Fprintf(m.conn, "%d:%s", len(message), message); err != nil {
		return nil, err
	}
	var failure, result object
	if err := m.read(&[]any{nil, nil, &failure, &result}); err != nil {
		return nil, err
	}
	if failure != nil {
		return nil, errors.New(quote(failure))
	}
	return result["value"], nil
}

// startWebKit starts WebKitGTK on a virtual display.
func startWebKit(t *testing.T) webDriver {
	display := startProgram(t, nil, "Xvfb", "-displayfd", "1", "-nolisten", "tcp", "-screen", "0", "1280x900x24")
	harness.Eventually(t, Patience, "the display is ready", func() bool { return strings.HasSuffix(display.String(), "\n") })
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	free.Close()
	env := []string{"DISPLAY=:" + strings.TrimSpace(display.String()), "WEBKIT_DISABLE_COMPOSITING_MODE=1"}
	startProgram(t, env, "WebKitWebDriver", fmt.Sprint("--port=", free.Addr().(*net.TCPAddr).Port))
	server := "http://" + free.Addr().String()
	harness.Eventually(t, Patience, "the driver listens", func() bool {
		_, err := driverRequest("GET", server+"/status", "")
		return err == nil
	})
	created, err := driverRequest("POST", server+"/session", `{"capabilities":{}}`)
	if err != nil {
		t.Fatalf("opening a WebDriver session in WebKit failed: %v", err)
	}
	session := fmt.Sprint(server, "/session/", created.(object)["sessionId"])
	t.Cleanup(func() {
		if _, err := driverRequest("DELETE", session, ""); err != nil {
			t.Errorf("closing WebKit: %v", err)
		}
	})
	return func(command driverCommand, params object) (any, error) {
		return driverRequest("POST", session+command.route, quote(params))
	}
}

func driverRequest(method, url, body string) (any, error) {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := (&http.Client{Timeout: 2 * Patience}).Do(req)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var result object
	if err := json.NewDecoder(response.Body).Decode(&result); err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(quote(result))
	}
	return result["value"], nil
}
