// Follows a stream with the named library. The stream ends after each change, so the second change arrives only if the
// library reconnects with its position.
import { createRequire } from "node:module"

const [name, api, path] = process.argv.slice(2)
const library = createRequire(new URL("../../../npm/", import.meta.url))(name)
/** @param {string} body */
const put = (body) => fetch(`${api}/znodes${path}?parents=true`, { method: "PUT", body })
const since = (await put("")).headers.get("Holt-Zxid")
await put("first")
await put(await (await fetch(`${api}/znodes/text`)).text())

let changes = 0
/** @param {{data: string}} message */
function onmessage(message) {
  if (!message.data) return console.log("empty message")
  for (const event of JSON.parse(message.data).events ?? []) {
    if (++changes === 2) process.stdout.write(`stream ${event.data}\n`, () => process.exit())
  }
}

const url = `${api}/watch${path}?include=data&once=true&since=${since}`
if (library.EventSourcePolyfill) {
  new library.EventSourcePolyfill(url).onmessage = onmessage
} else {
  Object.assign(globalThis, { window: globalThis, document: new EventTarget() })
  await library.fetchEventSource(url, { onmessage, onclose() { throw new Error("reconnect") } })
}
