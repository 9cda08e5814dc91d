// Runs the scenarios of libraries_test.go with Node's fetch.
const [api, path] = process.argv.slice(2)
const znode = `${api}/znodes${path}`
/** @param {string} method @param {string} url @param {RequestInit} [more] */
const status = async (method, url, more) => (await fetch(url, { method, ...more })).status
const text = await (await fetch(`${api}/znodes/text`)).text()

const first = (await fetch(`${znode}?parents=true`, { method: "PUT" })).headers
const swap = () => status("PUT", znode, { body: text, headers: { "If-Match": first.get("ETag") } })
console.log("swap", await swap(), await swap())

const { id } = await (await fetch(`${api}/sessions?timeout=5m`, { method: "POST" })).json()
const renew = () => status("POST", `${api}/sessions/${id}/keepalive`, { body: JSON.stringify({}) })
console.log("session", await renew(), await status("POST", `${api}/keepalive`, { body: id }),
  await status("DELETE", `${api}/sessions/${id}`), await renew())

const changed = await fetch(`${znode}?wait=1m`, { headers: { "If-None-Match": first.get("ETag") } })
const unchanged = await status("GET", `${znode}?wait=50ms`, { headers: { "If-None-Match": changed.headers.get("ETag") } })
console.log("poll", await changed.text(), unchanged)

const stream = await fetch(`${api}/watch${path}?include=data&once=true`, { headers: { "Last-Event-ID": first.get("Holt-Zxid") } })
for (const [, data] of (await stream.text()).matchAll(/^data: (.*)$/gm)) {
  for (const event of JSON.parse(data).events ?? []) console.log("stream", event.data)
}
