// Shows data as an image. It uses only an img element, in which an SVG can neither run scripts nor load resources.

import { base64 } from "../../connection/api.js"
import { fill, h } from "../dom.js"

const SNIFF_LENGTH = 1024 // the number of bytes examined to detect the type

const types = Object.entries({ png: /^\x89PNG\r\n/, jpeg: /^\xff\xd8\xff/, gif: /^GIF8[79]a/, webp: /^RIFF.{4}WEBP/s, "svg+xml": /^(\xef\xbb\xbf)?\s*(<[?!][^>]*>\s*)*<svg\s/ })

/** Returns the media subtype, such as "png", if the bytes are an image. @param {Bytes} bytes */
export function imageType(bytes) {
  const head = String.fromCharCode(...bytes.subarray(0, SNIFF_LENGTH))
  return types.find(([, signature]) => signature.test(head))?.[0]
}

/** @param {Bytes} bytes */
export function imageView(bytes) {
  const caption = h("figcaption", { class: "quiet" })
  const img = h("img", { alt: "The data as an image", src: `data:image/${imageType(bytes)};base64,${base64(bytes)}`,
    onload: () => fill(caption, `${img.naturalWidth} × ${img.naturalHeight} pixels`),
    onerror: () => { img.remove(); fill(caption, "This image is damaged and cannot be shown.") } })
  return h("figure", { class: "image" }, img, caption)
}
