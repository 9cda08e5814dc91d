package wire

import (
	"fmt"
	"strings"
	"testing"
)

func TestDecodeChecksFieldNamesButNotStringsThatResembleThem(t *testing.T) {
	for text, want := range map[string]string{
		`{"a":"null","b":"B","c":["C","C",{"a":true}],"d":{},"e":[{},"E"],"f":-1E5}`: "<nil>",
		`{"a":"\\","b":"\",\"b\":null"}`:                                             "<nil>",
		`{"a":{"a":1},"a":2}`:                                                        `field "a" appears twice`,
		`{"a":[],"\u0061":2}`:                                                        `field "a" appears twice`,
		`[{"a":{}},{"\u0041":1}]`:                                                    `unknown field "A"`,
		`{"a":[1,null]}`:                                                             "null means nothing",
	} {
		if err := Decode(text, new(any)); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: Decode() = %v, want %s", text, err, want)
		}
	}
}
