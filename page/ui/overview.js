// The first view: is all well? If not, what, where, why and since when. Then where everything runs, and what has happened.

import { childrenOf, cluster, workers } from "./store.js";
import { h } from "./dom.js";
import { sinceWords, troubles, verdict } from "./health.js";
import { link } from "./routes.js";
import { losses, took } from "./failovers.js";
import { button, empty, glyph, intensity, strategy, toNode } from "./components.js";
import { Places } from "./node-cards.js";
import { alike, kinds, moodOf, tell } from "./event-text.js";
import { brief, clock, count, now, number, span, tally } from "./format.js";
import { actsOn } from "./actions.js";
import { offer } from "./offer.js";

const shown = 12; // of troubles, supervisors and events

export function overview() {
  const places = new Places();
  return {
    title: () => verdict(troubles()).says,
    see() {
      const all = troubles();
      const { says, mood } = verdict(all);
      return [
        h("header", { class: `verdict ${mood}` }, h("h1", { tabindex: -1 }, glyph(mood), says), h("p", { class: "quiet" }, summary(mood))),
        all.length > 0 && h("ul", { class: "troubles", "aria-label": "What is wrong" }, all.slice(0, shown).map(trouble)),
        all.length > shown && h("p", { class: "more" }, h("a", { href: link.children("trouble") }, `and ${all.length - shown} more`)),
        h("section", { "aria-labelledby": "where" },
          h("div", { class: "head" }, h("h2", { id: "where" }, "Nodes"), offer("rebalance") && button("Even out", () => actsOn.cluster.rebalance())), lost(), places.see()),
        h("div", { class: "columns" }, supervisors(), lately()),
      ];
    },
    after: (root) => places.after(root),
  };
}

function summary(mood) {
  if (!cluster.loaded) return "";
  const up = [...cluster.nodes.values()].filter((n) => n.status === "up" || n.status === "draining").length;
  const last = cluster.events.findLast(kinds.trouble.has);
  const quiet = last && mood === "well" ? `; the last trouble was ${span(now() - Date.parse(last.time))} ago` : "";
  return `${count(up, "node")} up, ${tally(workers()).says}${quiet}`;
}

/** lost says how the cluster has stood the losses of nodes that are known. */
function lost() {
  const { all, twice, starts } = losses();
  const over = [...all.values()].filter((l) => l.lost > 0 && l.missing === 0);
  if (over.length === 0) return "";
  const longest = Math.max(...over.map(took));
  return h("p", { class: "quiet lost-nodes" }, `${count(all.size, "loss of a node", "losses of nodes")} since ${clock(cluster.events[0].time)}; all children ran again ${brief(longest)} later at most. `,
    twice.length === 0 ? `Of ${count(starts, "start")} none was of a child that still ran.` : h("b", { class: "some" }, `${count(twice.length, "child", "children")} ran twice at a time!`));
}

function trouble(t) {
  return h("li", { key: t.key, class: `trouble ${t.level}` },
    glyph(t.level),
    h("div", {},
      h("a", { href: t.href, class: "what" }, t.what),
      t.where && [" on ", toNode(t.where)],
      t.times > 1 && h("span", { class: "times" }, `${t.times} times`),
      t.why && h("p", { class: "why" }, t.why)),
    h("p", { class: "since" }, sinceWords(t)));
}

function supervisors() {
  const all = [...cluster.supervisors.values()].filter((s) => s.status !== "stopped" || s.reason === "max_restarts_exceeded");
  return h("section", { "aria-labelledby": "sups" },
    h("div", { class: "head" }, h("h2", { id: "sups" }, "Supervisors"), h("a", { href: link.children() }, "All children")),
    cluster.loaded && all.length === 0 && empty("Nothing is supervised yet. ", offer("apply") && h("a", { href: link.apply() }, "Apply a manifest"), offer("apply") && "."),
    h("ul", { class: "sups" }, all.slice(0, shown).map((s) => {
      const { all: well, short } = tally(childrenOf(s.name));
      return h("li", { key: s.name, style: { "--depth": String(s.name.split("/").length - 1) } },
        strategy(s.strategy), h("a", { href: link.supervisor(s.name), class: "name" }, s.name),
        h("span", { class: well ? "quiet" : "some" }, s.status === "running" ? short : s.status), intensity(s));
    })),
    all.length > shown && h("p", { class: "more" }, h("a", { href: link.children() }, `and ${all.length - shown} more`)));
}

function lately() {
  return h("section", { "aria-labelledby": "lately" },
    h("div", { class: "head" }, h("h2", { id: "lately" }, "Lately"), h("a", { href: link.events() }, "All events")),
    h("ol", { class: "lately" }, alike(cluster.events, shown).map(({ e, more, times, since }) => h("li", { key: e.id },
      h("time", { datetime: e.time }, clock(e.time)), glyph(moodOf(e)), h("span", {}, tell(e),
        more.size > 1 ? `, and ${count(more.size - 1, "other")} of ${e.supervisor}` : times > 1 && !e.attempt && h("span", { class: "quiet" }, `, ${number(times)} times since ${clock(since)}`))))));
}
