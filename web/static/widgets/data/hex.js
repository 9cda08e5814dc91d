// A hex dump with offsets and ASCII.

import { fill, h, patch } from "../dom.js"
import { count, plural } from "../format.js"

// Bytes per page.
const PAGE = 4096

/** Formats a range of bytes with 16 bytes per line.
 * @param {Uint8Array} bytes @param {number} from @param {number} to */
export function hexLines(bytes, from, to) {
  const lines = []
  for (let at = from; at < Math.min(to, bytes.length); at += 16) {
    const row = Array.from(bytes.subarray(at, at + 16))
    const hex = row.map((b, i) => (i === 8 ? " " : "") + b.toString(16).padStart(2, "0")).join(" ")
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hex.padEnd(48)}  ${row.map((b) => (b > 31 && b < 127 ? String.fromCharCode(b) : "·")).join("")}`)
  }
  return lines.join("\n")
}

/** Creates a paginated hex dump, which stays on its page. @returns {Presentation<Uint8Array>} */
export function hexView() {
  let bytes = /** @type {Uint8Array} */ (new Uint8Array())
  const pre = h("pre", { class: "hex", tabindex: 0, role: "region", "aria-label": "Bytes in hexadecimal" })
  const where = h("span", { role: "status" })
  const page = h("input", { type: "number", min: 1, value: "1", "aria-label": "Page", oninput: () => show(bytes) })
  const pager = h("p", { class: "row" })
  const element = h("div")
  /** @param {Uint8Array} latest */
  function show(latest) {
    const pages = Math.ceil(latest.length / PAGE)
    if (latest !== bytes && Number(page.value) > pages) page.value = String(pages)
    bytes = latest
    const at = (Math.min(Math.max(Number(page.value) || 1, 1), pages) - 1) * PAGE
    page.max = String(pages)
    patch(pre, hexLines(bytes, at, at + PAGE))
    patch(where, `Bytes ${count(at)} to ${count(Math.min(at + PAGE, bytes.length) - 1)} of ${plural(bytes.length, "byte")}`)
    fill(pager, "Page", page, ` of ${count(pages)}. `, where)
    fill(element, pages > 1 && pager, pre)
    return element
  }
  return { show }
}
