// Shows the data of a znode on one line.

import { visibleName } from "../../connection/path.js"
import { isAmbiguous, typeOf } from "../../connection/types.js"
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

/** Describes a znode without data. @param {Znode} z */
function emptyText(z) {
  const type = typeOf(z)
  if (type === "null") return "null"
  if (type === "mapping") return "{}"
  const isMarker = !!z.stat.ephemeral_owner || z.stat.cversion > 0 // such as a registration, or an empty queue
  return isMarker ? "empty" : "empty string"
}

/** Renders the beginning of the data, or else its size. A string that looks like another type has quotes. @param {Znode} z */
export function preview(z) {
  const text = previewText(z)
  if (!text && z.stat.data_length) return h("small", null, size(z.stat.data_length))
  const type = typeOf(z)
  if (type !== "string") return h("bdi", { class: "mono num", title: type }, text || emptyText(z))
  if (!text) return h("small", null, emptyText(z))
  const { data = "" } = z
  const isQuoted = isAmbiguous(data) || isLiteral(data) || data === "null" || data === "{}"
  return h("bdi", { class: "mono", title: type }, isQuoted ? `"${text}"` : text)
}
