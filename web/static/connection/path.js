// Splits, joins, validates and displays znode paths.

/** @param {string} path */
export function parent(path) {
  const i = path.lastIndexOf("/")
  return i <= 0 ? "/" : path.slice(0, i)
}

/** @param {string} path */
export function base(path) {
  return path === "/" ? "/" : path.slice(path.lastIndexOf("/") + 1)
}

/** @param {string} dir @param {string} name */
export function join(dir, name) {
  return dir === "/" ? "/" + name : dir + "/" + name
}

/** Returns the ancestors of a path, starting with the root. @param {string} path */
export function ancestors(path) {
  const all = []
  for (let p = path; p !== "/"; ) all.unshift((p = parent(p)))
  return all
}

/** Reports whether a precedes b in tree order: a parent, then its descendants, then its next sibling. This is the order
 * of their UTF-8 bytes, with the slash sorted first.
 * @param {string} a @param {string} b */
export function precedes(a, b) {
  const n = Math.min(a.length, b.length)
  for (let i = 0; i < n; i++) {
    const x = a.charCodeAt(i), y = b.charCodeAt(i)
    if (x !== y) return rank(x) < rank(y)
  }
  return a.length < b.length
}

/** Maps UTF-16 code units to UTF-8 order, in which surrogates sort last. @param {number} c */
const rank = (c) => c === 47 ? -1 : c < 0xd800 ? c : c < 0xe000 ? c + 0x2000 : c - 0x800

// An item of kazoo's queues, or of Curator's priority or delay queue. Its rank precedes its sequence number.
const RANKED_ITEM = /^(entry-\d{3}-|queue-[01][\dA-F]{8}|queue-\|[\dA-F]{11}\|)\d{10}$/

/** Returns a text whose tree order is the order in which people expect a path or a name. Numbers are compared by their
 * values. Sequential znodes follow their other siblings, in the order of their numbers, regardless of their prefixes.
 * The items of a priority queue keep the order of their names, in which they are served.
 * @param {string} path */
function naturalKey(path) {
  const withLength = (/** @type {string} */ _, /** @type {string} */ digits) => String(digits.length).padStart(5, "0") + digits
  const byValue = (/** @type {string} */ text) => text.replace(/0*(\d+)/g, withLength)
  // Each key ends with the name itself, which tells 07 from 7.
  return path.split("/").map((name) => {
    if (RANKED_ITEM.test(name)) return "2" + name
    return `${isSequential(name) ? "1" + name.slice(-10) : "0"}${byValue(name)}\0${name}`
  }).join("/")
}

/** Returns a copy of a list in natural order. Use it only for a complete list, because pages follow the order of the API.
 * @template T @param {T[]} list @param {(item: T) => string} pathOf returns a path or a name */
export function sortNaturally(list, pathOf) {
  return list.map((item) => ({ item, key: naturalKey(pathOf(item)) }))
    .sort((a, b) => (a.key === b.key ? 0 : precedes(a.key, b.key) ? -1 : 1))
    .map(({ item }) => item)
}

/** Reports whether path is dir or one of its descendants. @param {string} path @param {string} dir */
export function isBelow(path, dir) {
  return path === dir || path.startsWith(dir === "/" ? "/" : dir + "/")
}

/** Percent-encodes each segment of a path for use in a URL. The root becomes "". @param {string} path */
export function escape(path) {
  return path === "/" ? "" : path.split("/").map(encodeURIComponent).join("/")
}

/** Returns the server's base URL: its origin, plus the prefix if a proxy serves it below a path. Both the page and the
 * shared worker are files in the ui directory. The URL is absolute, because a path that starts with // would be taken
 * for a host. */
export function serverUrl() {
  const here = globalThis.location // undefined in some tests
  return here ? here.origin + here.pathname.replace(/\/[^/]*\/[^/]*$/, "") : ""
}

/** Returns the reason why a path is invalid, or "". The server makes the final decision. @param {string} path */
export function pathError(path) {
  if (!path.startsWith("/")) return "A path must start with /."
  if (path !== "/" && path.endsWith("/")) return "A path cannot end with /."
  const names = path === "/" ? [] : path.slice(1).split("/")
  if (names.includes("")) return "A path cannot contain //."
  if (names.includes(".") || names.includes("..")) return ". and .. are not allowed as names."
  if (/[\0-\x1f\x7f-\x9f\ue000-\uf8ff\ufff0-\uffff\p{Cs}]/u.test(path)) return "The path contains a character that is not allowed."
  return ""
}

/** Extracts a path from pasted text. The path may be quoted, followed by a comma, or part of a log line or of a URL of
 * the API or the UI. Returns "" if the text contains no path and is therefore a search term.
 * @param {string} text */
export function extractPath(text) {
  const s = text.trim()
  const url = /#\/tree(\/[^?\s"']*|(?![^?\s]))/.exec(s) || (s[0] !== "/" && /\/v1\/(?:znodes|children|tree|acl|find|locks|watch)(\/[^?\s"']*|(?![^?\s"']))/.exec(s))
  if (url) return percentDecoded(url[1]) || "/"
  if (s[0] === "/") return s.replace(/(.)[,;:]$/, "$1")
  const quoted = /^(["'`])(\/.*)\1[,;]?$/.exec(s) || /(["'`])(\/.*?)\1/.exec(s.replaceAll("\\/", "/").replace(/[“”]/g, '"'))
  if (quoted) return quoted[2]
  const escaped = /(?:^|[\s="'])(%2f[^\s"'&,;]*)/i.exec(s)
  if (escaped) return percentDecoded("/" + escaped[1].slice(3))
  return /[\s="'(\[](\/[^\s"'),;\]]*)/.exec(s)?.[1].replace(/(.)[.:]$/, "$1") || ""
}

/** Percent-decodes a path. Returns it unchanged if its encoding is invalid. @param {string} path */
export function percentDecoded(path) {
  try {
    return decodeURIComponent(path)
  } catch {
    return path
  }
}

/** Returns the readable form of a percent-encoded name, as Dubbo writes it, or "" for any other name. @param {string} name */
export function decodedName(name) {
  const decoded = percentDecoded(name)
  return decoded === name ? "" : visible(decoded)
}

// Characters that are invisible or that change how adjacent characters are displayed.
export const invisibleCharacters = /[\p{Cc}\p{Default_Ignorable_Code_Point}\p{Bidi_Control}\u2028\u2029\ufff9-\ufffb]/gu

/** @param {string} c one character */
const codePoint = (c) => `\u2039U+${/** @type {number} */ (c.codePointAt(0)).toString(16).toUpperCase().padStart(4, "0")}\u203a`

/** Replaces invisible characters with their code points. @param {string} text */
export function visible(text) {
  return text.replace(invisibleCharacters, codePoint)
}

/** Like visible, and also marks the spaces that a reader would miss: those at either end, repeated ones, and those that
 * only resemble the ASCII space.
 * @param {string} name */
export const visibleName = (name) => visible(name).replace(/[^\S ]|[␣\u2800]/g, codePoint).replace(/^ +| {2,}| $/g, (spaces) => "␣".repeat(spaces.length))

/** Applies visibleName to each name in a path. Any other text is treated as one name. @param {string} path */
export const visiblePath = (path) => (path.startsWith("/") ? path.split("/").map(visibleName).join("/") : visibleName(path))

/** Returns the number at the end of a sequential znode's name, or -1. @param {string} name */
export function sequence(name) {
  const m = /(\d{10,19})$/.exec(name)
  return m ? Number(m[1]) : -1
}

/** Reports whether a name ends with a sequence number. The leading zero tells that from a Unix time. After another digit,
 * it takes four zeros, because a timestamp such as 20250110090000 also has one in that place.
 * @param {string} name */
export const isSequential = (name) => /((^|\D)0\d{9}|0000\d{6})$/.test(name) || isLockEntryName(name)

/** Reports whether a path is named like a lock queue entry of holt, Curator or kazoo. @param {string} path */
export const isLockEntryName = (path) => /((lock|latch)[-_]+|__(READ|WRIT)__)\d{10,}$/.test(path)

/** Returns the word and the sequence number at the end of a lock entry's name, or "". @param {string} path */
export const lockEntrySuffix = (path) => /(r?lock|latch|lease|READ|WRIT)[-_]{1,2}\d{10}$/.exec(path)?.[0] || ""

/** Reports whether a path is named like a reader's entry in a read-write lock of Curator or kazoo. The server's queue
 * treats it as exclusive, although its own library lets several readers hold the lock.
 * @param {string} path */
export const isForeignReaderName = (path) => /__(READ|rlock)__\d{10,}$/.test(path)

/** Reports whether a znode is an entry in a lock queue. @param {Znode} z */
export const isLockEntry = (z) => !!z.stat.ephemeral_owner && isLockEntryName(z.path)
