package httpapi_test

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"holt/httpapi"
	"holt/httpapi/wire"
)

// netHTTPError is the response with which net/http rejects a malformed request.
const netHTTPError = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad Request"

// net/http sends a response in pieces of 4 KiB. For one of these lengths, the second piece begins with the status line in the value.
func TestValueThatContainsAnHTTPErrorIsReadBackUnchanged(t *testing.T) {
	c := start(t).dial()
	for length := 3700; length <= 4096; length++ {
		value := strings.Repeat(".", length) + netHTTPError
		c.sendRaw("PUT /v1/znodes/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: " + strconv.Itoa(len(value)) + "\r\n\r\n" + value)
		c.readResponse("PUT")
		c.sendLines("GET /v1/znodes/a HTTP/1.1", "Host: localhost", "")
		if got := string(c.readResponse("GET").is(200).body); got != value {
			t.Fatalf("after %d bytes, the value continues with %q, want %q", length, got[length:], netHTTPError)
		}
	}
}

func TestBodyOfAnyHandlerIsSentUnchanged(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := httpapi.NewServer("", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(netHTTPError)))
		w.WriteHeader(http.StatusNotFound)
		if r.URL.Path == "/flushed" {
			_ = http.NewResponseController(w).Flush()
		}
		_, _ = io.WriteString(w, netHTTPError)
	}), slog.New(slog.DiscardHandler))
	go func() { _ = server.Serve(httpapi.Listener(l)) }()
	defer server.Close()
	client := &http.Client{Transport: new(http.Transport)}
	defer client.CloseIdleConnections()
	for _, path := range []string{"/whole", "/flushed"} {
		res, err := client.Get("http://" + l.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		res.Body.Close()
		if string(body) != netHTTPError || err != nil {
			t.Errorf("GET %s returned the body %q, %v, want %q", path, body, err, netHTTPError)
		}
	}
}

func TestMalformedRequestAfterAValidOneGetsAProblem(t *testing.T) {
	s := start(t)
	for _, valid := range []string{"GET /v1/znodes", "OPTIONS *"} { // net/http responds to the latter by itself.
		c := s.dial()
		c.send(valid + " HTTP/1.1\r\nHost: localhost\r\n\r\nGET /%zz HTTP/1.1\r\nHost: localhost\r\n\r\n")
		first, err := http.ReadResponse(c.in, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, first.Body)
		first.Body.Close()
		if rest, _ := io.ReadAll(c.in); !strings.Contains(string(rest), `"code":"`+string(wire.BadArguments)+`"`) {
			t.Errorf("after %s, a malformed request got %q, want the problem bad_arguments", valid, rest)
		}
	}
}
