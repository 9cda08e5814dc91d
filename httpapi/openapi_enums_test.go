package httpapi

import (
	"reflect"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// Every enum in the schemas of openapi.yaml is a named schema with x-extensible-enum, except for a fixed list of enums
// that never gain a value in a response. Generated clients reject an unknown value of an inline enum.
func TestEnumsOfResponsesAreExtensible(t *testing.T) {
	// These appear only in requests, select one of several schemas, or cannot gain a value that old clients could use.
	closed := map[string]bool{"CreateMode": true, "Op.op": true, "Op.type": true, "TxnResult.op": true, "ExistsWatchSet.mode": true, "Encoding": true}
	var walk func(name string, inline bool, ref *openapi3.SchemaRef)
	walk = func(name string, inline bool, ref *openapi3.SchemaRef) {
		if ref == nil || ref.Ref != "" {
			return
		}
		schema := ref.Value
		marked := reflect.DeepEqual(schema.Extensions["x-extensible-enum"], schema.Enum)
		if len(schema.Enum) > 1 && !closed[name] && (inline || !marked) {
			t.Errorf("%s must be a named schema whose x-extensible-enum repeats its enum", name)
		}
		for field, property := range schema.Properties {
			walk(name+"."+field, true, property)
		}
		for _, parts := range []openapi3.SchemaRefs{schema.OneOf, schema.AnyOf, schema.AllOf, {schema.Items}} {
			for _, part := range parts {
				walk(name, true, part)
			}
		}
	}
	for name, ref := range loadSpec(t).Components.Schemas {
		walk(name, false, ref)
	}
}
