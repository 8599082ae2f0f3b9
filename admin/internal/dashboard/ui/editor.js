// The manifest editor: edit YAML, preview the changes, and apply exactly what was previewed.
// The server does all conversions, and manifests stay text here, so no field or digit is lost.

import { APIError, call, can, lockOf, send, unlessMissing, writer } from "./api.js";
import { button, errorMessage, linkButton, pageHeader, section, supervisorLink, withCode } from "./components.js";
import { showToast, withWarnings } from "./dialog.js";
import { isApplicable, planDetails, precondition } from "./diff.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { isStale } from "./health.js";
import { Overrides } from "./overrides.js";
import { refreshNow } from "./poll.js";
import { rolloutPanel } from "./rollout.js";
import { link } from "./routes.js";
import { notify, store } from "./store.js";

const example = `name: pool
selector: round_robin
children:
  - id: worker
    count: 3
    command: /bin/sleep
    args: ["1000"]
`;

const parse = (source) => call("parse-manifest", [], { body: JSON.stringify({ source }) });

/** Texts that are not applied, by route. They outlast a new connection, an expired token and a failed first apply. */
export const drafts = new Map();

/** Returns an app's manifest as {json, etag}, or undefined if it has none. */
async function exportOf(name, revision) {
  const response = await send("export-manifest", [name], { query: { revision, compact: true, timeout: "3s" } }).catch(unlessMissing);
  return response && { json: await response.text(), etag: response.headers.get("ETag")?.match(/\d+\.\d+/)?.[0] }; // a proxy may weaken it
}

class Editor {
  text = "";
  saved = ""; // the text that can be left without asking
  base; // the export of the app from when the text was loaded, or {} if it had none
  busy = "";
  overrides = new Overrides("apply-manifest", () => this.run("preview"));

  constructor([name, revision], signal) {
    Object.assign(this, { name, revision, signal, session: store.session.signal, route: link.editor(name, revision) });
    this.title = name ? `Edit ${name}${revision ? ` from revision ${revision}` : ""}` : "Apply a manifest";
    this.rollout = rolloutPanel(() => this.target(), signal, { rollback: false });
    const draft = drafts.get(this.route);
    if (draft && (draft.text !== draft.saved || !store.supervisors.has(name))) Object.assign(this, draft);
    else if (name && can("export-manifest")) this.run("load");
  }

  target() {
    return this.plan?.manifest.name ?? this.failed ?? this.name;
  }

  hasUnsavedText() {
    return this.text !== this.saved && this.busy !== "apply" && can("apply-manifest");
  }

  discard() {
    drafts.delete(this.route);
    this.saved = this.text;
  }

  /** Runs one step. The text is read-only meanwhile, so a plan always belongs to the visible text. */
  async run(step) {
    if (this.busy) return;
    Object.assign(this, { busy: step, error: undefined });
    notify();
    try {
      await this[step]();
    } catch (error) {
      this.error = this.overrides.offerFor(error);
      if (step === "apply" && this.signal.aborted && !this.session.aborted) showToast(`Apply failed: ${error.message}`, true);
    }
    this.busy = "";
    notify();
  }

  async load() {
    const base = await exportOf(this.name);
    const source = this.revision ? await exportOf(this.name, this.revision) : base;
    this.base ??= base ?? {};
    if (!source) throw new Error(`The cluster has no ${this.revision ? "such revision" : "manifest"} of ${this.name}. Open your file, or paste its text.`);
    const { yaml } = await parse(source.json);
    Object.assign(this, { base: base ?? {}, text: yaml, saved: yaml, plan: undefined });
    this.discard();
  }

  async dryRun({ name, json }) {
    const query = { ...this.overrides.chosen, dry_run: true, timeout: "3s" };
    return this.overrides.offerIn(await call("apply-manifest", [name], { body: json, query }));
  }

  async preview() {
    this.plan = undefined;
    const manifest = await parse(this.text);
    const plan = await this.dryRun(manifest);
    this.plan = { ...plan, manifest, write: writer(), isOutdated: manifest.name === this.name && await this.hasChanged(plan.etag) };
  }

  /** Reports whether the app differs from the one that was loaded. Its etag also changes with each key and reverted apply. */
  async hasChanged(etag) {
    if (!this.base || (etag && etag === this.base.etag)) return false;
    return (await exportOf(this.name))?.json !== this.base.json;
  }

  async apply() {
    const { plan } = this;
    const { name, json } = plan.manifest;
    // Before "cluster upgrade" there are no etags, and a second dry run is the best available check.
    if (!plan.etag && JSON.stringify((await this.dryRun(plan.manifest)).changes) !== JSON.stringify(plan.changes)) return this.previewAgain();
    try {
      const { warnings = [] } = await plan.write("apply-manifest", [name], { body: json, query: this.overrides.chosen, headers: precondition(plan) });
      showToast(withWarnings(`Applied ${name}`, warnings.map((text) => this.overrides.offer(text))), warnings.length > 0);
    } catch (error) {
      if (error.code === "etag_mismatch") return this.previewAgain();
      if (error instanceof APIError) this.plan = undefined; // it may have been applied in part
      if (error.code === "init_failed") this.noteFailure(name, plan.changes[0].action === "create");
      throw error;
    }
    this.discard();
    drafts.delete(link.editor(name));
    refreshNow();
    if (!this.signal.aborted) location.hash = link.supervisor(name);
  }

  /** The cluster keeps no manifest of a failed first apply, so Edit gets it from here. */
  noteFailure(name, isFirst) {
    this.failed = name;
    refreshNow();
    if (!isFirst || this.base?.json) return;
    this.discard();
    drafts.set(link.editor(name), { text: this.text, saved: this.text, base: {} });
  }

  async previewAgain() {
    await this.preview();
    this.plan.followsRefusal = true;
    throw new Error("Nothing was applied, because the app has changed since the preview. Review the updated changes.");
  }

  edit(text) {
    if (!this.busy) Object.assign(this, { text, plan: undefined, error: undefined });
    if (this.hasUnsavedText()) drafts.set(this.route, { text: this.text, saved: this.saved, base: this.base });
    else drafts.delete(this.route);
    notify();
  }

  async openFile(input) {
    if (input.files.length > 0) this.edit(await input.files[0].text());
    input.value = "";
  }

  render() {
    const header = pageHeader(this.name && ["Manifest of ", supervisorLink(this.name)], this.title);
    if (!can("apply-manifest")) return [header, h("p", {}, "Editing manifests requires the operator role.")];
    if (lockOf(this.name ?? "")) return [header, h("p", {}, withCode(`Your token can only read this app: ${lockOf(this.name)}`))];
    const { text, plan } = this;
    const disabled = this.busy !== "" || isStale();
    const target = store.supervisors.get(this.target());
    const applyLabel = plan?.isOutdated && !plan.followsRefusal ? "Apply anyway" : "Apply";
    return [
      header,
      (target?.rollout?.status === "running" || target?.mixed_versions) && this.rollout(),
      target?.status === "stopped" && h("p", { class: "warning" },
        `${target.name} is stopped. Applying starts it without its added children; to keep them, resume it first.`),
      h("div", { class: "editor" },
        h("div", {},
          h("label", { for: "manifest", class: "field" }, "Manifest (YAML or JSON)"),
          h("textarea", { id: "manifest", rows: 22, wrap: "off", spellcheck: "false", autocapitalize: "off", readonly: this.busy !== "",
            value: text, placeholder: !this.name && example, oninput: (e) => this.edit(e.target.value) }),
          h("div", { class: "actions" },
            button("Preview changes", () => this.run("preview"), { class: !plan && "primary", disabled: disabled || text.trim() === "" }),
            h("label", { class: "button" }, "Open file", h("input", { type: "file", accept: ".yaml,.yml,.json", onchange: (e) => this.openFile(e.target) })),
            text === "" && !this.name && button("Insert example", () => this.edit(example)))),
        section(plan ? `${plan.changes.length ? count(plan.changes.length, "change") : "No changes"} to ${plan.manifest.name}` : "Changes", "",
          errorMessage(this.error),
          this.error && this.failed && h("p", {}, linkButton("Logs", link.logs(this.failed))),
          plan?.isOutdated && h("div", { key: "outdated", class: "warning", role: "alert" },
            h("p", {}, `${this.name} has changed since you opened the editor. Applying your text undoes that change, as the list below shows.`),
            button("Discard my text and reload", () => this.run("load"), { disabled })),
          plan ? planDetails(plan) : !this.error && h("p", { class: "muted" }, "Preview the changes before applying them. Children that the manifest omits are removed."),
          h("fieldset", { class: "bare", disabled }, this.overrides.fields()),
          isApplicable(plan) && button(this.busy === "apply" ? "Applying…" : applyLabel, () => this.run("apply"), { class: "primary", disabled }))),
    ];
  }
}

export const editorView = (names, signal) => new Editor(names, signal);
