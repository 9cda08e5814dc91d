package conformance

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oasdiff/yaml"

	"holt/internal/service"
)

// spec is the part of openapi.yaml that lists the routes and the ops of a transaction. The tests of package httpapi
// check that it agrees with the router.
type spec struct {
	Paths      map[string]map[string]any
	Components struct {
		Schemas struct {
			Op struct {
				Properties struct{ Op struct{ Enum []string } }
			}
		}
	}
}

func readSpec(t *testing.T) (s spec) {
	text, err := os.ReadFile("../../openapi.yaml")
	if err == nil {
		text, err = yaml.YAMLToJSON(text)
	}
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		t.Fatal(err)
	}
	if len(s.Paths) == 0 || len(s.Components.Schemas.Op.Properties.Op.Enum) == 0 {
		t.Fatal("openapi.yaml has no paths or no ops")
	}
	return s
}

var parameter = regexp.MustCompile(`\{\w+\}`)

// Each method and path in openapi.yaml has a request in the conformance table.
func TestEveryRouteHasARow(t *testing.T) {
	s, rows := readSpec(t), httpRows()
	for path, item := range s.Paths {
		// A route for the root znode is the same as the route for all other znodes.
		pattern := strings.TrimSuffix(path, "/{path}")
		pattern = parameter.ReplaceAllString(pattern, "[^/]+")
		if strings.HasSuffix(path, "/{path}") || s.Paths[path+"/{path}"] != nil {
			pattern += "(/.*)?"
		}
		matches := regexp.MustCompile("^" + pattern + "$").MatchString
		for _, method := range []string{"GET", "HEAD", "PUT", "POST", "PATCH", "DELETE"} {
			covers := func(r row) bool {
				_, rowMethod, target, _ := r.request.(httpRequest).parts()
				target, _, _ = strings.Cut(target, "?")
				return rowMethod == method && matches(target)
			}
			if item[strings.ToLower(method)] != nil && !slices.ContainsFunc(rows, covers) {
				t.Errorf("%s %s has no row in httpRows", method, path)
			}
		}
	}
}

// Each transaction op in openapi.yaml has a request in the conformance table.
func TestEveryTransactionOpHasARow(t *testing.T) {
	for _, op := range readSpec(t).Components.Schemas.Op.Properties.Op.Enum {
		covers := func(r row) bool { return strings.Contains(r.request.String(), `"op":"`+op+`"`) }
		if !slices.ContainsFunc(txnOps, covers) {
			t.Errorf("the op %s has no row in txnOps", op)
		}
	}
}

// A ZooKeeper opcode has a request in the conformance table if and only if the server implements it. The test probes a wider
// range than ZooKeeper's own opcodes, which run from -11 to 107.
func TestEveryOpcodeHasARow(t *testing.T) {
	const lowest, highest = -32, 255
	rows := zookeeperRows()
	withWorld(t, options{}, func(w *world) {
		for opcode := int32(lowest); opcode <= highest; opcode++ {
			c := w.connectZooKeeper(0, service.SessionID{})
			zeros := slices.Repeat([]any{0}, 8) // They decode as empty strings and lists.
			implemented := c.exchange(call("probe", opcode, zeros)).code != "unimplemented"
			w.check(c.conn.Close())
			covered := slices.ContainsFunc(rows, func(r row) bool {
				request, isCall := r.request.(*zookeeperRequest)
				return isCall && request.opcode == opcode
			})
			if implemented != covered {
				w.t.Errorf("opcode %d: implemented = %t, but has a row in zookeeperRows = %t; want both or neither", opcode, implemented, covered)
			}
		}
	})
}
