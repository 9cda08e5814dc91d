// Exports subtrees to files, and imports files after showing a preview.

import { button, check, curlBox, done, input, mayWrite, must, pathList, shown, wait } from "./act.js"
import { curl, quote } from "./curl.js"
import { field, fill, h } from "./dom.js"
import { openDialog } from "./dialog.js"
import { base, isBelow, join, mistake } from "./path.js"
import { Problem, problemBox, sentence } from "./problems.js"
import { amount, BYTES_LIMIT, common, compare, mover, ndjson, parseLines, readTree, refusal, topmost, ZNODES_LIMIT } from "./subtree.js"
import { count, many, size } from "./time.js"

// Rows per page of the preview.
const PAGE = 200
const PROGRESS_MS = 1500
// How long a blob URL stays valid for the browser to save it.
const SAVE_MS = 60000
// The timeout for importing one subtree.
const LOAD_MS = 600000
/** @type {Record<Fate, string>} */
const KINDS = { new: "new", changed: "changed", conflict: "conflicting, kept", skipped: "skipped", same: "the same" }

/** Returns the URL that downloads a subtree of any size, with its ACLs. @param {App} app @param {string} path */
export const exportLink = (app, path) => app.api.url("/v1/tree", path, { include: "data" })

/** @param {string} href @param {string} name */
const save = (href, name) => h("a", { href, download: name + ".ndjson" }).click()

/** Exports the subtrees at the paths into one file. @type {OnPaths} */
export function exportSelection(app, paths) {
  const tops = topmost(paths).sort()
  if (tops.length === 1) return save(exportLink(app, tops[0]), base(tops[0]).replace("/", "root"))
  const stop = new AbortController(), status = wait("Includes everything below them. Each branch is read separately.")
  async function run() {
    let all = new Blob(), znodes = 0
    for (const path of tops) {
      fill(status, `${many(znodes, "znode")}, ${size(all.size)}, now `, shown(path))
      const { lines } = await readTree(app, path, { bytes: BYTES_LIMIT - all.size, signal: stop.signal })
      all = new Blob([all, ndjson(lines)], { type: "application/x-ndjson" })
      znodes += lines.length
    }
    const url = URL.createObjectURL(all)
    save(url, "marked")
    setTimeout(() => URL.revokeObjectURL(url), SAVE_MS)
    done(app, `${many(znodes, "znode")} exported.`)
  }
  openDialog({
    title: `Export ${many(tops.length, "znode")}`, buttons: [{ label: "Export", kind: "main", run }], closed: () => stop.abort(),
    body: [pathList(tops), status],
  })
}

/** Reads and parses an export file. @param {File} file */
async function readFile(file) {
  const much = "Too large for the browser. Use holt import."
  if (file.size > BYTES_LIMIT) throw refusal(much)
  const { trees, mistakes } = parseLines(new TextDecoder("utf-8", { fatal: true }).decode(await file.arrayBuffer()))
  const n = trees.flat().length
  if (!mistakes.length && (!n || n > ZNODES_LIMIT)) throw refusal(n ? much : "The file is empty.")
  return { trees, mistakes }
}

/** Previews an import. state identifies the versions of the existing znodes, so that the caller can detect changes.
 * @param {App} app @param {TreeLine[][]} trees @param {PathToPath} move @param {boolean} replace
 * @param {AbortSignal} signal */
async function foretell(app, trees, move, replace, signal) {
  const all = [], state = []
  for (const t of trees) {
    const there = await readTree(app, move(t[0].path), { signal }).catch((err) => {
      if (err instanceof Problem && err.code === "no_node") return { lines: [] }
      throw err
    })
    all.push(compare(t, move, there.lines, replace))
    const paths = new Set(t.map((l) => move(l.path)))
    state.push(there.lines.filter((l) => paths.has(l.path)).map((l) => [l.path, l.stat?.czxid, l.stat?.version]))
  }
  return { rows: list(all.flat()), state: JSON.stringify([replace, state]) }
}

/** Imports each subtree at its path and returns a summary.
 * @param {App} app @param {{tree: TreeLine[], path: string, url: string}[]} plan
 * @param {(text: string) => void} tell @param {AbortSignal} signal */
async function load(app, plan, tell, signal) {
  const sum = /** @type {Loaded} */ ({ made: 0, changed: 0, same: 0, kept: 0, skipped: 0 })
  const add = (/** @type {any} */ told) => { for (const k in sum) sum[k] += told?.[k] || 0 }
  const words = () => Object.entries(sum).map(([what, n]) => `${count(n)} ${what}`).join(", ") + ". "
  let at = "/"
  const timer = setInterval(() => amount(app, at).then((n) => tell(`Loading. At ${at} ${many(n.znodes, "znode")} so far…`), () => {}), PROGRESS_MS)
  try {
    tell("Loading…")
    for (const { tree, path, url } of plan) {
      at = path
      add(await (await app.api.write("PUT", url, { body: ndjson(tree), timeout: LOAD_MS, signal })).json())
    }
    return words()
  } catch (err) {
    add(err instanceof Problem && err.told.loaded)
    throw refusal(`${sentence(err)} Imported so far: ${words()}Import again to continue.`)
  } finally {
    clearInterval(timer)
  }
}

/** Opens the dialog for importing a file at or below a znode. @type {OnPath} */
export function importDialog(app, path) {
  if (!mayWrite(app)) return
  const box = curlBox(), view = h("div", null), stop = new AbortController()
  const file = h("input", { type: "file", onchange: choose }), to = input(path), replace = check("Replace data that differs")
  let trees = /** @type {TreeLine[][]} */ ([]), from = "/", turn = 0, loading = false
  // The state that the visible preview is based on, or "" if there is no preview.
  let seen = ""
  let result = /** @type {any[] | null} */ (null)
  const move = (/** @type {string} */ p) => mover(from, to.value)(p)
  const url = (/** @type {TreeLine[]} */ t) => app.api.url("/v1/tree", move(t[0].path), { parents: true, replace: replace.box.checked })

  async function choose() {
    const f = file.files?.[0]
    if (!f) return
    const mine = ++turn
    trees = []
    fill(view, wait())
    try {
      const read = await readFile(f)
      if (mine !== turn) return // another file was chosen
      if (read.mistakes.length) {
        return fill(view, h("div", { class: "problem" }, "The file has errors:", h("ul", { class: "paths" }, read.mistakes.map((m) => h("li", null, `Line ${m.line}: `, shown(m.text))))))
      }
      trees = read.trees
    } catch (err) {
      if (mine !== turn) return
      return fill(view, problemBox(err instanceof Problem ? err : refusal(`The file cannot be read: ${err instanceof Error ? err.message : ""}`)))
    }
    from = common(trees.map((t) => t[0].path))
    to.value = from === "/" ? path : isBelow(path, from) || isBelow(from, path) ? from : join(path, base(from))
    await preview()
  }
  async function preview() {
    if (!trees.length) return
    const mine = ++turn
    seen = ""
    box.say(...trees.flatMap((t) => [...(trees[1] ? [`# of the file only the lines of ${quote(t[0].path)}:`] : []),
      curl("PUT", url(t), { headers: { "Content-Type": "application/x-ndjson" }, file: file.files?.[0].name })]))
    fill(view, wait())
    const { rows, state } = mistake(to.value) ? { rows: mistake(to.value), state: "" } : await look()
    if (mine === turn) fill(view, rows), seen = state
  }
  const look = () => foretell(app, trees, move, replace.box.checked, stop.signal).catch((err) => ({ rows: problemBox(err, preview), state: "" }))
  async function run() {
    must(file, !trees.length && "Choose a valid export file first.")
    must(to, mistake(to.value))
    const looked = seen
    // Later changes in the dialog do not affect this import.
    const plan = trees.map((tree) => ({ tree, path: move(tree[0].path), url: url(tree) }))
    if (replace.box.checked && (!looked || (await look()).state !== looked)) {
      await preview()
      throw refusal(looked ? "The tree changed since the preview. Check the new preview first."
        : "No preview is available, so nothing was replaced. Use holt import to replace without one.")
    }
    loading = true
    try {
      result = [h("p", null, await load(app, plan, (t) => { if (loading) d.trouble(t) }, stop.signal))]
      result.push(h("p", null, "The file and the tree now:"), (await look()).rows)
    } catch (err) {
      await preview()
      throw err
    } finally {
      loading = false
    }
  }
  const d = openDialog({
    title: "Import", wide: true, buttons: [{ label: "Import", kind: "main", run }],
    guard: () => (loading ? "The import is running. Znodes already imported will stay." : ""),
    closed: () => {
      stop.abort()
      if (result) openDialog({ title: "Imported", wide: true, buttons: [], body: result })
    },
    body: [field("File", file, "Choose an export file, or drop it here."),
      h("div", { onchange: preview }, field("To", to, "Path for the file's top znode. If it has several, their parent."), replace.element), view, box.element],
  })
}

/** Shows the preview, grouped by outcome and paginated. @param {Foretold[]} rows */
function list(rows) {
  const body = h("div", null), of = (/** @type {string} */ k) => rows.filter((r) => r.kind === k)
  const kinds = /** @type {Fate[]} */ (Object.keys(KINDS)), buttons = kinds.map((k) => button(`${count(of(k).length)} ${KINDS[k]}`, () => draw(k, 0)))
  /** @param {Fate} kind @param {number} at */
  function draw(kind, at) {
    const some = of(kind)
    buttons.forEach((b, i) => b.setAttribute("aria-pressed", String(kinds[i] === kind)))
    const turn = (/** @type {string} */ label, /** @type {number} */ to) => some[to] && button(label, () => draw(kind, to))
    fill(body, h("ul", { class: "paths", tabindex: 0, "aria-label": KINDS[kind] }, some.slice(at, at + PAGE).map((r) => h("li", null, shown(r.path), " ", h("small", null, r.why)))),
      some.length > PAGE && h("div", { class: "row" }, turn("Earlier", at - PAGE), `from ${count(at + 1)} of ${count(some.length)}`, turn("Later", at + PAGE)))
  }
  draw(kinds.find((k) => of(k).length) || "new", 0)
  return h("div", null, h("div", { class: "row" }, buttons), body)
}
