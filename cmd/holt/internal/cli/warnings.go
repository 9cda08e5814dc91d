package cli

import (
	"context"
	"io"
	"log"
	"log/slog"
)

// warningHandler prints the client library's warnings like the command's own: as one line, without a time or a level.
type warningHandler struct {
	out   *log.Logger // serializes the writes of concurrent calls
	attrs string      // the formatted attributes from WithAttrs
}

func newWarningHandler(w io.Writer) warningHandler {
	return warningHandler{out: log.New(w, "holt: warning: ", 0)}
}

// Enabled implements slog.Handler.
func (warningHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

// Handle implements slog.Handler.
func (h warningHandler) Handle(_ context.Context, r slog.Record) error {
	line := r.Message + h.attrs
	for a := range r.Attrs {
		line += formatAttr(a)
	}
	return h.out.Output(0, OneLine(line))
}

// WithAttrs implements slog.Handler.
func (h warningHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		h.attrs += formatAttr(a)
	}
	return h
}

// WithGroup implements slog.Handler. The names of groups are not printed.
func (h warningHandler) WithGroup(string) slog.Handler { return h }

func formatAttr(a slog.Attr) string {
	value := a.Value.Resolve()
	if err, ok := value.Any().(error); ok {
		return "; " + a.Key + ": " + Describe(err)
	}
	return "; " + a.Key + ": " + value.String()
}
