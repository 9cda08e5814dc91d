import assert from "node:assert/strict"
import { test } from "node:test"
import { yamlParser } from "../codemirror/codemirror.js"
import { check } from "../static/widgets/data/viewers.js"
import { MAX_YAML_LENGTH } from "../static/widgets/data/yaml.js"

const yamlErrors = (text) => check("yaml", text, yamlParser).found

const good = `# a comment
%YAML 1.2
---
name: holt
"quoted key": 'it''s'
list:
- one
- two: 2
  three: 3
-   - nested
    - deeper
nested:
  a: {x: 1, y: [2, 3], "z": "}"}
  b: [one,
    two]
  text: |
    any: thing
	tabs too
      'unclosed
  folded: >-
    more

    of it
  last: "over
    two lines"
  plain: goes on
    in the next line
  url: http://host:80/path
  it's: fine
anchor: &a
  k: v
<<: *a
same: &b {k: 1}
tagged: !!str 5
empty:
other: x # a comment 'here
...
---
name: again
`

test("valid YAML has no errors", () => {
  assert.deepEqual(yamlErrors(good.replace("\ttabs", "    tabs")), [])
  assert.deepEqual(yamlErrors("- a: 1\n  b: 2\n- a: 1\n  b: 2\n"), [])
  assert.deepEqual(yamlErrors("a:\r\n  b: 1\r\n"), [])
  assert.deepEqual(yamlErrors("a:\n- b:\n  - c\n- d\ne: 1\n"), [])
  assert.deepEqual(yamlErrors("plain text\nof two lines"), [])
})

test("common YAML mistakes are reported, and a mistake within one line has that line's number", () => {
  for (const line of ["port:8080", "port=8080", "password: @home", "cron: */5 * * * *", "hosts: *.example.test", "name: 'it's'", "note: a: b",
    'dir: "C:\\users"', "share: %temp%", "run: `date`", "host: b", "- item", "a: {b: 1]", "a: [1,, 2]", 'a: "x" y', "a: > text", "a: - b"]) {
    assert.equal(yamlErrors(`server:\n  host: a\n  ${line}\n  tls: true\n`)[0]?.line, 3, line)
  }
  for (const text of ["a:\n\tb: 1", "a:\n    b: 1\n  c: 2", "a: 'x\nb: 1", "a: [1, 2\nb: 3", "a: 1\n  b: 2", "{a: 1", "a: &x 1\n---\nb: *x", "[".repeat(5000)]) {
    assert.notDeepEqual(yamlErrors(text), [], `no error was reported for ${JSON.stringify(text.slice(0, 40))}`)
  }
  assert.deepEqual(yamlErrors("a: 1\nb:2\nc: 3"), [{ line: 2, column: 1, message: "Expected a colon and a space after the key." }])
})

test("unknown YAML tags are valid, and long numeric keys that differ are not duplicates", () => {
  assert.deepEqual(yamlErrors("a: !Ref b\n12345678901234567890: x\n12345678901234567891: y\n"), [])
})

test("a byte-order mark is not an error in YAML, JSON or XML, and formatting JSON keeps it", () => {
  for (const [kind, text] of [["yaml", "a:\n  b: 1\nc: 2\n"], ["yaml", "- a\n- b\n"], ["json", '{"a":1}'], ["xml", '<?xml version="1.0"?><a/>']]) {
    assert.deepEqual(check(kind, "\ufeff" + text, yamlParser).found, [], text)
  }
  assert.equal(check("json", "").format("\ufeff[ ]"), "\ufeff[]")
})

test("YAML is not reported as valid if the parser is not loaded or the text is too large", () => {
  assert.equal(check("yaml", "a: 1").validMessage, "")
  assert.match(check("yaml", "a".repeat(MAX_YAML_LENGTH + 1), yamlParser).validMessage, /too large/)
})

test("the same YAML key in another mapping or document is not a duplicate", () => {
  assert.deepEqual(yamlErrors("a:\n  k: 1\nb:\n  k: 2\nc:\n- k: 1\n- k: 2\n---\na: 1\n"), [])
})
