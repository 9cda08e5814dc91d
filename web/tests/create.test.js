import test from "node:test"
import assert from "node:assert/strict"
import { fullPath } from "../static/tree/actions/create.js"

test("fullPath joins a name to its parent, unless the name is an absolute path", () => {
  for (const [dir, name, want] of [
    ["/", "a", "/a"], ["/a", "b", "/a/b"], ["/a/", "b/c", "/a/b/c"], ["/a", "/b", "/b"], ["", "a", "/a"], ["/a", "", "/a/"],
  ]) assert.equal(fullPath(dir, name), want, `fullPath("${dir}", "${name}")`)
})
