// Data that is a picture. It is shown by an img element alone, in which an SVG neither runs scripts nor loads anything.

import { base64 } from "./api.js"
import { fill, h } from "./dom.js"

const HEAD = 1024 // bytes that tell the type

const types = Object.entries({ png: /^\x89PNG\r\n/, jpeg: /^\xff\xd8\xff/, gif: /^GIF8[79]a/, webp: /^RIFF.{4}WEBP/s, "svg+xml": /^(\xef\xbb\xbf)?\s*(<[?!][^>]*>\s*)*<svg\s/ })

/** imageType is what follows image/ in the media type of bytes, if they are a picture. @param {Bytes} bytes */
export function imageType(bytes) {
  const head = String.fromCharCode(...bytes.subarray(0, HEAD))
  return types.find(([, begins]) => begins.test(head))?.[0]
}

/** @param {Bytes} bytes */
export function imageView(bytes) {
  const said = h("figcaption", { class: "quiet" })
  const img = h("img", { alt: "The data as an image", src: `data:image/${imageType(bytes)};base64,${base64(bytes)}`,
    onload: () => fill(said, `${img.naturalWidth} × ${img.naturalHeight} pixels`),
    onerror: () => { img.remove(); fill(said, "This image is damaged and cannot be shown.") } })
  return h("figure", { class: "image" }, img, said)
}
