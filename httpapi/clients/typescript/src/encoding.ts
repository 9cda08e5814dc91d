/** Data to write. A string is stored as UTF-8. */
export type Data = string | Uint8Array;

/** The data of a znode in a JSON response. */
export interface EncodedData {
  data?: string;
  encoding?: string;
}

export function toBytes(data: Data): Uint8Array {
  if (typeof data === "string") return new TextEncoder().encode(data);
  if (!ArrayBuffer.isView(data)) throw new TypeError("data must be a string or a Uint8Array");
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength).slice(); // A retry must send the same bytes.
}

export function toText(data: Uint8Array): string {
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(data); // Keep a byte order mark, which is part of the data.
}

/** The bytes that are converted in one call. An array with one element for each byte of a large value would take seconds to build. */
const CHUNK_BYTES = 8192;

export function toBase64(data: Data): string {
  const bytes = toBytes(data);
  let binary = "";
  for (let i = 0; i < bytes.length; i += CHUNK_BYTES) {
    binary += Reflect.apply(String.fromCharCode, undefined, bytes.subarray(i, i + CHUNK_BYTES)) as string;
  }
  return btoa(binary);
}

function fromBase64(text: string): Uint8Array {
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

export function parseData({ data, encoding }: EncodedData): Uint8Array | undefined {
  if (data === undefined) return undefined;
  return encoding === "base64" ? fromBase64(data) : toBytes(data);
}
