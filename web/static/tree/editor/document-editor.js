// The editor for a subtree as YAML. It shows the server's plan before saving, and writes only the keys that the user
// changed or removed.

import { visiblePath } from "../../connection/path.js"
import { asProblem, errorMessage, Problem } from "../../connection/problems.js"
import { diffView } from "../../widgets/data/text-diff.js"
import { openDialog } from "../../widgets/dialog.js"
import { fill, h } from "../../widgets/dom.js"
import { checkWritable } from "../../widgets/helpers.js"
import { Preview } from "../../widgets/plan.js"
import { applyDocument, describeConflict, documentCurl, planDocument, planView } from "../actions/document.js"
import { MAX_CHILDREN } from "../znode/children.js"
import { conflictDialog } from "./conflict.js"
import { Editor } from "./editor.js"

/** @param {string} text @returns {Draft & {text: string}} */
const draftOf = (text) => ({ text, bytes: new TextEncoder().encode(text), gzipped: false })

export class DocumentEditor extends Editor {
  // Whether a save has had an unknown outcome since the base was read.
  mayBeSaved = false

  /** Loads the document. If that fails, it shows the error and closes the editor. */
  async start() {
    this.busy = true
    try {
      const [base] = await Promise.all([this.read(), this.loadArea(`YAML of ${visiblePath(this.path)}`)])
      this.continueFrom(base, base.text)
    } catch (err) {
      if (this.stopped) return
      this.app.shell.showError(err)
      this.close()
    }
    this.busy = false
  }

  /** Reads the current document. That of a deleted subtree is empty and has no ETag. */
  async read() {
    const { api } = this.app
    const { epoch } = api
    const response = await api.request("GET", api.url("/v1/documents", this.path, { format: "yaml" })).catch((err) => {
      if (asProblem(err).code !== "no_node") throw err
    })
    return { ...draftOf(response ? await response.text() : ""), etag: response ? response.etag : "", version: 0, epoch }
  }

  /** Continues editing a text with a new base. @param {Editor["base"]} base @param {string} text */
  continueFrom(base, text) {
    this.base = base
    this.mayBeSaved = false
    this.showDraft(draftOf(text))
  }

  describe() {
    this.kind = "yaml"
    this.kinds.hidden = true
    this.title.textContent = "Each key is a znode. Removing a key deletes its znode. Ephemerals are left alone, and comments are not stored."
  }

  /** Ignores the reads of the top znode. Saving detects a change to any edited key. */
  changed() {}

  /** Returns the write that saves the text. */
  write() {
    return { path: this.path, base: this.base.text || {}, document: this.area.value }
  }

  curl() {
    const body = "jq -n --rawfile base OLD.yaml --rawfile document NEW.yaml '{$base, $document}'"
    return [`${body} | ${documentCurl(this.app, this.write(), "-")}`]
  }

  /** Shows the plan and offers to apply it. */
  review() {
    if (this.busy || !checkWritable(this.app)) return
    if (!this.dirty()) return void this.app.shell.toast("No changes to save.")
    this.busy = true
    fill(this.notice)
    const write = this.write()
    const diff = diffView(this.base.text || "", this.area.value)
    const edits = h("details", null, h("summary", { class: "quiet" }, "Your edits to the text"), diff)
    /** @param {unknown} err */
    const fail = (err) => {
      if (preview.closed || this.stopped) return
      dialog.close()
      if (describeConflict(err)) void this.conflict(err)
      else this.showError(err)
    }
    const preview = new Preview(async () => {
      const plan = await this.plan(write).catch(fail)
      return { content: plan && [planView(plan), edits], value: plan ? plan.changes.length > 0 : undefined }
    })
    /** @param {Action} action @param {boolean} hasChanges */
    const apply = async (action, hasChanges) => {
      if (!hasChanges) return
      try {
        await applyDocument(this.app, action, write)
      } catch (err) {
        this.mayBeSaved ||= action.mayBeApplied
        if (!describeConflict(err) || action.signal.aborted) throw err
        return fail(err)
      }
      // Keep any edits that were made during the write.
      this.base = { ...this.base, ...draftOf(write.document) }
      if (!this.stopped && write.document === this.area.value) this.close()
    }
    const dialog = openDialog({
      title: "Apply changes?",
      wide: true,
      preview,
      body: [preview.element],
      buttons: [{ label: "Apply", kind: "main", focused: true, run: apply }],
      closed: () => this.dialogClosed(),
    })
  }

  /** @param {ReturnType<DocumentEditor["write"]>} write */
  async plan(write) {
    // The user must see that the cluster was wiped, even if the edited keys look the same.
    if (this.base.epoch !== this.app.api.epoch) throw new Problem({ code: "bad_version" })
    return planDocument(this.app, write)
  }

  /** @param {unknown} err */
  showError(err) {
    fill(this.notice, h("p", { class: "problem" }, errorMessage(err)))
  }

  /** Explains a conflict. An ephemeral can cause one, although no version of the text shows it. @param {unknown} err */
  async explain(err) {
    if (this.mayBeSaved) return "The subtree has changed, probably because your earlier save was applied after all."
    const [path] = asProblem(err).body.paths || []
    const page = path && await this.app.api.get("/v1/children", path, { query: { limit: MAX_CHILDREN, include: "stat" } }).catch(() => null)
    return page?.children.some((/** @type {Znode} */ c) => c.stat.ephemeral_owner)
      ? `Nothing was written: ${visiblePath(path)} has changed, or cannot be removed because it has ephemeral children.`
      : describeConflict(err)
  }

  /** Reads the current document and asks how to merge it with the text. @param {unknown} [cause] */
  async conflict(cause) {
    this.busy = true
    try {
      const [theirs, reason] = await Promise.all([this.read(), this.explain(cause)])
      if (this.stopped) return
      conflictDialog({ base: this.base.text || "", mine: this.area.value, theirs: theirs.text, binary: false, closed: () => this.dialogClosed(),
        about: theirs.etag ? `${reason} Merge the changes, and then save again.`
          : "The subtree was deleted while you were editing. Saving your version creates it again, without its ACLs.",
        take: () => this.continueFrom(theirs, theirs.text), merge: (text) => this.continueFrom(theirs, text) })
    } catch (err) {
      this.showError(err)
      this.dialogClosed()
    }
  }
}
