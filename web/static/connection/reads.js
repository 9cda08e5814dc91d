// Bounds the concurrent reads of a list, so that it neither waits for each row in turn nor floods the server.

// Over HTTP/1.1, a browser has six connections to a member. The stream and the poll of the health need one each.
export const MAX_READS = 4

/** Returns a function that starts tasks in order, with at most MAX_READS running at a time.
 * @returns {<T>(task: () => Promise<T>) => Promise<T>} */
export function readLimiter() {
  const waiting = /** @type {((value: void) => void)[]} */ ([]) // at most one for each row of the list
  let running = 0
  return async (task) => {
    if (running < MAX_READS) running++
    else await new Promise((resolve) => waiting.push(resolve))
    try {
      return await task()
    } finally {
      const next = waiting.shift()
      if (next) next()
      else running--
    }
  }
}

/** Calls read for each item, and returns the results in order. After a failure, it starts no further read, and throws
 * once the running ones have ended.
 * @template T, R
 * @param {T[]} items
 * @param {(item: T) => Promise<R>} read
 * @returns {Promise<R[]>} */
export async function readEach(items, read) {
  const limit = readLimiter()
  const errors = /** @type {unknown[]} */ ([])
  const results = /** @type {R[]} */ ([])
  await Promise.all(items.map((item, i) => limit(async () => {
    try {
      if (!errors.length) results[i] = await read(item)
    } catch (err) {
      errors.push(err)
    }
  })))
  if (errors.length) throw errors[0]
  return results
}
