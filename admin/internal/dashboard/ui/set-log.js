// The merged log of a replica set, or of all commands in a supervisor's tree.

import { call, can } from "./api.js";
import { empty, errorMessage, notFound, nothing, pageHeader, supervisorLink } from "./components.js";
import { number } from "./format.js";
import { LogReader } from "./log-reader.js";
import { LogPane } from "./log.js";
import { resource } from "./poll.js";
import { inTree, keyOf, store, workers } from "./store.js";

const maxMembers = 20; // each costs a request per poll
const maxListedLogs = 1000; // by the server
const parallel = 3; // a browser has six connections to a host
const stamp = /^\d{4}-\d\d-\d\dT[\d:.]+Z /;

/** Reads like a LogReader, with each line prefixed by its child. */
class MergedReader {
  readers = new Map();
  partial = "";

  /** members returns the children to follow, each {label, args}, and everyMember those to download. */
  constructor(members, everyMember, { timestamps }) {
    Object.assign(this, { members, everyMember, timestamps });
  }

  async read(signal) {
    const members = this.members();
    for (const { label, args } of members.filter((m) => !this.readers.has(m.label))) {
      this.readers.set(label, new LogReader(args, { timestamps: true }, members.length));
    }
    const [queue, lines] = [[...this.readers], []];
    await Promise.all(Array.from({ length: parallel }, async () => {
      while (queue.length > 0) lines.push(await this.readOne(...queue.shift(), signal));
    }));
    for (const label of this.readers.keys()) if (!members.some((m) => m.label === label)) this.readers.delete(label);
    this.partial = [...this.readers].filter(([, r]) => r.partial).map(([label, r]) => this.format(label, r.partial)).join("\n");
    return lines.flat().sort((a, b) => (a.time > b.time) - (a.time < b.time));
  }

  /** A failure becomes a note, so that it does not hide the other children. */
  async readOne(label, reader, signal) {
    const lines = await reader.read(signal).catch((error) => {
      const notes = [];
      reader.addNote(notes, `Cannot read the log: ${error.message}`);
      return notes;
    });
    let time = ""; // a line without a time stays behind its predecessor
    return lines.map(({ text, note }) => ({ note, time: time = text.match(stamp)?.[0] ?? time, text: this.format(label, text) }));
  }

  /** The label follows the last \r, which would erase it. */
  format(label, text) {
    const time = this.timestamps ? text.match(stamp)?.[0] ?? "" : "";
    return `${time}${label} | ${text.replace(stamp, "").split("\r").findLast(Boolean) ?? ""}`;
  }

  /** Returns the whole logs, one child after the other. */
  async download() {
    const { members, missing } = await this.everyMember();
    const logs = missing.map((text) => `[supnode] ${text}\n`);
    for (const { label, args } of members) {
      const log = await new LogReader(args, { timestamps: this.timestamps }).download().catch((error) => `[supnode] this log is missing: ${error.message}\n`);
      logs.push(`==> ${label} <==\n`, log, "\n");
    }
    return new Blob(logs);
  }
}

export function setLogView([supervisor, set], signal) {
  const name = set ? `${supervisor}/${set}` : supervisor;
  const asMember = (path) => ({ label: path.slice(supervisor.length + 1), args: [path.slice(0, path.lastIndexOf("/")), path.split("/").at(-1)] });
  const current = () => workers().filter((c) => c.behavior === "exec"
    && (set ? c.supervisor === supervisor && c.replica_of === set : inTree(c.supervisor, supervisor))).map(keyOf);
  const isSelected = (path) => !set || (path.startsWith(name) && /^(\.\d+|@[^/]+)$/.test(path.slice(name.length)));
  const listLogs = async () => (await call("list-logs", [supervisor])).commands;
  // An app that has stopped, or has failed to start, has only its logs.
  const former = resource(5000, signal, async () => (can("list-logs") && current().length === 0 ? (await listLogs()).filter(isSelected) : undefined));
  const commands = () => (current().length > 0 ? current() : former.value ?? []);

  const everyMember = async () => {
    const missing = [];
    const logged = await listLogs().catch((error) => {
      missing.push(`the logs of removed children are missing: ${error.message}`);
      return [];
    });
    if (logged.length >= maxListedLogs) missing.push("the logs of some removed children may be missing");
    return { missing, members: [...new Set([...current(), ...logged.filter(isSelected)])].map(asMember) };
  };
  const log = new LogPane(name, (query) => new MergedReader(() => commands().slice(0, maxMembers).map(asMember), everyMember, query), signal);
  return {
    title: `Logs of ${name}`,
    render() {
      const total = commands().length;
      if (!store.supervisors.has(supervisor) && former.value?.length === 0) return notFound(`Supervisor ${supervisor}`);
      return [
        pageHeader(["Logs in ", supervisorLink(supervisor)], set ?? "All commands"),
        can("read-logs") ? log.render([]) : empty("Your token cannot read logs."),
        errorMessage(former.error),
        total === 0 && former.value && nothing("There are no logs here."),
        total > maxMembers && empty(`Showing the first ${maxMembers} of ${number(total)} commands. Download has all of them.`),
      ];
    },
  };
}
