// The manifest editor: edit YAML, preview the changes, and apply exactly what was previewed.
// The server does all conversions, and manifests stay text here, so no field or digit is lost.

import { APIError, call, can, send, writer } from "./api.js";
import { button, errorMessage, pageHeader, section, supervisorLink } from "./components.js";
import { showToast } from "./dialog.js";
import { isApplicable, planDetails, precondition } from "./diff.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { isStale } from "./health.js";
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
const dryRun = ({ name, json }) => call("apply-manifest", [name], { body: json, query: { dry_run: true, timeout: "3s" } });

class Editor {
  text = "";
  busy = "";

  constructor([name, revision], signal) {
    Object.assign(this, { name, revision, signal, session: store.session.signal });
    this.title = name ? `Edit ${name}${revision ? ` from revision ${revision}` : ""}` : "Apply a manifest";
    if (name && can("export-manifest")) this.run("load");
  }

  /** Runs one step. The text is read-only meanwhile, so a plan always belongs to the visible text. */
  async run(step) {
    if (this.busy) return;
    Object.assign(this, { busy: step, error: undefined });
    notify();
    try {
      await this[step]();
    } catch (error) {
      this.error = error;
      if (step === "apply" && this.signal.aborted && !this.session.aborted) showToast(`Apply failed: ${error.message}`, true);
    }
    this.busy = "";
    notify();
  }

  async load() {
    const response = await send("export-manifest", [this.name], { query: { revision: this.revision, compact: true, timeout: "3s" } });
    this.text = (await parse(await response.text())).yaml;
  }

  async preview() {
    this.plan = undefined;
    const manifest = await parse(this.text);
    this.plan = { ...await dryRun(manifest), manifest, write: writer() };
  }

  async apply() {
    const { plan } = this;
    const { name, json } = plan.manifest;
    // Before "cluster upgrade" there are no etags, and a second dry run is the best available check.
    if (!plan.etag && JSON.stringify((await dryRun(plan.manifest)).changes) !== JSON.stringify(plan.changes)) return this.outdated();
    try {
      const { warnings = [] } = await plan.write("apply-manifest", [name], { body: json, headers: precondition(plan) });
      showToast([`Applied ${name}`, ...warnings].join(". Warning: "), warnings.length > 0);
    } catch (error) {
      if (error.code === "etag_mismatch") return this.outdated();
      if (error instanceof APIError) this.plan = undefined; // it may have been applied in part
      throw error;
    }
    refreshNow();
    if (!this.signal.aborted) location.hash = link.supervisor(name);
  }

  async outdated() {
    await this.preview();
    throw new Error("Nothing was applied, because the supervisor changed after the preview. Review the updated changes.");
  }

  edit(text) {
    if (!this.busy) Object.assign(this, { text, plan: undefined, error: undefined });
    notify();
  }

  async openFile(input) {
    if (input.files.length > 0) this.edit(await input.files[0].text());
    input.value = "";
  }

  render() {
    const header = pageHeader(this.name && ["Manifest of ", supervisorLink(this.name)], this.title);
    if (!can("apply-manifest")) return [header, h("p", {}, "Editing manifests requires the operator role.")];
    const { text, plan } = this;
    const disabled = this.busy !== "" || isStale();
    const target = store.supervisors.get(plan?.manifest.name ?? this.name);
    return [
      header,
      (target?.rollout?.status === "running" || target?.mixed_versions) && rolloutPanel(target),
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
          plan ? planDetails(plan) : !this.error && h("p", { class: "muted" }, "Preview the changes before applying them. Children that the manifest omits are removed."),
          isApplicable(plan) && button(this.busy === "apply" ? "Applying…" : "Apply", () => this.run("apply"), { class: "primary", disabled }))),
    ];
  }
}

export const editorView = (names, signal) => new Editor(names, signal);
