package recipes

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"holt/httpapi/client"
)

// Document fills a struct by converting each stored value to the type of its field, whether the document was written
// from YAML or from a struct, and whether or not lists are stored as children. A duration without a unit causes an
// error that names the field.
func TestDocumentConvertsByTheTypeOfEachField(t *testing.T) {
	type Server struct {
		Address netip.Addr    `json:"address"`
		Timeout time.Duration `json:"timeout"`
	}
	type Config struct {
		Server
		PIN     string             `json:"pin"`
		ID      uint64             `json:"id"`
		Debug   *bool              `json:"debug"`
		Unset   *int               `json:"unset"`
		Since   time.Time          `json:"since"`
		Zones   []string           `json:"zones"`
		Servers []Server           `json:"servers"`
		Weights map[string]float64 `json:"weights"`
	}
	const file = `{address: 10.0.0.1, timeout: 1m30s, pin: 1234, id: 18446744073709551615, debug: yes, unset: null,
		since: 2030-01-02T00:00:00Z, zones: [1, b], servers: [{timeout: 5s}], weights: {a: 1.10}}`
	want := Config{Server{netip.MustParseAddr("10.0.0.1"), 90 * time.Second}, "1234", 1<<64 - 1, new(true), nil,
		time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC), []string{"1", "b"}, []Server{{Timeout: 5 * time.Second}}, map[string]float64{"a": 1.1}}
	_, c := cluster(t)
	for i, source := range []any{file, want, file, &want} {
		_, err := c.PutDocument(t.Context(), "/app", source, client.DocumentOptions{Prune: true, ListsAsChildren: i >= 2})
		succeed(t, fmt.Sprintf("PutDocument() of source %d", i), err)
		var got Config
		if _, err := c.Document(t.Context(), "/app", &got, client.Local); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("source %d was read as %+v, %v, want %+v", i, got, err, want)
		}
	}
	_, err := c.PutDocument(t.Context(), "/app", "timeout: 30", client.DocumentOptions{})
	must(t, err)
	if _, err := c.Document(t.Context(), "/app", new(Config), client.Local); err == nil || !strings.Contains(err.Error(), "timeout") {
		t.Errorf("a duration without a unit returned %v, want an error that names the field", err)
	}
}

// Durations that are nested in a map[string]any, directly or within a slice or a struct, are written in a form that
// Document reads back as the same durations.
func TestPutDocumentFormatsDurationsInUntypedValues(t *testing.T) {
	type Pool struct{ Idle time.Duration }
	type Config struct {
		Timeout time.Duration
		Retries []time.Duration
		Pool    Pool
	}
	_, c := cluster(t)
	source := map[string]any{"timeout": time.Second, "retries": []any{time.Minute}, "pool": &Pool{time.Hour}, "unset": nil}
	_, err := c.PutDocument(t.Context(), "/app", source, client.DocumentOptions{})
	succeed(t, "PutDocument() of a map with durations", err)
	var got Config
	want := Config{time.Second, []time.Duration{time.Minute}, Pool{time.Hour}}
	if _, err := c.Document(t.Context(), "/app", &got, client.Local); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Document() = %+v, %v, want %+v", got, err, want)
	}
}

func TestLiveDocumentFailsForAMissingZnode(t *testing.T) {
	_, c := cluster(t)
	if _, err := LiveDocument(testContext(t), c, "/app", func(d any) (any, error) { return d, nil }); !errors.Is(err, client.NoNode) {
		t.Errorf("LiveDocument() = %v, want no_node", err)
	}
}

// A document with empty mappings, a null and the numbers 0x1F and 1_000 is read into a struct. Writing that struct back
// changes no znode. An empty mapping is read into a field of type any as an empty string.
func TestWritingBackAStructWithEmptyMappingsChangesNothing(t *testing.T) {
	var config struct {
		Admins, Unset map[string]int
		TLS           *struct{}
		Text          string
		Other         any
		Mask, Size    int
	}
	_, c := cluster(t)
	const file = "{Admins: {}, Unset: ~, TLS: {}, Text: {}, Other: {}, Mask: 0x1F, Size: 1_000}"
	_, err := c.PutDocument(t.Context(), "/app", file, client.DocumentOptions{Values: client.TypedValues})
	must(t, err)
	_, err = c.Document(t.Context(), "/app", &config, client.Local)
	succeed(t, "Document() of "+file, err)
	written, err := c.PutDocument(t.Context(), "/app", config, client.DocumentOptions{Values: client.TextValues})
	if err != nil || len(written.Changes) > 0 || config.Other != "" {
		t.Errorf("writing back %+v returned %+v, %v, want no changes and an empty string in Other", config, written, err)
	}
}
