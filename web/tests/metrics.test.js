import { test } from "node:test"
import assert from "node:assert/strict"
import { metrics, parse, sum } from "../static/cluster/metrics.js"

test("parse reads samples with labels, exponents, infinities and NaN", () => {
  const cases = [
    ["holt_zxid 42", { name: "holt_zxid", labels: {}, value: 42 }],
    ["holt_disk_free_bytes 5.671424e+10", { name: "holt_disk_free_bytes", labels: {}, value: 5.671424e10 }],
    ['a{b="c",d="e"} 1', { name: "a", labels: { b: "c", d: "e" }, value: 1 }],
    ['a{b="c",} 1 1795334410946', { name: "a", labels: { b: "c" }, value: 1 }],
    ['  a { b = "c" , d="" }\t1', { name: "a", labels: { b: "c", d: "" }, value: 1 }],
    [String.raw`a{b="q\"u\\o\nte"} 1`, { name: "a", labels: { b: 'q"u\\o\nte' }, value: 1 }],
    ['a{b="} 7"} 1', { name: "a", labels: { b: "} 7" }, value: 1 }],
    ['a{b="x,y=\\"z\\""} 1', { name: "a", labels: { b: 'x,y="z"' }, value: 1 }],
    ["a +Inf", { name: "a", labels: {}, value: Infinity }],
    ["a -Inf", { name: "a", labels: {}, value: -Infinity }],
    ["a NaN", { name: "a", labels: {}, value: NaN }],
    ["a -0.5e-3", { name: "a", labels: {}, value: -0.0005 }],
  ]
  for (const [text, sample] of cases) assert.deepEqual(parse(text), [sample], text)
})

test("parse skips comments and invalid lines", () => {
  const text = ["# HELP a says 1", "# TYPE a counter", "", "a", "a one", "{b=\"c\"} 1", "b 2"].join("\n")
  assert.deepEqual(parse(text), [{ name: "b", labels: {}, value: 2 }])
})

test("parse returns at most 20,000 samples", () => assert.equal(parse("a 1\n".repeat(30000)).length, 20000))

test("sum adds up the samples with exactly the given name", () => {
  const s = parse('r{route="/a"} 2\nr{route="/b"} 3\nrr 100')
  assert.equal(sum(s, "r"), 5)
  assert.equal(sum(s, "none"), 0)
})

test("a /metrics response without samples counts as an unreachable server, and not as zeros", async () => {
  const app = (text) => ({ api: { url: (path) => path, request: async () => ({ text: async () => text }) } })
  await assert.rejects(metrics(app("<!doctype html><title>Sign in</title>")), { code: "unreachable" })
  assert.equal((await metrics(app("holt_zxid 7\n")))[0].value, 7)
})
