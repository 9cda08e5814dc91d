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

// A dry run of PutDocument reports its changes and creates no znode. If the document causes a warning, every call
// returns the warning, but the client logs it only once per path, and only for the first 100 paths.
func TestDryRunOfADocumentWarnsOnceAndWritesNothing(t *testing.T) {
	s := clienttest.New()
	t.Cleanup(s.Close)
	var log bytes.Buffer
	c := connect(t, client.Config{Endpoints: []string{s.URL}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for i := range 202 {
		written, err := c.PutDocument(t.Context(), fmt.Sprint("/app", i/2), "a: {b: 010}", client.DocumentOptions{DryRun: true})
		if err != nil || len(written.Changes) != 3 || len(written.Warnings) != 1 {
			t.Fatalf("dry run %d: PutDocument() = %+v, %v, want three changes and a warning", i, written, err)
		}
	}
	if _, err := c.Get(t.Context(), "/app0", client.Local); !errors.Is(err, client.NoNode) {
		t.Errorf("Get() = %v after a dry run, want NoNode", err)
	}
	if strings.Count(log.String(), "\n") != 100 || !strings.Contains(log.String(), "/app99") {
		t.Errorf("the log does not have one line for each of the first 100 paths:\n%s", &log)
	}
}

// Document decodes whole numbers in decimal, exponent, hexadecimal and binary notation into an int64. It rejects
// fractions and numbers that overflow.
func TestDocumentDecodesWholeNumbersThatFitIntoAnInteger(t *testing.T) {
	_, c := serve(t)
	read := func(text string) (int64, error) {
		if _, err := c.Put(t.Context(), "/n", []byte(text), client.Precondition{}); err != nil {
			t.Fatal(err)
		}
		var root struct{ N int64 }
		_, err := c.Document(t.Context(), "/", &root, client.Local)
		return root.N, err
	}
	for text, want := range map[string]int64{
		"4.0": 4, "-1e3": -1000, "9007199254740993.0": 1<<53 + 1, "0100": 100, "+0100": 100, "0_100": 100, "-0x1F": -31, "0b11": 3,
	} {
		if got, err := read(text); err != nil || got != want {
			t.Errorf("Document() decodes %s as %d, %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"4.5", "8/2", "1e19", "1e999999999", "1e-9"} {
		if got, err := read(text); err == nil {
			t.Errorf("Document() decodes %s as %d, want an error", text, got)
		}
	}
}

// A member reads each of these texts as a boolean if it replaces one, so a struct must not reject it.
func TestDocumentDecodesEveryWordForABoolean(t *testing.T) {
	_, c := serve(t)
	for text, want := range map[string]bool{"Off": false, "n\n": false, "disabled": false, `"false"`: false, "enable": true, "Y": true} {
		if _, err := c.Put(t.Context(), "/debug", []byte(text), client.Precondition{}); err != nil {
			t.Fatal(err)
		}
		config := struct{ Debug bool }{!want}
		if _, err := c.Document(t.Context(), "/", &config, client.Local); err != nil || config.Debug != want {
			t.Errorf("Document() decodes %q as %t, %v, want %t", text, config.Debug, err, want)
		}
	}
}
