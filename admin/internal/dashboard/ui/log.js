// The log pane: follows the output of commands, with search and download.

import { button, checkbox, searchField, section, select } from "./components.js";
import { showToast } from "./dialog.js";
import { h, render } from "./dom.js";
import { count, number, sanitize } from "./format.js";
import { poll } from "./poll.js";
import { param, setParam } from "./routes.js";
import { notify, store } from "./store.js";

const maxLines = 2000;
const maxCharacters = 400_000;
const bottomSlack = 20; // px

export class LogPane {
  lines = [];
  nextID = 0;
  following = true;

  /** open returns a LogReader, or the like, for a query. */
  constructor(key, open, signal) {
    Object.assign(this, { key, open, signal });
  }

  /** nodes are those on which the child is known to have run. */
  render(nodes) {
    const query = { node: param("node"), run: param("run"), timestamps: param("timestamps") !== "" };
    if (this.element && this.search !== param("q")) this.draw();
    const toolbar = h("div", { class: "toolbar" },
      !this.following && button("Follow", () => this.scrollToEnd()),
      query.run && button("All runs", () => setParam("run", "")),
      searchField("Search log"),
      (nodes.length > 1 || query.node) && select("Log source", [["", "Current node"], ...nodes.map((n) => [n, n])], query.node, (n) => setParam("node", n)),
      checkbox("Timestamps", query.timestamps, (on) => setParam("timestamps", on && "1")),
      button("Download", () => this.download()));
    return section(query.run ? `Log of run ${query.run}` : "Log", toolbar,
      h("div", { key: JSON.stringify(query), class: "log", role: "log", tabindex: 0, "aria-live": "off", "aria-label": `Output of ${this.key}`,
        unmanaged: true, ref: (element) => this.attach(element, query), onscroll: () => this.onScroll() }),
      this.search && h("p", { class: "muted" }, `${count(this.matches, "match", "matches")} in the last ${number(this.lines.length)} lines`),
      this.error && h("p", { class: "muted" }, `Cannot read the log: ${this.error}`));
  }

  attach(element, query) {
    this.attachment?.abort();
    const reader = this.open(query);
    Object.assign(this, { element, reader, lines: [], following: true, scrollTop: 0, attachment: new AbortController() });
    const signal = AbortSignal.any([this.signal, this.attachment.signal]);
    const resize = new ResizeObserver(() => this.following && this.scrollToEnd()); // lines wrap differently
    resize.observe(element);
    signal.addEventListener("abort", () => resize.disconnect());
    poll(500, signal, async () => {
      if (document.hidden || (reader.removed && (query.run || !store.children.has(this.key)))) return;
      try {
        const { partial } = reader;
        const lines = await reader.read(signal);
        if (!signal.aborted && (lines.length > 0 || partial !== reader.partial)) this.append(lines);
        this.error = "";
      } catch (error) {
        if (!signal.aborted) this.error = error.message;
      }
    });
  }

  append(lines) {
    const added = lines.slice(-maxLines).map(({ text, note }) => ({ id: this.nextID++, note, text: sanitize(text.slice(-maxCharacters / 4)) }));
    const all = [...this.lines, ...added].slice(-maxLines);
    let size = 0;
    this.lines = all.slice(all.findLastIndex((line) => (size += line.text.length) > maxCharacters) + 1);
    this.draw();
  }

  draw() {
    this.onScroll(); // its event may still be queued
    this.search = param("q");
    const pattern = this.search && new RegExp(`(${this.search.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i");
    const all = this.reader.partial ? [...this.lines, { id: "partial", text: sanitize(this.reader.partial) }] : this.lines;
    const shown = pattern ? all.filter((line) => pattern.test(line.text)) : all;
    this.matches = shown.length;
    render(this.element, shown.map((line) => (pattern ? lineElement(line, pattern) : line.vnode ??= lineElement(line))));
    if (this.following) this.scrollToEnd();
  }

  scrollToEnd() {
    this.element.scrollTop = this.element.scrollHeight;
    this.onScroll();
  }

  /** Only scrolling up stops following; growing content does not. */
  onScroll() {
    const { scrollTop, scrollHeight, clientHeight } = this.element;
    const following = scrollHeight - scrollTop - clientHeight < bottomSlack || (this.following && scrollTop >= this.scrollTop);
    if (following !== this.following) notify();
    Object.assign(this, { following, scrollTop });
  }

  async download() {
    try {
      const href = URL.createObjectURL(await this.reader.download());
      Object.assign(document.createElement("a"), { href, download: `${this.key.replaceAll("/", "-")}.log` }).click();
      setTimeout(() => URL.revokeObjectURL(href), 10_000);
    } catch (error) {
      if (!this.signal.aborted) showToast(`Download failed: ${error.message}`, true);
    }
  }
}

const lineElement = ({ id, text, note }, pattern) => h("div", { key: id, class: note && "note" },
  pattern ? text.split(pattern).map((part, i) => (i % 2 ? h("mark", {}, part) : part)) : text);
