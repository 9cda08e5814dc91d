// The code editor, with line numbers, syntax highlighting, and find and replace. This file configures CodeMirror.

import {
  Compartment, Decoration, EditorState, EditorView, GutterMarker, HighlightStyle, RangeSet, StateEffect, StateField, StreamLanguage, Transaction, bracketMatching, gutterLineClass,
  highlightSpecialChars, history, historyKeymap, indentUnit, indentWithTab, jsonLanguage, keymap, lineNumbers, openSearchPanel, properties, search, searchKeymap,
  standardKeymap, syntaxHighlighting, tags, xmlLanguage, yamlLanguage, yamlParser,
} from "../../codemirror.js"
import { editorAttributes } from "./text-area.js"
import { h } from "../../widgets/dom.js"
import { invisibleCharacters, visible } from "../../connection/path.js"
import { lineEnd } from "../../widgets/data/text.js"

// The number of characters that are examined to detect the indentation.
const INDENT_SAMPLE = 64 << 10
// For how many ms after Escape the Tab key moves the focus, unless another key is pressed first.
const TAB_RELEASE_MS = 60000
// The maximum number of errors that are marked.
const MAX_MARKS = 100
// The longest line that is highlighted, in characters. Browsers are slow to render a line of thousands of spans.
const LONG_LINE = 5000

/** @type {Record<string, any>} */
const languages = { json: jsonLanguage, yaml: yamlLanguage, xml: xmlLanguage, properties: StreamLanguage.define(properties) }

const colours = HighlightStyle.define([
  { tag: [tags.propertyName, tags.tagName, tags.definition(tags.name)], color: "var(--link)" },
  { tag: [tags.string, tags.attributeValue], color: "var(--good)" },
  { tag: [tags.number, tags.bool, tags.null, tags.atom, tags.keyword, tags.attributeName], color: "var(--warn)" },
  { tag: [tags.comment, tags.meta, tags.processingInstruction], color: "var(--quiet)" },
])

const theme = EditorView.theme({
  "&": { backgroundColor: "var(--card)", border: "1px solid var(--line)", borderRadius: "6px", height: "100%", overflow: "hidden" },
  "&.cm-focused": { outline: "2px solid var(--link)", outlineOffset: "1px" },
  ".cm-scroller": { font: "13px/1.5 var(--mono)" },
  ".cm-content": { caretColor: "var(--ink)" },
  ".cm-gutters": { backgroundColor: "var(--sunk)", color: "var(--quiet)", borderColor: "var(--line)" },
  ".cm-lineNumbers .cm-gutterElement": { minWidth: "34px", padding: "0 6px" },
  ".cm-lineNumbers .wrong": { color: "var(--bad)", fontWeight: "700" },
  ".cm-lineNumbers .wrong::before": { content: "'●'", float: "left" },
  ".cm-wrong": { textDecoration: "underline wavy var(--bad)", backgroundColor: "var(--bad-card)" },
  ".cm-specialChar": { color: "var(--warn)" },
  "&.cm-focused .cm-matchingBracket": { backgroundColor: "var(--pick)" },
  "&.cm-focused .cm-nonmatchingBracket": { backgroundColor: "var(--bad-card)" },
  ".cm-searchMatch": { backgroundColor: "var(--flash)" },
  ".cm-searchMatch-selected": { outline: "2px solid var(--warn)" },
  ".cm-panels": { backgroundColor: "var(--sunk)", color: "var(--ink)", borderColor: "var(--line)" },
  ".cm-panel.cm-search": { padding: "6px 36px 6px 8px", font: "inherit" },
  ".cm-panel.cm-search :is(input, button, label)": { fontSize: "13px", margin: "2px 6px 2px 0" },
  ".cm-panel.cm-search [name=select]": { display: "none" },
  ".cm-panel.cm-search [name=close]": { margin: 0, padding: "2px 8px", fontSize: "16px", color: "inherit" },
  ".cm-textfield, .cm-button": { backgroundColor: "var(--card)", backgroundImage: "none", border: "1px solid var(--line)", borderRadius: "6px", padding: "3px 8px", color: "inherit" },
})

/** The labels of the search panel. */
const phrases = {
  next: "Next", previous: "Previous", "match case": "Match case", regexp: "Regular expression", "by word": "Whole words", replace: "Replace", "replace all": "Replace all", close: "Close",
  Replace: "Replace with",
}

/** Error markers, in the text and on the line numbers. */
const setMarks = StateEffect.define()
const errorLineMarker = new (class extends GutterMarker { elementClass = "wrong" })()
const marks = StateField.define({
  create: () => ({ text: Decoration.none, lines: RangeSet.empty }),
  update({ text, lines }, change) {
    for (const e of change.effects) if (e.is(setMarks)) return e.value
    return { text: text.map(change.changes), lines: lines.map(change.changes) }
  },
  provide: (field) => [EditorView.decorations.from(field, (m) => m.text), gutterLineClass.from(field, (m) => m.lines)],
})

/** Replaces the selection with typed text. Chromium would copy the colour of the replaced text into a style attribute,
 * which violates the content security policy.
 * @param {InputEvent} e @param {EditorView} view */
function typeOverSelection(e, view) {
  if (e.inputType !== "insertText" || !e.cancelable || !e.data || view.state.selection.main.empty) return false
  view.dispatch({ ...view.state.replaceSelection(e.data.replace(/\r\n?/g, "\n")), userEvent: "input.type", scrollIntoView: true })
  return true
}

/** The extensions that do not depend on the text. */
const common = [
  EditorState.lineSeparator.of("\n"), EditorState.phrases.of(phrases), EditorView.lineWrapping, EditorView.clipboardInputFilter.of((text) => text.replace(/\r\n?/g, "\n")),
  lineNumbers(), history(), bracketMatching(), marks, theme, syntaxHighlighting(colours), search({ top: true }),
  highlightSpecialChars({ specialChars: new RegExp(`(?!\t)${invisibleCharacters.source}`, "gu"), render: (code) => h("span", { class: "cm-specialChar" }, visible(String.fromCodePoint(code))) }),
  keymap.of([...searchKeymap.filter((k) => !["Mod-d", "Mod-Shift-l"].includes(k.key || "")), ...historyKeymap, indentWithTab, ...standardKeymap]),
  // A dropped file replaces the whole text. The enclosing Editor handles that, so CodeMirror ignores it.
  EditorView.domEventHandlers({ drop: (e) => !!e.dataTransfer?.files.length, beforeinput: typeOverSelection }),
]

/** Detects the unit of indentation in a text. @param {string} text */
const indentation = (text) => /^(\t| {2,8})\S/m.exec(text.slice(0, INDENT_SAMPLE))?.[1] || "  "

/** Reports whether a text has a line that is too long to highlight. @param {string} text */
function isLong(text) {
  for (let at = 0, end; at < text.length; at = end + 1) {
    end = (text.indexOf("\n", at) + 1 || text.length + 1) - 1
    if (end - at > LONG_LINE) return true
  }
  return false
}

/** @implements {TextArea} */
export class CodeArea {
  /** @param {string} label @param {() => void} onInput called after each change */
  constructor(label, onInput) {
    this.keepsLineEndings = true
    this.yamlParser = yamlParser
    this.language = new Compartment()
    this.indent = new Compartment()
    this.extensions = [common, this.language.of([]), this.indent.of([]), EditorView.contentAttributes.of(editorAttributes(label)), EditorView.updateListener.of((u) => u.docChanged && onInput())]
    this.view = new EditorView({ extensions: this.extensions })
    this.element = h("div", { class: "codearea" }, this.view.dom)
    /** The highlighted language, if any. @type {any} */
    this.highlighted = undefined
    this.eol = "\n"
    // Setting the initial text cannot be undone.
    this.initialized = false
    // Caches the text of a document, so that it is joined only once.
    this.cached = { doc: this.view.state.doc, text: "" }
  }

  get value() {
    const { doc } = this.view.state
    if (doc !== this.cached.doc) this.cached = { doc, text: doc.toString().replaceAll("\n", this.eol) }
    return this.cached.text
  }

  /** Replaces only the range that differs, which preserves the cursor and the undo history. */
  set value(text) {
    const old = this.view.state.doc.toString()
    this.eol = lineEnd(text) || "\n"
    const lines = this.eol === "\n" ? text : text.replaceAll(this.eol, "\n")
    let from = 0
    while (from < old.length && old[from] === lines[from]) from++
    let [to, end] = [old.length, lines.length]
    while (to > from && end > from && old[to - 1] === lines[end - 1]) to--, end--
    const changes = { from, to, insert: this.view.state.toText(lines.slice(from, end)) }
    if (from < to || from < end) this.view.dispatch({ changes, effects: this.indent.reconfigure(indentUnit.of(indentation(lines))), annotations: Transaction.addToHistory.of(this.initialized) })
    this.initialized = true
    this.cached = { doc: this.view.state.doc, text }
  }

  focus() {
    this.view.focus()
  }

  /** Makes the next Tab move the focus instead of indenting. */
  releaseTab() {
    this.view.setTabFocusMode(TAB_RELEASE_MS)
  }

  /** Highlights the syntax of the given kind of text. @param {string} kind */
  highlight(kind) {
    const language = isLong(this.value) ? undefined : languages[kind]
    if (language !== this.highlighted) this.view.dispatch({ effects: this.language.reconfigure(language || []) })
    this.highlighted = language
  }

  /** Returns the range of an error, clamped to the current text. @param {TextError} m */
  errorRange({ line, column }) {
    const { doc } = this.view.state
    const { from, to } = doc.line(Math.min(line, doc.lines))
    const at = Math.min(from + column - 1, to)
    // An error at the end of a line is marked on the preceding character.
    return { line: from, from: at === to && at > from ? at - 1 : at, to: Math.min(at + 1, to) }
  }

  /** Marks the errors in the text. @param {TextError[]} errors */
  mark(errors) {
    const all = errors.slice(0, MAX_MARKS).map((m) => ({ ...this.errorRange(m), message: m.message }))
    if (!all.length && !this.view.state.field(marks).lines.size) return
    const text = all.filter((p) => p.from < p.to).map((p) => Decoration.mark({ class: "cm-wrong", attributes: { title: p.message } }).range(p.from, p.to))
    this.view.dispatch({ effects: setMarks.of({ text: Decoration.set(text, true), lines: RangeSet.of(all.map((p) => errorLineMarker.range(p.line)), true) }) })
  }

  /** @param {TextError} m */
  goTo(m) {
    const { from, to } = this.errorRange(m)
    this.view.dispatch({ selection: { anchor: from, head: to }, effects: EditorView.scrollIntoView(from, { y: "center" }) })
    this.focus()
  }

  find() {
    openSearchPanel(this.view)
  }

  close() {
    this.view.destroy()
  }
}
