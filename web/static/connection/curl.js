// Builds curl command lines.

import { savedLogin, userOf } from "./login.js"
import { visible } from "./path.js"

const SESSION_MINUTES = 5 // the timeout of a session that a command opens

/** Explains a command of curlInSession. */
export const SESSION_REMARK = "The first command opens a session and keeps its ID in S. " +
  `Without keepalives, that session expires after ${SESSION_MINUTES} minutes, and its ephemerals are deleted.`

/** Quotes an argument for zsh and any POSIX shell. Invisible characters are written as a call of printf, because dash
 * reads the $'…' of bash as ordinary quotes, and would run a part of the text.
 * @param {string} s */
export function quote(s) {
  if (/^[\w./:@%+,-]+$/.test(s)) return s // zsh expands =word, so = needs quotes
  if (visible(s) === s) return `'${s.replaceAll("'", `'\\''`)}'`
  let end = s.length
  while (s[end - 1] === "\n") end-- // A command substitution drops final newlines.
  let format = ""
  for (const b of new TextEncoder().encode(s.slice(0, end))) {
    const c = String.fromCharCode(b)
    format += b < 32 || b > 126 || "'\\%-!".includes(c) ? "\\" + b.toString(8).padStart(3, "0") : c
  }
  return `"$(printf '${format}')"` + (end < s.length ? `'${s.slice(end)}'` : "")
}

/** Builds a command, as in curl("PUT", url, {headers: {"If-Match": tag}, data: "text"}). json is a value, and file
 * the name of a file, to send as the body. The file "-" is the standard input. If the user is signed in, curl asks for
 * the password. The command works from curl 7.61 on.
 * @param {string} method @param {string} url
 * @param {{headers?: Record<string, string>, data?: string, json?: unknown, file?: string, flags?: string[]}} [options] */
export function curl(method, url, options = {}) {
  const words = ["curl", ...(options.flags || []).map(quote)]
  const user = userOf(savedLogin()).replace(/:.*/s, "") // curl would take the rest for the password
  if (user) words.push("-u", quote(user))
  const sends = options.data !== undefined || options.json !== undefined || options.file !== undefined
  if (method === "HEAD") words.push("-I")
  else if (method !== "GET" && !(method === "POST" && sends)) words.push("-X", method)
  words.push(quote(new URL(url, location.href).href))
  for (const [k, v] of Object.entries(options.headers || {})) words.push("-H", quote(`${k}: ${v}`))
  if (options.json !== undefined) words.push("-H", quote("Content-Type: application/json"), "--data-raw", quote(JSON.stringify(options.json)))
  if (options.data !== undefined) words.push("--data-raw", quote(options.data))
  if (options.file !== undefined) words.push("--data-binary", "@-")
  // The shell opens the file, because older versions of curl send an empty body if it is missing.
  if (options.file !== undefined && options.file !== "-") words.push("<", quote(options.file))
  return words.join(" ")
}

/** Makes a curl command run in a new session. The ID of the page's own session is a secret, and is never printed.
 * @param {App["api"]} api @param {string} command */
export function curlInSession(api, command) {
  const url = api.url("/v1/sessions", undefined, { timeout: `${SESSION_MINUTES}m` })
  const open = curl("POST", url, { flags: ["-fsS"] }) // A pipe would discard its exit status.
  // With &&, the shell reads both pasted lines before curl can ask for a password.
  return `S=$(${open}) && S=$(echo "$S" | sed 's/.*"id":"\\([^"]*\\).*/\\1/') &&\n${command} -H "Holt-Session: $S"`
}

/** Builds a holt command for the member that the page uses. By default, holt might connect to another cluster.
 * @param {App["api"]} api @param {...string} args */
export const holtCommand = (api, ...args) => ["holt", ...args, "--endpoints", api.server].map(quote).join(" ")
