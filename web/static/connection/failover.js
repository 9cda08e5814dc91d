// Finds a member to take the place of one that has failed. Each tab uses it for its requests, and the hub for the
// shared stream.

import { asksForLogin, certificateSubject, loginHeaders } from "./login.js"
import { serverUrl } from "./path.js"

const PROBE_TIMEOUT = 3000 // ms

/** Returns the base URL of a member. @param {{url: string}} member */
export const baseUrl = ({ url }) => url.replace(/\/+$/, "")

/** Asks a member for its readiness, without sending the login. "denied" is the response of a proxy that wants a login
 * of its own, which is no reason to go around it.
 * @param {string} server
 * @returns {Promise<"ready" | "unready" | "denied" | "silent">} */
export async function probe(server) {
  try {
    const response = await fetch(server + "/readyz", {
      headers: loginHeaders(""),
      signal: AbortSignal.timeout(PROBE_TIMEOUT),
      cache: "no-store",
      redirect: "manual",
    })
    await response.arrayBuffer()
    if (asksForLogin(response)) return "denied"
    if (!response.headers.has("Holt-Zxid")) return "silent"
    return response.ok ? "ready" : "unready"
  } catch {
    return "silent"
  }
}

/** Reports whether a member receives a client certificate with the page's requests. It returns undefined if the member does not say.
 * @param {string} server */
export async function presentsCertificate(server) {
  try {
    const response = await fetch(server + "/v1/whoami", {
      headers: loginHeaders(""),
      signal: AbortSignal.timeout(PROBE_TIMEOUT),
      cache: "no-store",
      redirect: "error",
    })
    if (response.status === 401) return false
    return response.ok ? certificateSubject(await response.json()) !== "" : undefined
  } catch {
    return undefined
  }
}

/** Returns the first of the servers to report that it is ready, or undefined.
 * @param {string[]} servers
 * @param {(server: string) => void} [onUnready]
 * @returns {Promise<string | undefined>} */
export function firstReady(servers, onUnready) {
  const probes = [...new Set(servers)].map(async (server) => {
    const health = await probe(server)
    if (health === "ready") return server
    if (health === "unready") onUnready?.(server)
    throw new Error(`${server} is not ready`)
  })
  return Promise.any(probes).catch(() => undefined)
}

/** Returns a ready member in place of a silent one, or else any that responds, or else undefined. The page's own
 * address is always a candidate, because it need not be the URL of a member.
 * @param {string} silent
 * @param {string[]} members their base URLs
 * @returns {Promise<string | undefined>} */
export async function findReplacement(silent, members) {
  const candidates = [serverUrl(), ...members].filter((server) => server !== silent)
  const unready = /** @type {string[]} */ ([])
  return (await firstReady(candidates, (server) => unready.push(server))) ?? unready[0]
}
