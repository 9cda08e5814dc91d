// The dialog that moves a dead letter to a queue, where it runs again.

import { curl } from "../../connection/curl.js"
import { parent, visible } from "../../connection/path.js"
import { asProblem } from "../../connection/problems.js"
import { openDialog } from "../../widgets/dialog.js"
import { field, h } from "../../widgets/dom.js"
import { curlBox, input, pathText, rejectIf, toastSuccess } from "../../widgets/helpers.js"

/** A producer can forge the record of a dead letter, so its origin is only a suggestion, which the user confirms.
 * @param {App} app @param {string} path @param {DeadLetter} record */
export function retryDialog(app, path, record) {
  const queue = input(parent(record.from))
  const box = curlBox()
  const url = () => app.api.url("/v1/queues", path, { to: queue.value })
  const draw = () => box.say(curl("DELETE", url()))
  /** @param {Action} action */
  async function run(action) {
    const to = queue.value
    const request = url()
    rejectIf(queue, !to.startsWith("/") && "Enter the path of a queue, such as /jobs.")
    try {
      await app.api.get("/v1/children", to, { query: { limit: 1, consistency: "linearizable" } })
    } catch (err) {
      // A misspelled queue would hide the job. Any other error recurs in the move, if it matters.
      rejectIf(queue, asProblem(err).code === "no_node" && `The queue ${visible(to)} does not exist.`)
    }
    await app.api.write("DELETE", request, { action })
    toastSuccess(app, `Moved ${path} to ${to}.`)
  }
  queue.addEventListener("input", draw)
  draw()
  openDialog({
    title: "Retry a dead letter",
    body: [
      h("p", null, pathText(path), " failed with this reason: ", h("bdi", null, visible(record.reason))),
      field("Queue", queue, "The item moves to the end of this queue, with its data and its ACL. Its attempts start again at 1."),
      box.element,
    ],
    buttons: [{ label: "Retry", kind: "main", run }],
  })
}
