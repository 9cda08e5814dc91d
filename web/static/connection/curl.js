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
 * @param {{headers?: Record<string, string>, data?: string, json?: unknown, file?: string, flags?: string[]}} [options] */
export function curl(method, url, options = {}) {
  const words = ["curl", ...(options.flags || [])]
  const sends = options.data !== undefined || options.json !== undefined || options.file !== undefined
  if (method === "HEAD") words.push("-I")
  else if (method !== "GET" && !(method === "POST" && sends)) words.push("-X", method)
  words.push(quote(new URL(url, location.href).href))
  for (const [k, v] of Object.entries(options.headers || {})) words.push("-H", quote(`${k}: ${v}`))
  if (options.json !== undefined) words.push("--json", quote(JSON.stringify(options.json)))
  if (options.data !== undefined) words.push("--data-raw", quote(options.data))
  if (options.file !== undefined) words.push("--data-binary", quote("@" + options.file))
  return words.join(" ")
}
