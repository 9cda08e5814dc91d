// Shows the data of a znode on one line.

import { visibleName } from "../../connection/path.js"
import { h } from "../dom.js"
import { size } from "../format.js"

export const MAX_VALUE_BYTES = 16 << 10 // of a larger value, only the size is shown
const PREVIEW_LENGTH = 200 // characters

/** Reports whether a text is a boolean or a number. @param {string} text */
export const isLiteral = (text) => /^(true|false|-?\d+(\.\d+)?)$/.test(text)

/** Returns the beginning of the data as one line, or "" if the data is empty, binary, large or not loaded. @param {Znode} z */
export function previewText({ data = "", encoding, stat }) {
  if (encoding !== "utf8" || stat.data_length > MAX_VALUE_BYTES || data.includes("\0")) return ""
  const text = data.replace(/\r?\n$/, "")
  const line = text.includes("\n") ? text.replace(/\s+/g, " ").trim() : text
  return visibleName(line.length > PREVIEW_LENGTH ? line.slice(0, PREVIEW_LENGTH).replace(/\p{Cs}$/u, "") + "…" : line)
}

/** Renders the beginning of the data, or else its size. @param {Znode} z */
export function preview(z) {
  const text = previewText(z)
  if (!text) return h("small", null, z.stat.data_length ? size(z.stat.data_length) : "empty")
  return h("bdi", { class: isLiteral(text) ? "mono num" : "mono" }, text)
}
