import test from "node:test"
import assert from "node:assert/strict"
import { readableRoots } from "../static/connection/readable.js"
import { withPolicies } from "./fake-app.js"

test("readableRoots returns paths that cover every readable subtree exactly once", async () => {
  for (const [policies, path, want] of [
    [{}, "/", ["/"]],
    [{ "/": "r", "/a": "r" }, "/", ["/"]],
    [{ "/": "", "/a": "r", "/a/b": "r", "/c/d": "r", "/e": "a" }, "/", ["/a", "/c/d"]],
    [{ "/": "", "/a": "r", "/c/d": "r" }, "/c", ["/c/d"]],
    [{ "/": "", "/a": "r" }, "/a/b", ["/a/b"]],
    [{ "/": "", "/a": "r" }, "/b", []],
    [{ "/teams": "", "/teams/pay": "r" }, "/", ["/", "/teams/pay"]],
  ]) assert.deepEqual(await readableRoots(withPolicies(policies), path), want, JSON.stringify([policies, path]))
})
