package wire

import (
	"fmt"
	"strings"
	"testing"
)

// Decode rejects a duplicate or uppercase field name, even if it is written with an escape, and rejects a null. It
// accepts string values that only look like such names or like null.
func TestDecodeChecksFieldNamesButNotStringsThatResembleThem(t *testing.T) {
	type fields struct {
		A any `json:"a"`
		B any `json:"b"`
		C any `json:"c"`
		D any `json:"d"`
		E any `json:"e"`
		F any `json:"f"`
	}
	for text, want := range map[string]string{
		`{"a":"null","b":"B","c":["C","C",{"a":true}],"d":{},"e":[{},"E"],"f":-1E5}`: "<nil>",
		`{"a":"\\","b":"\",\"b\":null"}`:                                             "<nil>",
		`{"a":{"a":1},"a":2}`:                                                        `field "a" appears twice`,
		`{"a":[],"\u0061":2}`:                                                        `field "a" appears twice`,
		`{"a":{},"\u0041":1}`:                                                        `unknown field "A"`,
		`{"a":[1,null]}`:                                                             "null means nothing",
	} {
		if err := Decode(text, new(fields)); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: Decode() = %v, want %s", text, err, want)
		}
	}
}
