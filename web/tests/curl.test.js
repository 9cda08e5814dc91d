import test from "node:test"
import assert from "node:assert/strict"
import { execFile, execFileSync, spawnSync } from "node:child_process"
import { once } from "node:events"
import { createServer } from "node:http"
import { promisify } from "node:util"
import { curl, curlInSession, quote } from "../static/connection/curl.js"
import { Api } from "../static/connection/api.js"
import { curlBox } from "../static/widgets/helpers.js"
import { page } from "./fake-app.js"

const hostile = [
  "plain", "", "a b", "it's", `"'\\'"`, "$(touch attacked)", "`id`", "${HOME}", "!!", "a;b&c|d>e<f", "{a,b}", "[1-3]", "*?", "~", "~root", "-rf", "--help", "@file", "#no",
  "line\nbreak", "tab\tcr\r", "\x1b[31m", "\\x41", "\\", "trailing\\", "\u202egnp.exe", "a\u00adb", "\u2060x", "\u{e0041}", "\u061c'", "é 😀 שלום", "=cmd", "%20", "a=b", "\ufeffbom'\\", "\u2028;id",
]

/** Returns the arguments that a shell passes to curl for a command line. */
const words = (line, shell = "bash") => execFileSync(shell, ["-c", `curl() { printf '%s\\0' "$@"; }; ${line}`]).toString().split("\0").slice(0, -1)

test("quoted text reaches curl unchanged, and is printed without invisible characters", () => {
  assert.deepEqual(words("curl " + hostile.map(quote).join(" ")), hostile)
  for (const s of hostile) assert.match(quote(s), /^[^\p{Cc}\p{Cf}]*$/u)
})

test("quoted text and flags stay text in a POSIX shell", () => {
  globalThis.location = /** @type {any} */ (new URL("http://127.0.0.1:7070/ui/"))
  const texts = [...hostile, "-\t'$(echo run)'%s", "last line\n\n", "\n"]
  for (const shell of ["sh", "bash"]) {
    assert.deepEqual(words(curl("GET", "/v1/whoami", { flags: texts }), shell).slice(0, -1), texts,
      `the arguments that ${shell} passes to curl`)
  }
})

test("a curl command keeps the method, URL, headers and body for any znode name", () => {
  globalThis.location = /** @type {any} */ (new URL("http://127.0.0.1:7070/ui/#/tree"))
  for (const name of hostile.filter(Boolean)) {
    const url = new Api().url("/v1/znodes", "/" + name, { prefix: name })
    const [first, ...rest] = words(curl("PUT", url, { headers: { "If-Match": '"1.2"' }, data: name }))
    assert.equal(first, "-X", `the first argument for the name ${JSON.stringify(name)}`)
    assert.equal(rest[0], "PUT", `the method for the name ${JSON.stringify(name)}`)
    assert.doesNotMatch(rest[1], /[{}[\]]/) // curl would expand these characters into several URLs.
    const sent = new URL(rest[1])
    assert.equal(decodeURIComponent(sent.pathname), "/v1/znodes/" + name)
    assert.equal(sent.searchParams.get("prefix"), name)
    assert.deepEqual(rest.slice(2), ["-H", 'If-Match: "1.2"', "--data-raw", name])
    assert.deepEqual(JSON.parse(words(curl("POST", "/v1/txn", { json: { ops: [name] } })).at(-1)), { ops: [name] })
  }
})

for (const [shell, flags, setup] of [
  ["zsh", ["-f", "-i"], "setopt extendedglob nomatch banghist magicequalsubst rcquotes braceccl nointeractivecomments"],
  ["bash", ["--norc", "--noediting", "-i"], "set -H"],
]) {
  test(`quoted text survives being pasted into an interactive ${shell}`, (t) => {
    const texts = [...hostile, "=ls", "a==ls", "^a", "a#", "a''b", "'", "{ab}", "<1-2>", '"\t', "!ls", '"!ls', ")\t", "!ls"]
    const input = `${setup}\nprintf '%s\\0' ${texts.map(quote).join(" ")}\n`
    // A detached shell has no terminal, and therefore reads its input.
    const env = { PATH: process.env.PATH, LC_ALL: "C.UTF-8", HISTFILE: "" }
    const { error, stdout, stderr } = spawnSync(shell, flags, { input, env, detached: true, encoding: "utf8" })
    if (error?.code === "ENOENT" && process.env.CI !== "true") return t.skip(`${shell} is not installed`)
    assert.deepEqual(stdout.split("\0").slice(0, -1), texts, stderr)
  })
}

test("JSON is sent without --json, which needs curl 7.82", () => {
  globalThis.location = new URL("http://x/ui/")
  assert.deepEqual(words(curl("POST", "/v1/txn", { json: {} })), ["http://x/v1/txn", "-H", "Content-Type: application/json", "--data-raw", "{}"])
})

test("curl does not run if the file with the body is missing", () => {
  globalThis.location = new URL("http://x/ui/")
  const { status, stdout } = spawnSync("sh", ["-c", `curl() { echo sent; }; ${curl("PUT", "/v1/znodes/a", { file: "no such file" })}`])
  assert.notEqual(status, 0, "the command exited with status 0 although its file is missing")
  assert.equal(String(stdout), "")
})

test("the note that a curl command is too long appears outside the command blocks", (t) => {
  page(t, () => {})
  const { element } = curlBox("curl short", "curl " + "long".repeat(2000))
  assert.deepEqual(element.all().filter((e) => e.tag === "pre").map((e) => e.textContent), ["curl short"])
  assert.match(element.textContent, /too long to show/)
})

test("curlInSession prints curl's error and skips its command if the session cannot be opened", async (t) => {
  const server = createServer((_, response) => response.writeHead(401).end("{}")).listen(0, "127.0.0.1")
  t.after(() => server.close())
  await once(server, "listening")
  globalThis.location = new URL(`http://127.0.0.1:${server.address().port}/ui/`)
  const env = { PATH: process.env.PATH }
  const run = promisify(execFile)("sh", ["-c", curlInSession(new Api(), "echo sent")], { env })
  await assert.rejects(run, { stdout: "", stderr: /error: 401/ })
})
