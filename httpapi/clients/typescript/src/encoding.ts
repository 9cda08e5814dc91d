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

export function toBase64(data: Data): string {
  return toBytes(data).toBase64();
}

export function parseData({ data, encoding }: EncodedData): Uint8Array | undefined {
  if (data === undefined) return undefined;
  return encoding === "base64" ? Uint8Array.fromBase64(data) : toBytes(data);
}
