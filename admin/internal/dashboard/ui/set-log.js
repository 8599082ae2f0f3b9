// The merged log of a replica set, or of all commands in a supervisor's tree.

import { can } from "./api.js";
import { empty, notFound, pageHeader, supervisorLink } from "./components.js";
import { number } from "./format.js";
import { LogReader } from "./log-reader.js";
import { LogPane } from "./log.js";
import { inTree, keyOf, store, workers } from "./store.js";

const maxMembers = 20; // each costs a request per poll
const parallel = 3; // a browser has six connections to a host
const stamp = /^\d{4}-\d\d-\d\dT[\d:.]+Z /;

/** Reads like a LogReader, with each line prefixed by its child. */
class MergedReader {
  readers = new Map();
  partial = "";

  /** members returns the current children, each {label, args}. */
  constructor(members, { timestamps }) {
    Object.assign(this, { members, timestamps });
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
    const logs = [];
    for (const { label, args } of this.members()) logs.push(`==> ${label} <==\n`, await new LogReader(args, { timestamps: this.timestamps }).download(), "\n");
    return new Blob(logs);
  }
}

export function setLogView([supervisor, set], signal) {
  const name = set ? `${supervisor}/${set}` : supervisor;
  const commands = () => workers().filter((c) => c.behavior === "exec"
    && (set ? c.supervisor === supervisor && c.replica_of === set : inTree(c.supervisor, supervisor)));
  const members = () => commands().slice(0, maxMembers).map((c) => ({ label: keyOf(c).slice(supervisor.length + 1), args: [c.supervisor, c.id] }));
  const log = new LogPane(name, (query) => new MergedReader(members, query), signal);
  return {
    title: `Logs of ${name}`,
    render() {
      if (!store.supervisors.has(supervisor)) return notFound(`Supervisor ${supervisor}`);
      const total = commands().length;
      return [
        pageHeader(["Logs in ", supervisorLink(supervisor)], set ?? "All commands"),
        can("read-logs") ? log.render([]) : empty("Logs require the operator role."),
        total === 0 && empty("There are no commands here."),
        total > maxMembers && empty(`Showing the first ${maxMembers} of ${number(total)} commands. To read all, run supnode logs ${name}.`),
      ];
    },
  };
}
