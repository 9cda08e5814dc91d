// What is offered where a znode does not exist, or no longer.

import { nearest } from "./act.js"
import { createDialog } from "./create.js"
import { openDialog } from "./dialog.js"
import { fill, h } from "./dom.js"
import { toZnode } from "./listing.js"
import { base, isBelow, parent, visible } from "./path.js"
import { asProblem } from "./problems.js"

/** instead links to what exists of a path, once that is known. @param {App} app @param {string} path */
export function instead(app, path) {
  const e = h("p")
  nearest(app, path).then((near) => near && fill(e, isBelow(path, near) ? "Nearest parent: " : "Decoded, it exists: ", toZnode(near)))
  return e
}

/** createAgain makes a znode as it was last seen, or asks what to make. @param {App} app @param {string} path @param {Reading | null} seen @param {() => void} made */
export async function createAgain(app, path, seen, made) {
  if (!seen?.bytes || seen.znode.stat.ephemeral_owner) return createDialog(app, parent(path), { name: base(path), mode: seen?.znode.mode, parents: true })
  const { bytes, znode: { mode, ttl_ms } } = seen
  await withParents(path, async (parents) => {
    const url = app.api.url("/v1/znodes", path, { mode: mode.replace("_sequential", ""), ttl: ttl_ms ? `${ttl_ms}ms` : "", parents })
    await app.api.write("PUT", url, { body: bytes, headers: { "If-None-Match": "*" } })
    made()
  }).catch(app.shell.problem)
}

/** withParents creates a znode; if its parent is missing, it offers to create that too. @param {string} path @param {(parents: boolean) => Promise<void>} create */
export async function withParents(path, create) {
  try {
    await create(false)
  } catch (err) {
    if (asProblem(err).code !== "no_node") throw err
    openDialog({ title: "The parent is missing", body: [h("p", null, `${visible(parent(path))} does not exist. Missing parents are created empty.`)],
      buttons: [{ label: "Create with parents", kind: "main", run: () => create(true) }] })
  }
}
