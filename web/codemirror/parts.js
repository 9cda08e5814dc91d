// The parts of CodeMirror and of the YAML parser that the editor uses.

import { isScalar, parseAllDocuments, visit } from "yaml"

export const yamlParser = { isScalar, parseAllDocuments, visit }
export { history, historyKeymap, indentWithTab, standardKeymap } from "@codemirror/commands"
export { jsonLanguage } from "@codemirror/lang-json"
export { xmlLanguage } from "@codemirror/lang-xml"
export { yamlLanguage } from "@codemirror/lang-yaml"
export { HighlightStyle, StreamLanguage, bracketMatching, indentUnit, syntaxHighlighting } from "@codemirror/language"
export { properties } from "@codemirror/legacy-modes/mode/properties"
export { openSearchPanel, search, searchKeymap } from "@codemirror/search"
export { Compartment, EditorState, RangeSet, StateEffect, StateField, Transaction } from "@codemirror/state"
export { Decoration, EditorView, GutterMarker, gutterLineClass, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view"
export { tags } from "@lezer/highlight"
