import { test } from "node:test"
import assert from "node:assert/strict"
import { readFileSync } from "node:fs"
import { statusText } from "../static/shell/status-indicator.js"

test("the manual lists each state of the status indicator", () => {
  const page = readFileSync(new URL("../../docs/reference/web-ui.md", import.meta.url), "utf8")
  const rows = page.split("| status | meaning |")[1].split("\n\n")[0].split("\n").slice(2).map((row) => row.split("|")[1].trim())
  const state = { zxid: 0, leader: "a", partial: false, lastResponseAt: 0 }
  const names = ["connecting", "live", "resuming", "reset", "no_leader", "offline", "signed_out", "proxy_login"]
  const statusTexts = [...names.map((name) => statusText(/** @type {any} */ ({ ...state, name }), false, 0)), statusText(/** @type {any} */ ({ ...state, name: "live" }), true, 0)]
  statusTexts.splice(2, 0, ...["warning", "critical"].map((severity) => statusText(/** @type {any} */ ({ ...state, name: "live", degraded: "m2 is unreachable.", severity }), false, 0)))
  statusTexts.splice(1, 0, statusText(/** @type {any} */ ({ ...state, name: "connecting", awaitsData: true }), false, 0))
  const plain = (text) => text.replace(/ · .*/, "").replace(/\d[\d:,]*( [AP]M)?|\bN\b/, "#")
  assert.deepEqual(rows.map(plain), statusTexts.map(plain))
})
