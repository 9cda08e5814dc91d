// Saves files from the server or from memory.

import { h } from "./dom.js"

const DOWNLOAD_TIMEOUT = 300000 // ms
const BLOB_LIFETIME = 300000 // ms for which a blob URL stays valid, so that the browser can save it

/** @param {Blob} blob @param {string} name */
export function saveBlob(blob, name) {
  const href = URL.createObjectURL(blob)
  h("a", { href, download: name }).click()
  setTimeout(() => URL.revokeObjectURL(href), BLOB_LIFETIME)
}

/** Saves the response to a GET request. If possible, the browser downloads it directly, which works for any size. It
 * goes through memory if the request needs the user's login, or goes to another member after a failover.
 * @param {App} app @param {string} url @param {string} name */
export async function download(app, url, name) {
  if (!app.api.login && !app.api.previousServers.length) return h("a", { href: url, download: name }).click()
  const response = await app.api.request("GET", url, { timeout: DOWNLOAD_TIMEOUT })
  saveBlob(new Blob([await response.bytes()], { type: "application/octet-stream" }), name)
}
