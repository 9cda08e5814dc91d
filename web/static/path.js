// Paths of znodes: taking apart, putting together, and showing what is in them.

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

/** ancestors are those of a path, the root first, without itself. @param {string} path */
export function ancestors(path) {
  const all = []
  for (let p = path; p !== "/"; ) all.unshift((p = parent(p)))
  return all
}

/** isBelow says whether path is dir or below it. @param {string} path @param {string} dir */
export function isBelow(path, dir) {
  return path === dir || path.startsWith(dir === "/" ? "/" : dir + "/")
}

/** escape makes a path part of a URL: "/" + segments, each percent-encoded; the root is "". @param {string} path */
export function escape(path) {
  return path === "/" ? "" : path.split("/").map(encodeURIComponent).join("/")
}

/** serverUrl is what the server's paths come after: its origin, and the prefix where a proxy serves it below a path. The page and the
 * worker of its tabs are files of its folder ui. Whole, as a path that began with // would be a host. */
export function serverUrl() {
  const here = globalThis.location // which tests may be without
  return here ? here.origin + here.pathname.replace(/\/[^/]*\/[^/]*$/, "") : ""
}

/** mistake says what is wrong with a path that somebody typed, or "". The server has the last word. @param {string} path */
export function mistake(path) {
  if (!path.startsWith("/")) return "A path must start with /."
  if (path !== "/" && path.endsWith("/")) return "A path cannot end with /."
  const names = path === "/" ? [] : path.slice(1).split("/")
  if (names.includes("")) return "A path cannot contain //."
  if (names.includes(".") || names.includes("..")) return ". and .. are not allowed as names."
  if (/[\0-\x1f\x7f-\x9f\ue000-\uf8ff\ufff0-\uffff\p{Cs}]/u.test(path)) return "The path contains a character that is not allowed."
  return ""
}

/** meant is the path in what somebody has: quoted, with a comma behind it, in a log line, in a URL of the server or of this page. "" if there is
 * none: then it is something to look for. @param {string} text */
export function meant(text) {
  const s = text.trim()
  const url = /#\/tree(\/[^?\s"']*|(?![^?\s]))/.exec(s) || (s[0] !== "/" && /\/v1\/(?:znodes|children|tree|acl|find|locks|watch)(\/[^?\s"']*|(?![^?\s"']))/.exec(s))
  if (url) return unescaped(url[1]) || "/"
  if (s[0] === "/") return s.replace(/(.)[,;:]$/, "$1")
  const quoted = /^(["'`])(\/.*)\1[,;]?$/.exec(s) || /(["'`])(\/.*?)\1/.exec(s.replaceAll("\\/", "/").replace(/[“”]/g, '"'))
  if (quoted) return quoted[2]
  const escaped = /(?:^|[\s="'])(%2f[^\s"'&,;]*)/i.exec(s)
  if (escaped) return unescaped("/" + escaped[1].slice(3))
  return /[\s="'(\[](\/[^\s"'),;\]]*)/.exec(s)?.[1].replace(/(.)[.:]$/, "$1") || ""
}

/** unescaped is a path without percent-encoding, or as it is if it has none that is whole. @param {string} path */
export function unescaped(path) {
  try {
    return decodeURIComponent(path)
  } catch {
    return path
  }
}

// What is not seen, or changes how its neighbours are seen.
export const hidden = /[\p{Cc}\p{Default_Ignorable_Code_Point}\p{Bidi_Control}\u2028\u2029\ufff9-\ufffb]/gu

/** visible is text with whatever hides in it spelled out. @param {string} text */
export function visible(text) {
  return text.replace(hidden, (c) => `\u2039U+${/** @type {number} */ (c.codePointAt(0)).toString(16).toUpperCase().padStart(4, "0")}\u203a`)
}

/** sequence is the number at the end of a sequential znode's name, or -1. @param {string} name */
export function sequence(name) {
  const m = /(\d{10,19})$/.exec(name)
  return m ? Number(m[1]) : -1
}

/** inQueue says whether a znode is a place in the queue of a lock, as holt, Curator and kazoo name them. @param {Znode} z */
export const inQueue = (z) => !!z.stat.ephemeral_owner && /(lock|latch)[-_]+\d{10,}$/.test(z.path)
