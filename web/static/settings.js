// What the reader chose, kept in the browser; in memory where it keeps nothing.

import { serverUrl } from "./path.js"

export const VALUE_LIMIT = 4096 // characters

/** prefix is what the names of all that is kept begin with. Servers below paths of one host share what the browser keeps there, and are not to switch
 * each other's read-only off. */
export const prefix = () => `holt${serverUrl().replace(/^.*?:\/\/[^/]*/, "")}.`

/** @returns {Settings} */
export function settings() {
  const memory = new Map() // what the browser did not keep
  const key = prefix()
  return {
    get(name, otherwise = "") {
      try {
        return memory.get(name) ?? localStorage.getItem(key + name) ?? otherwise
      } catch {
        return memory.get(name) ?? otherwise
      }
    },
    set(name, value) {
      if (value.length > VALUE_LIMIT) return
      memory.set(name, value)
      try {
        localStorage.setItem(key + name, value)
        memory.delete(name)
      } catch {
        // Full or forbidden: it lasts as long as the page.
      }
    },
  }
}
