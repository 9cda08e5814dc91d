// gzip compression, and decompression with a size limit.

import { textOf } from "./text.js"

// The maximum number of decompressed bytes.
const MAX_DECOMPRESSED = 8 << 20
// The number of bytes decompressed at a time. They can expand a thousandfold.
const CHUNK_SIZE = 1024

/** Reports whether the bytes start with a gzip header. @param {Bytes} b */
export function isGzip(b) {
  return b.length > 17 && b[0] === 0x1f && b[1] === 0x8b && b[2] === 8
}

/** Decompresses bytes. complete is false if the output was cut short by the limit or by corrupt input.
 * @param {Bytes} bytes @param {number} [limit] */
export async function decompress(bytes, limit = MAX_DECOMPRESSED) {
  const parts = []
  let complete = false
  let at = 0
  /** @param {ReadableStreamDefaultController<Bytes>} c */
  const pull = (c) => at < bytes.length ? c.enqueue(bytes.subarray(at, (at += CHUNK_SIZE))) : c.close()
  const reader = new ReadableStream({ pull }).pipeThrough(new DecompressionStream("gzip")).getReader()
  try {
    for (let size = 0; size <= limit && !complete; ) {
      const { value, done } = await reader.read()
      complete = done
      if (value) size += parts[parts.push(value) - 1].length
    }
    if (!complete) await reader.cancel()
  } catch {
    // The input is corrupt. Keep the output so far.
  }
  return { bytes: new Uint8Array(await new Blob(parts).arrayBuffer()).subarray(0, limit), complete }
}

/** Compresses bytes. @param {Bytes} bytes */
export async function compress(bytes) {
  return new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(new CompressionStream("gzip"))).arrayBuffer())
}

/** Prepares bytes for editing. They are decompressed if they are intact gzip data within the size limit.
 * @param {Bytes} bytes @returns {Promise<Draft>} */
export async function toDraft(bytes) {
  const inside = isGzip(bytes) && (await decompress(bytes))
  if (inside && inside.complete) return { bytes: inside.bytes, gzipped: true, text: textOf(inside.bytes) }
  return { bytes, gzipped: false, text: textOf(bytes) }
}
