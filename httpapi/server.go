package httpapi

import (
	"log/slog"
	"net/http"
	"time"
)

// Limits of the HTTP server.
const (
	// ReadHeaderTimeout bounds the time for the header of a request to arrive.
	ReadHeaderTimeout = 5 * time.Second
	// IdleTimeout is the time after which an idle connection is closed.
	IdleTimeout = 120 * time.Second
	// MaxHeaderBytes bounds the header of a request; a larger one gets 431. The longest znode path fits even if every
	// byte is escaped.
	MaxHeaderBytes = 32 << 10
	// MaxConcurrentStreams bounds the requests in flight on one HTTP/2 connection. Further requests wait.
	MaxConcurrentStreams = 250
	// StalledWriteTimeout is the time after which an HTTP/2 connection that accepts no data is closed.
	StalledWriteTimeout = 30 * time.Second
)

// NewServer returns a server for h, which is normally API.Handler. It speaks HTTP/1.1 and HTTP/2, including plaintext
// HTTP/2 with prior knowledge. It sets no ReadTimeout or WriteTimeout, which would end streams; the handlers set
// deadlines instead.
func NewServer(addr string, h http.Handler, log *slog.Logger) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Addr:              addr,
		Handler:           h,
		ReadHeaderTimeout: ReadHeaderTimeout,
		IdleTimeout:       IdleTimeout,
		MaxHeaderBytes:    MaxHeaderBytes,
		Protocols:         protocols,
		ConnContext:       connectionContext(h),
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: MaxConcurrentStreams, WriteByteTimeout: StalledWriteTimeout},
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
}
