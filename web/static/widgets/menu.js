// Pop-up menus that follow the WAI-ARIA menu and menu button patterns.

import { h } from "./dom.js"
import { icon } from "./icons.js"

const MARGIN = 4 // px between a menu and the edges of the window

/** An item of a menu. An item with the property checked is a checkbox.
 * @typedef {{label: string, run: () => void, checked?: boolean, startsGroup?: boolean}} MenuItem */

/** Opens a menu below an anchor and focuses its first item. Closing the menu restores the focus.
 * @param {string} label @param {MenuItem[]} items
 * @param {Element} owner the element after which the menu is inserted
 * @param {Element} anchor the element with whose right edge the menu is aligned */
export function openMenu(label, items, owner, anchor) {
  const buttons = items.map(({ label, run, checked }) => h("button", {
    type: "button", tabindex: -1, role: checked === undefined ? "menuitem" : "menuitemcheckbox", "aria-checked": checked?.toString(),
    onclick: () => { menu.hidePopover(); run() },
  }, label))
  /** @param {KeyboardEvent} e */
  function onKey(e) {
    const at = buttons.findIndex((b) => b === document.activeElement)
    const to = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 }[e.key]
    if (to !== undefined) buttons.at(to % buttons.length)?.focus()
    else if (e.key === "Tab") menu.hidePopover()
    else return
    e.preventDefault()
  }
  const menu = h("div", { role: "menu", class: "menu", popover: "auto", "aria-label": label, onkeydown: onKey,
    ontoggle: (/** @type {ToggleEvent} */ e) => { if (e.newState === "closed") menu.remove() } },
  buttons.map((b, i) => [items[i].startsGroup && h("hr"), b]))
  owner.after(menu)
  menu.showPopover()
  const box = anchor.getBoundingClientRect()
  menu.style.left = Math.max(MARGIN, box.right - menu.offsetWidth) + "px"
  menu.style.top = Math.max(MARGIN, Math.min(box.bottom, innerHeight - menu.offsetHeight - MARGIN)) + "px"
  buttons[0].focus()
  return menu
}

// Clicking a button while its menu is open dismisses the menu before the click event, which must not reopen it.
let dismissing = false

/** @param {Event} e */
const buttonOf = (e) => /** @type {HTMLElement} */ (e.currentTarget)

/** Creates a button that opens a menu.
 * @param {import("./icons.js").IconName} iconName @param {string} label the accessible name of the button and the menu
 * @param {() => MenuItem[]} items called each time the menu opens */
export function menuButton(iconName, label, items) {
  /** @param {HTMLElement} button */
  function open(button) {
    button.ariaExpanded = "true"
    button.focus()
    openMenu(label, items(), button, button).addEventListener("beforetoggle", () => { button.ariaExpanded = "false" })
  }
  return h("button", { type: "button", class: "icon-button menu-button", "aria-label": label, title: label, "aria-haspopup": "menu", "aria-expanded": "false",
    onpointerdown: (/** @type {PointerEvent} */ e) => { dismissing = buttonOf(e).ariaExpanded === "true" },
    onclick: (/** @type {MouseEvent} */ e) => { if (!dismissing || !e.detail) open(buttonOf(e)) },
    onkeydown: (/** @type {KeyboardEvent} */ e) => { if (e.key === "ArrowDown") e.preventDefault(), open(buttonOf(e)) } }, icon(iconName))
}
