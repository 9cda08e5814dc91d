// The user's preferences. They are stored in the browser, or in memory if its storage is unavailable.

import { serverUrl } from "../connection/path.js"

export const VALUE_LIMIT = 4096 // characters

/** Returns the prefix of all storage keys. Servers below different paths of one host share the browser's storage, and
 * must not turn off each other's read-only mode. */
export const prefix = () => `holt${serverUrl().replace(/^.*?:\/\/[^/]*/, "")}.`

/** @returns {Settings} */
export function settings() {
  const memory = new Map() // values that the browser could not store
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
        // Storage is full or blocked, so the value lasts only until the next reload.
      }
    },
  }
}
