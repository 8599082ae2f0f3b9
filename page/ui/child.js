// One child: how it is, what it writes, where it has run and how it ended, and what it was told to be.

import { actsOn, again } from "./actions.js";
import { offer } from "./offer.js";
import { read, request } from "./api.js";
import { changed, cluster } from "./store.js";
import { h } from "./dom.js";
import { happenings } from "./events.js";
import { sinceWords, troubleOf } from "./health.js";
import { layout } from "./manifest.js";
import { missing } from "./children.js";
import { Log } from "./log.js";
import { button, empty, facts, glyph, state, toNode, toSupervisor } from "./components.js";
import { brief, clock, count, exitWords, now, plain, span } from "./format.js";

const runsShown = 12;
const keptAgain = 2000; // ms between two looks at what a child keeps
const following = "*"; // the log of no single node

export function child([supervisor, id]) {
  const key = `${supervisor}/${id}`;
  const history = happenings((e) => e.supervisor === supervisor && e.child === id);
  let whole; // the record with its spec
  let seen = 0; // the state that it is from
  let kept = ""; // its checkpoint
  let log;
  let says = "";
  const logged = { node: "", timestamps: false }; // which log
  const look = async () => {
    const c = cluster.children.get(key);
    if (!c || c.index === seen) return;
    seen = c.index;
    try {
      whole = await read(["v1", "supervisors", supervisor, "children", id], { consistency: "stale" });
      changed();
    } catch {
      seen = 0; // it is gone, which the list will tell, or the node is; then there is another look
    }
  };
  const recall = async () => {
    if (document.hidden || !offer("checkpoint") || !cluster.children.has(key)) return;
    try {
      const answer = await request(["v1", "supervisors", supervisor, "children", id, "checkpoint"], { query: { consistency: "stale" }, signal: AbortSignal.timeout(keptAgain) });
      kept = await answer.text();
      changed();
    } catch {
      // the child is gone or the node is, which is told elsewhere
    }
  };
  recall();
  const timer = setInterval(recall, keptAgain); // no event tells that it is another
  const which = () => {
    const nodes = [...new Set(runsOf(key).map((r) => r.node))].sort();
    return h("div", { class: "which" },
      h("label", {}, h("input", { type: "checkbox", checked: logged.timestamps, onchange: (e) => {
        logged.timestamps = e.target.checked;
        changed();
      } }), "Times"),
      nodes.length > 1 && h("select", { "aria-label": "Which log", onchange: (e) => {
        logged.node = e.target.value === following ? "" : e.target.value;
        changed();
      } }, h("option", { value: following }, "As it is written"), nodes.map((n) => h("option", { key: n, value: n }, `What it wrote on ${n}`))));
  };
  const output = () => offer("logs") && h("section", { "aria-labelledby": "log" },
    h("div", { class: "head" }, h("h2", { id: "log" }, "Log"), which()),
    h("div", { key: JSON.stringify(logged), class: "log", role: "log", "aria-live": "off", tabindex: 0, "aria-label": `Output of ${key}`, own: true, made: (e) => {
      log?.end();
      log = new Log(e, supervisor, id, { ...logged }, (text) => {
        says = text;
        changed();
      });
    } }),
    says && h("p", { class: "quiet" }, says));
  return {
    title: () => key,
    see() {
      const c = cluster.children.get(key);
      if (!c) return [missing(`Child ${key}`), cluster.loaded && runsOf(key).length > 0 && [output(), h("h2", {}, "Runs"), runs(key), h("h2", {}, "What has happened"), history.see()]];
      look();
      const trouble = troubleOf(c);
      return [
        h("header", { class: "title" },
          h("div", {}, h("p", { class: "kind" }, "Child of ", toSupervisor(supervisor)), h("h1", { tabindex: -1 }, id)),
          h("div", { class: "acts" },
            offer("restart") && button(again(c), () => actsOn.child.restart(c)),
            offer("stop") && c.status !== "stopped" && button("Stop", () => actsOn.child.stop(c)),
            offer("signal") && c.status === "running" && c.behavior === "exec" && button("Signal", () => actsOn.child.signal(c)),
            offer("terminate") && button("Remove", () => actsOn.child.terminate(c), { class: "danger" }))),
        h("p", { class: `says ${trouble ? trouble.level : ""}` }, trouble
          ? [glyph(trouble.level), `It ${trouble.what}`, trouble.times > 1 && `, ${count(trouble.times, "time")} so far`, `. ${sinceWords(trouble)}`]
          : [state(c), c.node && [" on ", toNode(c.node)], c.started_at && c.status === "running" && ` since ${clock(c.started_at)}, for ${span(now() - Date.parse(c.started_at))}`]),
        c.retry_at && c.status === "backoff" && h("p", { class: "quiet" }, `The next start is in ${span(Date.parse(c.retry_at) - now())}.`),
        c.status === "pending" && h("p", {}, c.pending_reason),
        whole?.last_exit && h("section", { class: "exit", "aria-label": "Last end" },
          h("p", {}, `The last one ${exitWords(whole.last_exit)}, ${clock(whole.last_exit.at)}`),
          whole.last_exit.detail?.includes("\n") && h("pre", {}, plain(whole.last_exit.detail)),
          whole.last_exit.output && h("pre", {}, plain(whole.last_exit.output))),
        c.behavior === "exec" && output(),
        h("div", { class: "columns" },
          h("section", {}, h("h2", {}, "Runs"), runs(key)),
          h("section", {}, kept && [h("h2", {}, "State that it keeps"), h("pre", { class: "kept" }, stateOf(kept))], h("h2", {}, "Spec"), whole ? spec(whole) : "")),
        h("h2", {}, "What has happened"), history.see(),
      ];
    },
    end() {
      clearInterval(timer);
      log?.end();
    },
  };
}

/** stateOf is a checkpoint for people: JSON is laid out. */
function stateOf(kept) {
  try {
    return layout(JSON.parse(kept));
  } catch {
    return plain(kept);
  }
}

/** runsOf are where and when a child has run, as the events that are still known tell it. */
function runsOf(key) {
  const all = [];
  for (const e of cluster.events) {
    if (`${e.supervisor}/${e.child}` !== key) continue;
    if (e.type === "child_started" || e.type === "child_restarted") all.push({ node: e.node, from: e.time, incarnation: e.incarnation });
    if (e.type !== "child_stopped") continue;
    const run = all.at(-1);
    if (run?.incarnation === e.incarnation) Object.assign(run, { to: e.time, end: e });
    else all.push({ node: e.node, to: e.time, end: e, incarnation: e.incarnation }); // its start failed, or is no longer known
  }
  return all;
}

function runs(key) {
  const last = runsOf(key).slice(-runsShown).reverse();
  if (last.length === 0) return empty("None that is still known.");
  const longest = Math.max(...last.map(length));
  return h("ol", { class: "runs" }, last.map((r) => h("li", { key: r.incarnation },
    toNode(r.node),
    h("span", { class: `length ${r.end ? "" : "on"}`, style: { "--part": String(length(r) / longest) } }),
    h("span", {}, r.from ? `${clock(r.from)}, ${brief(length(r))}` : clock(r.to)),
    h("span", { class: r.end?.reason === "error" ? "bad" : "quiet" }, r.end ? exitWords(r.end) : "runs"))));
}

const length = (r) => (r.from ? (r.to ? Date.parse(r.to) : now()) - Date.parse(r.from) : 0) + 1;

/** spec is what the child was told to be. */
function spec(c) {
  const how = typeof c.selector === "string" ? c.selector : JSON.stringify(c.selector);
  return [
    facts(["Behavior", h("code", {}, c.behavior)], ["Restart", c.restart], ["Placed by", how], ["Stops within", c.shutdown_timeout], ["Incarnation", c.incarnation && h("code", {}, String(c.incarnation))],
      ["Restarts", String(c.restart_count)], ["Names", c.names?.join(", ")]),
    c.args.length > 0 && h("pre", {}, c.args.map((a) => layout(a)).join("\n")),
  ];
}
