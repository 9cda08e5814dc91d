// Builds curl command lines.

import { visible } from "./path.js"

/** Quotes an argument for a POSIX shell. Invisible characters use the $'…' syntax of bash and zsh. @param {string} s */
export function quote(s) {
  if (/^[\w./:=@%+,-]+$/.test(s)) return s
  if (visible(s) === s) return `'${s.replaceAll("'", `'\\''`)}'`
  let out = ""
  for (const b of new TextEncoder().encode(s)) {
    const c = String.fromCharCode(b)
    out += c === "'" || c === "\\" ? "\\" + c : b < 32 || b > 126 ? "\\x" + b.toString(16).padStart(2, "0") : c
  }
  return `$'${out}'`
}

/** Builds a command, as in curl("PUT", url, {headers: {"If-Match": tag}, data: "text"}). json is sent with --json, and
 * file names a file to send as the body.
 * @param {string} method @param {string} url
 * @param {{headers?: Record<string, string>, data?: string, json?: unknown, file?: string, flags?: string[]}} [more] */
export function curl(method, url, more = {}) {
  const words = ["curl", ...(more.flags || [])]
  const sends = more.data !== undefined || more.json !== undefined || more.file !== undefined
  if (method === "HEAD") words.push("-I")
  else if (method !== "GET" && !(method === "POST" && sends)) words.push("-X", method)
  words.push(quote(new URL(url, location.href).href))
  for (const [k, v] of Object.entries(more.headers || {})) words.push("-H", quote(`${k}: ${v}`))
  if (more.json !== undefined) words.push("--json", quote(JSON.stringify(more.json)))
  if (more.data !== undefined) words.push("--data-raw", quote(more.data))
  if (more.file !== undefined) words.push("--data-binary", quote("@" + more.file))
  return words.join(" ")
}
