import assert from "node:assert/strict"
import { test } from "node:test"
import { xmlFormat, xmlTokens } from "../static/widgets/data/xml.js"

/** @param {string} text */
const problems = (text) => xmlTokens(text).problems

test("well-formed XML has no errors", () => {
  for (const text of ["<a/>", "<?xml version='1.0'?>\n<a b='1' c=\"2>3\">x<!-- y - --><![CDATA[<z>&]]></a>\n", "<!DOCTYPE a [<!ENTITY e 'x'>]><a>&e;&amp;&#65;&#x41;</a>",
    "<ns:é.1-2 xmlns:ns='u'></ns:é.1-2 >", "\ufeff<a>\n</a>", "<a><?pi x?></a><!-- after b='1' b='1' -->", "<a b=' c=\"1\" c=\"1\"'/>"]) assert.deepEqual(problems(text), [], text)
})

test("XML errors report their line and column", () => {
  for (const [text, line, column, wantMessage] of /** @type {[string, number, number, RegExp][]} */ ([
    ["<a>\n<b></a>", 2, 4, /<\/a> does not match <b> on line 2/], ["<a>", 1, 1, /not closed/], ["</a>", 1, 1, /has no matching start tag/], ["<a/><b/>", 1, 5, /one root/],
    ["<a b=1/>", 1, 1, /Invalid/], ["<a b='1' b='2'/>", 1, 1, /twice/], ["<a b='<'/>", 1, 1, /&lt;/], ["<a>&x;</a>", 1, 4, /&x;/], ["<a>x & y</a>", 1, 6, /&amp;/],
    ["<a>1 < 2</a>", 1, 6, /Invalid/], ["<a><!-- -- --></a>", 1, 4, /--/], ["<a><!-- </a>", 1, 4, /unclosed/], ["x<a/>", 1, 1, /inside/], ["<a/>x", 1, 5, /inside/],
    ["", 1, 1, /root element is missing/], ["<a b='1'c='2'/>", 1, 1, /attributes/], ["\n\n<?xml version='1.0'?><a/>", 3, 1, /come first/], ["<a><![CDATA[x</a>", 1, 4, /unclosed/]])) {
    const [p] = problems(text)
    assert.ok(p, `no error was reported for ${text}`)
    assert.deepEqual([p.line, p.column], [line, column], text + JSON.stringify(p))
    assert.match(p.message, wantMessage, `the error for ${JSON.stringify(text)} is "${p.message}", want ${wantMessage}`)
  }
})

test("xmlFormat indents elements, keeps text and xml:space='preserve' content, and is idempotent", () => {
  assert.equal(xmlFormat("<?xml version='1.0'?><a><b x='1'><c/></b> <d>one <e>two</e> three</d><f></f><!-- g --></a>"),
    "<?xml version='1.0'?>\n<a>\n  <b x='1'>\n    <c/>\n  </b>\n  <d>one <e>two</e> three</d>\n  <f></f>\n  <!-- g -->\n</a>\n")
  assert.equal(xmlFormat("<a xml:space='preserve'> <b/> </a>"), "<a xml:space='preserve'> <b/> </a>\n")
  const once = xmlFormat("<a>\n\n<b>\n<c>t</c></b></a>")
  assert.equal(xmlFormat(once), once)
})

test("XML with 70,000 elements is checked and formatted", () => {
  const text = "<r>" + "<i a='1'>x</i>".repeat(70000) + "</r>"
  assert.equal(problems(text).length, 0)
  assert.ok(xmlFormat(text).length > text.length, "formatting added no indentation")
})
