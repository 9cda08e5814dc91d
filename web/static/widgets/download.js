// Saves files from the server or from memory.

import { h } from "./dom.js"
import { Problem } from "../connection/problems.js"

const DOWNLOAD_TIMEOUT = 86400000 // ms for a whole download
const STALL_TIMEOUT = 300000 // ms without any data
const BLOB_LIFETIME = 300000 // ms for which a blob URL stays valid, so that the browser can save it

/** @param {Blob} blob @param {string} name */
export function saveBlob(blob, name) {
  const href = URL.createObjectURL(blob)
  h("a", { href, download: name }).click()
  setTimeout(() => URL.revokeObjectURL(href), BLOB_LIFETIME)
}

/** Saves the response to a GET request. If possible, the browser downloads it directly, which works for any size. It
 * goes through a blob if the request needs the user's login, or goes to another member after a failover.
 * @param {App} app @param {string} url @param {string} name */
export async function download(app, url, name) {
  const needsLogin = app.api.login || app.live.state.name === "signed_out" // a link would raise the browser's password prompt
  if (!needsLogin && !app.api.previousServers.length) {
    const href = new URL(url)
    // A link cannot send the header with which the page's other reads accept stale data.
    if (!app.live.state.leader) href.searchParams.set("consistency", "local")
    return h("a", { href: String(href), download: name }).click()
  }
  const stalled = new AbortController()
  const startTimer = () => setTimeout(() => stalled.abort(), STALL_TIMEOUT)
  let timer = startTimer()
  const progress = new TransformStream({ transform(chunk, output) {
    clearTimeout(timer)
    timer = startTimer()
    output.enqueue(chunk)
  } })
  try {
    const { body } = await app.api.request("GET", url, { timeout: DOWNLOAD_TIMEOUT, signal: stalled.signal })
    // Unlike an array, a blob is not limited by the page's memory: the browser may keep it on disk.
    saveBlob(await new Response(body?.pipeThrough(progress), { headers: { "Content-Type": "application/octet-stream" } }).blob(), name)
  } catch (err) {
    if (err instanceof Problem && !stalled.signal.aborted) throw err
    throw new Problem({ code: "unreachable", detail: "The download was cut off, or is too large for the browser. Nothing was saved." })
  } finally {
    clearTimeout(timer)
  }
}
