package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
)

func TestDryRunOfADocumentWarnsOnceAndWritesNothing(t *testing.T) {
	s := clienttest.New()
	t.Cleanup(s.Close)
	var log bytes.Buffer
	c := connect(t, client.Config{Endpoints: []string{s.URL}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for i := range 202 {
		written, err := c.PutDocument(t.Context(), fmt.Sprint("/app", i/2), "a/b: 1", client.DocumentOptions{DryRun: true})
		if err != nil || len(written.Changes) != 3 || len(written.Warnings) != 1 {
			t.Fatalf("PutDocument() = %+v, %v, want three changes and a warning", written, err)
		}
	}
	if _, err := c.Get(t.Context(), "/app0", client.Local); !errors.Is(err, client.NoNode) {
		t.Errorf("Get() = %v after a dry run, want NoNode", err)
	}
	if strings.Count(log.String(), "\n") != 100 || !strings.Contains(log.String(), "/app99") {
		t.Errorf("the log does not have one line for each of the first 100 paths:\n%s", &log)
	}
}
