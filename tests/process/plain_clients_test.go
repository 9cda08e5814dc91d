package process

import (
	"os/exec"
	"testing"

	"holt/tests/needs"
	"holt/tests/tier"
)

// Debian's packages are installed for this interpreter, which need not be the first on the PATH.
const systemPython = "/usr/bin/python3"

// The requests library reads UTF-8 text from a znode, a document and an export, and writes the znode back unchanged.
// Binary data arrives intact and without a charset.
func TestPythonRequestsDecodesNonASCIIValuesCorrectly(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	if exec.Command(systemPython, "-c", "import requests").Run() != nil {
		needs.Missing(t, "python3-requests")
	}
	const program = `
import sys, requests
http = requests.Session()
http.trust_env = False
znode, document = sys.argv[1] + "/v1/znodes/city", sys.argv[1] + "/v1/documents/shop?format=yaml"
for text in ["Z\u00fcrich", "\u20ac5", "25 \u00b0C", "\u2713", "\u041c\u043e\u0441\u043a\u0432\u0430", "\u5317\u4eac"]:
    http.put(znode, data=text.encode()).raise_for_status()
    read = http.get(znode)
    http.put(znode, data=read.text.encode(), headers={"If-Match": read.headers["ETag"]}).raise_for_status()
    assert http.get(znode).content == text.encode(), ascii(read.text)
    http.put(document.split("?")[0], data=("a: " + text).encode()).raise_for_status()
    assert text in http.get(document).text, ascii(http.get(document).text)
    export = http.get(sys.argv[1] + "/v1/tree/city?include=data")
    assert text in export.text, ascii(export.text)
http.put(znode, data=b"\xff\xfe\x00").raise_for_status()
read = http.get(znode)
assert (read.content, read.encoding) == (b"\xff\xfe\x00", None), read.headers
`
	m := bin.NewMember(t, "a").Start().Ready()
	if out, err := exec.Command(systemPython, "-c", program, m.URL).CombinedOutput(); err != nil {
		t.Errorf("the program failed with %v:\n%s", err, out)
	}
}

// Resuming a download could join two versions of a document, so wget -c and curl -C fail and leave the partial file
// unchanged. A new download succeeds, and a range request for a znode returns its whole value.
func TestWgetAndCurlCannotResumeAPartialDownload(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	needs.Program(t, "wget")
	s := newRecipeShell(t)
	m := bin.NewMember(t, "a").Start().Ready()
	s.run(m.URL, `holt set --parents /shop/a new && holt set /shop/b new && printf '{"a":"old",' >partial`)
	for _, resume := range []string{"wget -q -c -O file", "curl -fs -C - -o file"} {
		s.run(m.URL, `cp partial file; ! `+resume+` "$H/documents/shop" && cmp partial file`)
		s.run(m.URL, `rm file; `+resume+` "$H/documents/shop" && [ "$(cat file)" = '{"a":"new","b":"new"}' ]`)
	}
	s.run(m.URL, `[ "$(curl -fs -r 0-1 "$H/znodes/shop/a")" = new ] && [ "$(curl -fs -r -1 "$H/znodes/shop/a")" = new ]`)
}
