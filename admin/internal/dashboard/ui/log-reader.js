// Reads a command's log in polls and splits it into lines.

import { send } from "./api.js";
import { withLists } from "./overrides.js";
import { eventsOf, store } from "./store.js";

const initialLines = 1000;
const linesAfterSkip = 200;
const maxPollSize = 1 << 20; // a command that writes more between two polls is skipped ahead
const maxLineLength = 16 << 10;
const pollTimeout = 15_000;

export class LogReader {
  cursor = "";
  partial = ""; // the unterminated last line
  decoder = new TextDecoder();

  /** peers is the number of readers that share a pane. */
  constructor(args, query, peers = 1) {
    Object.assign(this, { args, query, tail: Math.ceil(initialLines / peers) });
  }

  /** Returns the log from all nodes as a Blob. The server notes in it what is missing. */
  async download() {
    const { run, timestamps } = this.query;
    const log = await (await send("read-logs", this.args, { query: { run, timestamps, whole: true } })).blob();
    const removed = new Set(eventsOf(this.args.join("/")).flatMap((e) => e.node ?? []).filter((node) => !store.nodes.has(node)));
    return new Blob([...[...removed].map((node) => `[supnode] any output on node ${node} is missing, because it was removed\n`), log]);
  }

  /** Returns the new lines, each {text, note}. */
  async read(signal) {
    const { records, truncated } = await this.fetchRecords(signal);
    const lines = [];
    for (const { after, data, note } of records) {
      this.cursor = after ?? this.cursor;
      if (data) this.addOutput(lines, data);
      if (note) this.addNote(lines, withLists(note));
    }
    this.removed = !truncated && !records.at(-1)?.alive;
    if (truncated) {
      this.addNote(lines, "Output was skipped to keep up. Download the log to see all of it.");
      Object.assign(this, { tail: this.resumed ? linesAfterSkip : Math.floor(this.tail / 4), cursor: "", decoder: new TextDecoder() });
    }
    return lines;
  }

  async fetchRecords(signal) {
    this.resumed = this.cursor !== "";
    const response = await send("read-logs", this.args, {
      headers: { Accept: "application/x-ndjson" }, signal: AbortSignal.any([signal, AbortSignal.timeout(pollTimeout)]),
      query: { ...this.query, poll: true, timeout: "200ms", after: this.cursor, lines: this.tail },
    });
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let text = "";
    while (text.length <= maxPollSize) {
      const { done, value } = await reader.read();
      if (done) break;
      text += value;
    }
    await reader.cancel();
    return { records: text.split("\n").slice(0, -1).map((line) => JSON.parse(line)), truncated: text.length > maxPollSize };
  }

  addOutput(lines, base64) {
    const binary = atob(base64);
    const bytes = new Uint8Array(binary.length);
    for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
    const parts = (this.partial + this.decoder.decode(bytes, { stream: true })).split("\n");
    this.partial = parts.at(-1).length > maxLineLength ? "" : parts.pop();
    for (const text of parts) lines.push({ text });
    this.lastNote = "";
  }

  addNote(lines, text) {
    if (text === this.lastNote) return; // every poll reports an unreachable node again
    if (this.partial) lines.push({ text: this.partial });
    lines.push({ text, note: true });
    Object.assign(this, { partial: "", lastNote: text });
  }
}
