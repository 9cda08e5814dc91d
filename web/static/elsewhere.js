// The same view at another member, by one click: for when the page cannot go on with one by itself. Members answer only pages that came from
// the URL of one of them, so not one that came through a proxy, a tunnel or by another name.

import { fill, h } from "./dom.js"
import { visible } from "./path.js"

/** sameView is the URL of what the page shows, at a member. @param {string} url */
export const sameView = (url) => url.replace(/\/*$/, "/ui/") + location.hash

/** elsewhere offers the other members while that of the page is offline. @param {App} app */
export function elsewhere(app) {
  const element = h("div", { class: "notice elsewhere", role: "group", "aria-label": "Other members", hidden: true })
  /** Unsaved text goes by the clipboard: in the link it would stay in the browser's history, and any link could fill an editor.
   * @param {{id: string, url: string}} member */
  function to({ id, url }) {
    const aim = () => { a.href = sameView(url) }
    const a = h("a", { class: "button", target: "_blank", onfocus: aim, onpointerdown: aim, onclick: () => {
      aim()
      const text = app.unsaved?.()
      if (text !== undefined) app.shell.copy(text)
    } }, `Continue on ${visible(id)}`)
    aim()
    return a
  }
  app.live.listen(() => {
    const others = app.live.state.name === "offline" ? app.live.members.filter((m) => m.id !== app.config.member && /^https?:/.test(m.url)) : []
    if (element.hidden === !others.length) return
    element.hidden = !others.length
    fill(element, h("p", { class: "row" }, `Member ${visible(app.config.member)} does not answer.`, others.map(to)),
      h("small", null, "Opens this view in a new tab. Unsaved text stays here, and is copied for you to paste."))
  })
  return element
}
