// Reads the values that events wrote. The shared stream carries no data, which would burden every tab with every
// value in the cluster, so only the values of the rows on display are fetched.

import { bytesOf } from "../connection/api.js"
import { asProblem } from "../connection/problems.js"
import { withType } from "../connection/types.js"
import { MAX_VALUE_BYTES, preview } from "../widgets/data/preview.js"
import { h } from "../widgets/dom.js"
import { size } from "../widgets/format.js"

/** Renders the value that a transaction wrote. Returns null if the read finds no version or another one.
 * @param {App["api"]} api @param {EventLine} line @param {number} [at] the zxid to read at; the default is the present */
async function readVersion(api, { path, zxid }, at) {
  const body = new AbortController()
  try {
    const response = await api.request("GET", api.url("/v1/znodes", path, { format: "json", at }), { signal: body.signal })
    const bytes = Number(response.headers.get("Znode-Data-Length"))
    if (Number(response.headers.get("Znode-Mzxid")) !== zxid) return null
    return bytes > MAX_VALUE_BYTES ? h("small", null, size(bytes)) : preview(await withType(api, await response.json(), at))
  } catch (err) {
    return ignoreRefusal(err)
  } finally {
    body.abort()
  }
}

/** Renders the value that a change in the history wrote. @param {HistoryChange} change */
export function pastValue({ erased, data_length: omitted, ...value }) {
  if (erased) return h("small", null, "erased")
  const stat = { data_length: omitted ?? bytesOf(value).length }
  return preview(/** @type {Znode} */ (/** @type {unknown} */ ({ ...value, stat })))
}

/** Renders the value that an event wrote, and never a later one. It throws if another attempt may succeed. The present
 * is read first, because the history lacks ephemerals and may be turned off.
 * @param {App["api"]} api @param {EventLine} line */
export async function valueOf(api, line) {
  // Zxids repeat after a wipe.
  const value = line.epoch === api.epoch && (await readVersion(api, line) || await readVersion(api, line, line.zxid))
  return value || h("small", null, "no longer available")
}

/** Returns when an event happened, or 0 if the member no longer knows. It throws if another attempt may succeed. The
 * history lacks ephemerals and may be turned off, but then the znode itself may still have that version.
 * @param {App["api"]} api @param {EventLine} line @returns {Promise<number>} */
export async function timeOfChange(api, { path, zxid, epoch }) {
  if (epoch !== api.epoch) return 0
  const history = await api.get("/v1/history", path, { query: { before: zxid + 1, limit: 1 } }).catch(ignoreRefusal)
  if (history?.changes[0]?.zxid === zxid) return history.changes[0].time
  const { stat } = await api.get("/v1/tree", path, { query: { depth: 0 } }).catch(ignoreRefusal) ?? {}
  if (stat?.czxid === zxid) return stat.ctime
  return stat?.mzxid === zxid ? stat.mtime : 0
}

/** Returns null for an error that another attempt would repeat, and throws any other. @param {unknown} err */
function ignoreRefusal(err) {
  const { status } = asProblem(err)
  if (!status || status === 429 || status >= 502) throw err
  return null
}
