// The subset of CodeMirror's types that the web UI needs. The complete types are in its packages.

export interface Range { from: number; to: number }
export interface Line extends Range { number: number; text: string }
export interface Doc { length: number; lines: number; line(n: number): Line; lineAt(at: number): Line; toString(): string }
export type Extension = unknown
/** Creates an extension from a value. */
interface Facet<T> { of(value: T): Extension; from<F>(field: StateField<F>, get: (value: F) => any): Extension }
interface Effect<T> { is(type: EffectType<any>): boolean; value: T }
interface EffectType<T> { of(value: T): Effect<T> }
interface Changed { changes: unknown; docChanged: boolean; effects: Effect<any>[] }
export interface Spec {
  changes?: { from: number; to?: number; insert?: unknown }
  selection?: { anchor: number; head?: number }
  effects?: Effect<any>
  annotations?: unknown
  userEvent?: string
  scrollIntoView?: boolean
}

export class Compartment { of(e: Extension): Extension; reconfigure(e: Extension): Effect<unknown> }
export class StateField<T> {
  static define<T>(of: { create(): T; update(value: T, change: Changed): T; provide?(field: StateField<T>): Extension[] }): StateField<T>
}
export const StateEffect: { define<T = any>(): EffectType<T> }
export const Transaction: { addToHistory: { of(is: boolean): unknown } }
export interface EditorState { doc: Doc; selection: { main: Range & { anchor: number; head: number; empty: boolean } }; field<T>(field: StateField<T>): T; toText(text: string): unknown; replaceSelection(text: string): Spec }
export const EditorState: { lineSeparator: Facet<string>; phrases: Facet<Record<string, string>> }

export class EditorView {
  constructor(config: { extensions: Extension })
  dom: HTMLElement
  contentDOM: HTMLElement
  state: EditorState
  dispatch(spec: Spec): void
  focus(): void
  destroy(): void
  setTabFocusMode(ms: number): void
  static lineWrapping: Extension
  static decorations: Facet<Marks<Mark>>
  static contentAttributes: Facet<Record<string, string>>
  static clipboardInputFilter: Facet<(text: string) => string>
  static updateListener: Facet<(update: Changed) => void>
  static theme(rules: Record<string, Record<string, string | number>>): Extension
  static domEventHandlers(on: { drop(e: DragEvent): boolean; beforeinput(e: InputEvent, view: EditorView): boolean }): Extension
  static scrollIntoView(at: number, how: { y: "center" }): Effect<unknown>
}

/** Values attached to ranges of the text. */
export interface Marks<T> { size: number; map(changes: unknown): Marks<T> }
interface Placed<T> { value: T }
export class Mark { range(from: number, to?: number): Placed<Mark> }
export class GutterMarker { elementClass: string; range(at: number): Placed<GutterMarker> }
export const Decoration: { none: Marks<Mark>; mark(how: { class: string; attributes?: Record<string, string> }): Mark; set(all: Placed<Mark>[], sort: boolean): Marks<Mark> }
export const RangeSet: { empty: Marks<any>; of<T>(all: Placed<T>[], sort: boolean): Marks<T> }
export const gutterLineClass: Facet<Marks<GutterMarker>>

export interface Key { key?: string }
export const keymap: Facet<Key[]>
export const historyKeymap: Key[]
export const searchKeymap: Key[]
export const standardKeymap: Key[]
export const indentWithTab: Key
export const indentUnit: Facet<string>

export function bracketMatching(): Extension
export function highlightSpecialChars(how: { specialChars: RegExp; render(code: number): HTMLElement }): Extension
export function history(): Extension
export function lineNumbers(): Extension
export function openSearchPanel(view: EditorView): boolean
export function search(how: { top: boolean }): Extension
export function syntaxHighlighting(style: HighlightStyle): Extension

type Tag = { readonly tag: unique symbol }
export const tags: Record<"propertyName" | "tagName" | "name" | "string" | "attributeValue" | "attributeName" | "number" | "bool" | "null" | "atom" | "keyword" | "comment" | "meta" | "processingInstruction", Tag> &
  { definition(of: Tag): Tag }
export class HighlightStyle { static define(rules: { tag: Tag[]; color: string }[]): HighlightStyle }
export const StreamLanguage: { define(mode: unknown): Extension }
export const properties: unknown
export const jsonLanguage: Extension
export const xmlLanguage: Extension
export const yamlLanguage: Extension

interface YamlNode { range: number[]; source?: string; value?: unknown; anchor?: string; items?: { key?: YamlNode }[] }
interface YamlDocument { errors: { pos: number[]; message: string }[] }
export const yamlParser: {
  parseAllDocuments(text: string, options: Record<"prettyErrors" | "uniqueKeys" | "intAsBigInt", boolean>): YamlDocument[]
  visit(doc: YamlDocument, visitor: Record<"Alias" | "Value", (key: unknown, node: YamlNode) => void>): void
  isScalar(node: YamlNode): boolean
}
