// gzip compression, and decompression with a size limit.

import { textOf } from "./text.js"

// The maximum number of decompressed bytes.
const UNPACKED = 8 << 20
// The number of bytes decompressed at a time. They can expand a thousandfold.
const FEED = 1024

/** Reports whether the bytes start with a gzip header. @param {Bytes} b */
export function isGzip(b) {
  return b.length > 17 && b[0] === 0x1f && b[1] === 0x8b && b[2] === 8
}

/** Decompresses bytes. whole is false if the output was cut short by the limit or by corrupt input.
 * @param {Bytes} bytes @param {number} [limit] */
export async function unpack(bytes, limit = UNPACKED) {
  const parts = []
  let whole = false
  let at = 0
  /** @param {ReadableStreamDefaultController<Bytes>} c */
  const pull = (c) => at < bytes.length ? c.enqueue(bytes.subarray(at, (at += FEED))) : c.close()
  const reader = new ReadableStream({ pull }).pipeThrough(new DecompressionStream("gzip")).getReader()
  try {
    for (let size = 0; size <= limit && !whole; ) {
      const { value, done } = await reader.read()
      whole = done
      if (value) size += parts[parts.push(value) - 1].length
    }
    if (!whole) await reader.cancel()
  } catch {
    // The input is corrupt. Keep the output so far.
  }
  return { bytes: new Uint8Array(await new Blob(parts).arrayBuffer()).subarray(0, limit), whole }
}

/** Compresses bytes. @param {Bytes} bytes */
export async function pack(bytes) {
  return new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(new CompressionStream("gzip"))).arrayBuffer())
}

/** Prepares bytes for editing. They are decompressed if they are intact gzip data within the size limit.
 * @param {Bytes} bytes @returns {Promise<Draft>} */
export async function opened(bytes) {
  const inside = isGzip(bytes) && (await unpack(bytes))
  if (inside && inside.whole) return { bytes: inside.bytes, packed: true, text: textOf(inside.bytes) }
  return { bytes, packed: false, text: textOf(bytes) }
}
