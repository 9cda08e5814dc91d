package yamlfile

import "testing"

func TestEveryLineEndingEndsACommentInJSON(t *testing.T) {
	for _, end := range []string{"\n", "\r\n", "\r"} {
		top, err := Parse([]byte("{ // the first"+end+`"a": 1,`+"\n"+`"b": 2}`), true, 10)
		if err != nil || len(top.Content) != 4 {
			t.Errorf("with the line ending %q, Parse() = %+v, %v, want two keys", end, top, err)
		}
	}
}
