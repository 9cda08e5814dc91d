package proxyproto

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holt/raftfsm/peer/peertest"
)

const (
	proxyHost = "10.0.0.1"
	ipv4Block = "\xc0\x00\x02\x01" + "\x0a\x00\x00\x02" + "\xc3\x50" + "\x08\x85"
	ipv6Block = "\x20\x01\x0d\xb8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01" + "0123456789abcdef" + "\xc3\x50" + "\x08\x85"
)

func version2(command, family byte, block string) string {
	return binarySignature + string([]byte{command, family, byte(len(block) >> 8), byte(len(block))}) + block
}

// headers maps valid headers to the remote address that each one leads to.
var headers = map[string]string{
	"": "10.0.0.1:0",
	"PROXY TCP4 192.0.2.1 10.0.0.2 50000 2181\r\n":            "192.0.2.1:50000",
	"PROXY TCP6 2001:db8::1 2001:db8::2 50000 2181\r\n":       "[2001:db8::1]:50000",
	"PROXY TCP6 ::ffff:192.0.2.1 ::ffff:10.0.0.2 50000 1\r\n": "192.0.2.1:50000",
	"PROXY UNKNOWN\r\n":                            "10.0.0.1:0",
	"PROXY UNKNOWN ffff::1 ffff::2 1 2\r\n":        "10.0.0.1:0",
	version2(commandProxy, tcpOverIPv4, ipv4Block): "192.0.2.1:50000",
	version2(commandProxy, tcpOverIPv6, ipv6Block): "[2001:db8::1]:50000",
	version2(commandProxy, tcpOverIPv4, ipv4Block+"\x04\x03\xe8"+strings.Repeat("\x00", 1000)): "192.0.2.1:50000",
	version2(commandLocal, 0, ""):                          "10.0.0.1:0",
	version2(commandLocal, tcpOverIPv4, ipv4Block):         "10.0.0.1:0",
	version2(commandProxy, 0x31, strings.Repeat("u", 216)): "10.0.0.1:0",
}

type fixture struct {
	net.Listener
	t       *testing.T
	network *peertest.Network
	log     strings.Builder
}

func withListener(t *testing.T, scenario func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, network: peertest.New()}
		inner, err := f.network.Listen("member:2181")
		if err != nil {
			t.Fatal(err)
		}
		f.Listener = Listen(inner, []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}, slog.New(slog.NewTextHandler(&f.log, nil)))
		defer f.Close()
		scenario(f)
	})
}

func (f *fixture) dial(from string) net.Conn {
	conn, err := f.network.Dialer(from)(f.t.Context(), "tcp", "member:2181")
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { conn.Close() })
	return conn
}

// wantAccepted checks the remote address and the first input of the next connection.
func (f *fixture) wantAccepted(remote, input string) {
	f.t.Helper()
	conn, err := f.Accept()
	if err != nil {
		f.t.Fatalf("Accept() = %v, want a connection from %s with the input %q", err, remote, input)
	}
	defer conn.Close()
	got := make([]byte, len(input))
	if _, err := io.ReadFull(conn, got); err != nil || conn.RemoteAddr().String() != remote || string(got) != input {
		f.t.Errorf("accepted %s with the input %q (%v), want %s with %q", conn.RemoteAddr(), got, err, remote, input)
	}
}

// A trusted proxy's PROXY header is removed from the input without delay, even if it arrives byte by byte. Its client
// address becomes the remote address. Without a header or a client address, the proxy's address stays.
func TestAHeaderNamesTheClientAndIsRemoved(t *testing.T) {
	withListener(t, func(f *fixture) {
		start := time.Now()
		for header, remote := range headers {
			for _, input := range []string{"ruok", "PUT / HTTP/1.1\r\n", "\r\nGET", "\x16\x03\x01" + strings.Repeat("x", 1000)} {
				io.WriteString(f.dial(proxyHost), header+input)
				f.wantAccepted(remote, input)
			}
			bytewise := f.dial(proxyHost)
			for _, b := range []byte(header + "ruok") {
				bytewise.Write([]byte{b})
				synctest.Wait()
			}
			f.wantAccepted(remote, "ruok")
		}
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the listener waited for %v, although all input had arrived", waited)
		}
	})
}

// If the peer is not a trusted proxy, a PROXY header stays in the input and does not change the remote address.
func TestAHeaderIsNotReadFromOtherAddresses(t *testing.T) {
	withListener(t, func(f *fixture) {
		for header := range headers {
			io.WriteString(f.dial("10.0.1.1"), header)
			f.wantAccepted("10.0.1.1:0", header)
		}
	})
}

// A connection from a trusted proxy with a malformed or incomplete PROXY header is closed, and a warning is logged. The
// listener still accepts the next connection.
func TestAnInvalidHeaderClosesOnlyItsConnection(t *testing.T) {
	withListener(t, func(f *fixture) {
		for _, header := range []string{
			"PROXY \r\n", "PROXY TCP4 192.0.2.1\r\n", "PROXY TCP4 host 10.0.0.2 1 2\r\n", "PROXY TCP4 192.0.2.1 10.0.0.2 65536 2\r\n",
			"PROXY UDP4 192.0.2.1 10.0.0.2 1 2\r\n", "PROXY TCP4 192.0.2.1 10.0.0.2 1 2\n", "PROXY TCP4 192.0.2.1", "PROXY " + strings.Repeat("x", 1000),
			version2(0x11, tcpOverIPv4, ipv4Block), version2(commandProxy, tcpOverIPv6, ipv4Block), version2(commandProxy, tcpOverIPv4, ipv4Block)[:20],
			binarySignature,
		} {
			conn := f.dial(proxyHost)
			io.WriteString(conn, header)
			conn.SetReadDeadline(time.Now().Add(HeaderTimeout + time.Second))
			if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("after the header %q, Read() = %v, want EOF", header, err)
			}
		}
		io.WriteString(f.dial(proxyHost), "ruok")
		f.wantAccepted("10.0.0.1:0", "ruok")
		if !strings.Contains(f.log.String(), "invalid PROXY protocol header") {
			t.Errorf("the log is %q, want a warning about an invalid PROXY protocol header", &f.log)
		}
	})
}

// If more than MaxPending connections from a proxy have sent nothing, the oldest is closed. A connection with a header
// is accepted without waiting for the others to time out, and Close closes those that still wait.
func TestSilentConnectionsAreBoundedAndDelayNoOther(t *testing.T) {
	withListener(t, func(f *fixture) {
		start, oldest := time.Now(), f.dial(proxyHost)
		var newest net.Conn
		for range MaxPending {
			newest = f.dial(proxyHost)
		}
		if _, err := oldest.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("Read() on the oldest connection = %v, want EOF", err)
		}
		io.WriteString(f.dial(proxyHost), version2(commandProxy, tcpOverIPv4, ipv4Block))
		f.wantAccepted("192.0.2.1:50000", "")
		f.Close()
		if _, err := newest.Read(make([]byte, 1)); err != io.EOF || time.Since(start) > minHeaderWait {
			t.Errorf("after Close, Read() = %v after %v, want EOF within %v", err, time.Since(start), minHeaderWait)
		}
	})
}

// A connection from a proxy that sends nothing within HeaderTimeout is accepted with the proxy's own address. A
// header that arrives later is ordinary input.
func TestAnIdleConnectionIsTreatedAsDirect(t *testing.T) {
	withListener(t, func(f *fixture) {
		const header = "PROXY TCP4 192.0.2.1 10.0.0.2 50000 2181\r\n"
		conn := f.dial(proxyHost)
		time.Sleep(2 * HeaderTimeout)
		io.WriteString(conn, header+strings.Repeat("x", len(header))) // The padding is read if the header is removed.
		f.wantAccepted("10.0.0.1:0", header)
	})
}

// readHeader never panics, and consumes nothing from an input without a PROXY header.
func FuzzReadHeader(f *testing.F) {
	for header := range headers {
		f.Add(header)
	}
	f.Fuzz(func(t *testing.T, input string) {
		r := bufio.NewReaderSize(strings.NewReader(input), bufferBytes)
		client, err := readHeader(r)
		rest, _ := io.ReadAll(r)
		hasSignature := strings.HasPrefix(input, textSignature) || strings.HasPrefix(input, binarySignature)
		if !hasSignature && (err != nil || client.IsValid() || string(rest) != input) {
			t.Errorf("readHeader() = %v, %v and left %q of an input without a header, want no address, no error and the whole input", client, err, rest)
		}
	})
}
