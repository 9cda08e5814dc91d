package apitest

import (
	"compress/gzip"
	"context"
	"io"

	"holt/httpapi/wire"
)

// Findings is an httpapi.Diagnoser with a fixed result.
type Findings []wire.Finding

// Diagnose returns the findings, or none unless detailed is set.
func (f Findings) Diagnose(_ context.Context, detailed bool) []wire.Finding {
	if !detailed {
		return nil
	}
	return f
}

// WriteBundle writes an empty archive.
func (Findings) WriteBundle(_ context.Context, w io.Writer) error { return gzip.NewWriter(w).Close() }
