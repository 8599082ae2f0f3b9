// What a command writes, as it writes it, wherever it runs.

import { request, Refused } from "./api.js";
import { changed } from "./store.js";
import { offer } from "./offer.js";
import { seen, whileSeen } from "./seen.js";
import { texts } from "./stream.js";
import { plain } from "./format.js";

const first = 200; // lines from before
const most = 2000; // lines that stay on the page
const longest = 16 << 10; // letters of a line that has no end; more are shown as another line
const beat = 100; // ms between two drawings of a log that flows; where one takes long they are rarer
const glance = 50; // ms that a drawing may take: the next one has as many lines
const least = 50; // lines of a drawing
const wide = 2 << 10; // letters that wait to be read for each of them; what is older than that would never be seen
const patience = 10_000; // for the last words of a child, and before they are asked for again, in ms
const pause = 1000; // before a log that broke off is taken up again, in ms

/** Log follows a child's output in an element until end; of a node, if one is named, it is what was written there. */
export class Log {
  constructor(element, supervisor, id, { node, timestamps }, say) {
    Object.assign(this, { element, say, after: "", ended: new AbortController(), waiting: [], size: 0, rest: "", fresh: [], beat, many: most });
    this.path = ["v1", "supervisors", supervisor, "children", id, "logs"];
    this.query = { node, ...(timestamps && { timestamps: "true" }), ...(!node && { follow: "true" }) };
    this.decoder = new TextDecoder();
    this.read();
  }

  end() {
    this.ended.abort();
    clearTimeout(this.timer);
  }

  async read() {
    const { signal } = this.ended;
    while (!signal.aborted) {
      await seen(signal);
      const attended = whileSeen(signal);
      this.catchUp();
      try {
        const answer = await request(this.path, {
          headers: { Accept: "application/x-ndjson" }, signal: attended, query: { ...this.query, ...(this.after ? { after: this.after } : { lines: first }) },
        });
        this.say("");
        let text = "";
        for await (const piece of texts(answer.body)) {
          const lines = (text + piece).split("\n");
          text = lines.pop();
          for (const l of lines) if (l) this.take(l);
        }
        return this.say(this.query.node ? "" : "The child is no more; this was its last output.");
      } catch (error) {
        if (signal.aborted) return;
        if (attended.aborted) continue;
        if (error instanceof Refused && error.code !== "no_leader" && error.code !== "busy" && error.code !== "node_unreachable") return this.say(error.message);
        this.say("The log broke off; trying again.");
        await new Promise((later) => setTimeout(later, pause));
      }
    }
  }

  /** take keeps a record for the next drawing: a command may write faster than a page can read. */
  take(record) {
    this.waiting.push(record);
    this.size += record.length;
    while (this.size > this.many * wide && this.waiting.length > 1) {
      this.size -= this.waiting.shift().length;
      this.torn = true;
    }
    this.timer ??= setTimeout(() => this.show(), this.beat);
  }

  /** catchUp reads the records that have come. */
  catchUp() {
    for (const record of this.waiting) {
      const { after, data, note } = JSON.parse(record);
      this.after = after || this.after;
      if (data) this.add(bytes(data));
      if (note) {
        if (this.rest) this.fresh.push({ text: this.rest });
        this.rest = "";
        this.fresh.push({ text: note, kind: "note" });
      }
    }
    this.waiting = [];
    this.size = 0;
    this.fresh = this.fresh.slice(-most);
  }

  add(data) {
    if (this.torn) { // what comes begins in the middle of a line
      this.decoder = new TextDecoder();
      this.rest = "";
      data = data.subarray(data.indexOf(10) + 1);
    }
    this.torn = false;
    const lines = (this.rest + this.decoder.decode(data, { stream: true })).split("\n");
    this.rest = lines.pop();
    if (this.rest.length > longest) lines.push(this.rest), this.rest = "";
    for (const text of lines) this.fresh.push({ text });
  }

  show() {
    const began = performance.now();
    this.catchUp();
    const { element } = this;
    const atEnd = element.scrollHeight - element.scrollTop - element.clientHeight < 40;
    this.open?.remove();
    const lines = this.fresh.splice(0, this.many).map(line);
    this.open = this.rest && this.fresh.length === 0 ? line({ text: this.rest }) : undefined; // a line that has no end yet
    for (let spare = element.childElementCount + lines.length - most; spare > 0 && element.firstChild; spare--) element.firstChild.remove();
    element.append(...lines, ...(this.open ? [this.open] : []));
    if (atEnd) element.scrollTop = element.scrollHeight;
    const drawn = () => {
      if (this.ended.signal.aborted) return;
      const took = performance.now() - began;
      this.beat = Math.max(beat, 5 * took);
      this.many = Math.round(Math.min(most, 2 * this.many, Math.max(least, (this.many * glance) / took)));
      this.timer = this.waiting.length + this.fresh.length > 0 ? setTimeout(() => this.show(), this.beat) : undefined;
    };
    document.hidden ? drawn() : requestAnimationFrame(() => setTimeout(drawn)); // the frame is drawn then
  }
}

function bytes(data) {
  const letters = atob(data);
  const all = new Uint8Array(letters.length);
  for (let i = 0; i < all.length; i++) all[i] = letters.charCodeAt(i);
  return all;
}

const words = new Map(); // of children that are no more, by incarnation

/** lastWords are the last line that a child wrote which is no more, as soon as it is read. e is the event that told its end. */
export function lastWords({ supervisor, child, incarnation }) {
  const key = `${supervisor}/${child} ${incarnation}`;
  if (!words.has(key) && offer("logs")) {
    words.set(key, "");
    request(["v1", "supervisors", supervisor, "children", child, "logs"], { headers: { Accept: "application/x-ndjson" }, query: { lines: 1 }, signal: AbortSignal.timeout(patience) })
      .then((answer) => answer.text()).then((text) => {
        const { data } = text.split("\n").filter(Boolean).map((l) => JSON.parse(l)).findLast((r) => r.data) ?? {};
        if (data) words.set(key, plain(new TextDecoder().decode(bytes(data))).trim());
        changed();
      }, () => setTimeout(() => words.delete(key), patience));
  }
  return words.get(key) ?? "";
}

function line({ text, kind = "" }) {
  const l = document.createElement("div");
  l.className = kind;
  l.textContent = plain(text) || "\u200b";
  return l;
}
