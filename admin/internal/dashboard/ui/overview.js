// The overview: overall status, problems, apps, nodes, ports and recent events.

import { rebalanceAction } from "./actions.js";
import { appList } from "./apps.js";
import { icon, muted, section } from "./components.js";
import { h } from "./dom.js";
import { EventFeed } from "./event-feed.js";
import { summarize } from "./event-text.js";
import { eventRow } from "./events.js";
import { failovers } from "./failovers.js";
import { childCount, clock, count, number, preciseDuration } from "./format.js";
import { clusterCounts, describeCounts, headline, isStale, problems } from "./health.js";
import { NodeCards } from "./node-cards.js";
import { portSection } from "./ports.js";
import { problemList } from "./problems.js";
import { link } from "./routes.js";
import { store } from "./store.js";

const limit = 12; // rows in each list

export function overviewView(_, signal) {
  const cards = new NodeCards(signal);
  const feed = new EventFeed();
  return {
    render() {
      const { title, level } = headline();
      return [
        h("header", { class: `summary ${level}` }, h("h1", { tabindex: -1 }, icon(level), title), h("p", { class: "muted" }, totals())),
        problemList(problems()),
        appList(),
        section("Nodes", rebalanceAction(), !isStale() && failoverSummary(), cards.render()),
        portSection(store.ports.slice(0, limit)),
        recentEvents(feed),
      ];
    },
    afterRender: (root) => cards.afterRender(root),
  };
}

function totals() {
  if (isStale()) return "The current state of nodes and children is unknown.";
  const up = [...store.nodes.values()].filter((n) => n.status === "up" || n.status === "draining").length;
  return `${up}/${store.nodes.size} nodes up, ${describeCounts(clusterCounts(), "children ready")}`;
}

function failoverSummary() {
  const { byEvent, duplicates, starts } = failovers();
  const failures = [...byEvent.values()];
  if (!failures.some((f) => f.affected > 0)) return "";
  const missing = failures.reduce((sum, f) => sum + f.missing, 0);
  const allowsDuplicates = store.events.some((e) => e.type === "child_disconnected"); // which events cannot reveal
  return h("p", { class: "muted lost-nodes" }, `${count(failures.length, "node failure")} since ${clock(store.events[0].time)}. `,
    missing > 0 ? `${childCount(missing)} not restarted. `
      : failures.some((f) => f.recovered > 0) && `Slowest recovery: ${preciseDuration(Math.max(...failures.map((f) => f.recovery)))} after detection. `,
    duplicates > 0 ? h("b", { class: "shortfall" }, `${count(duplicates, "duplicate")} recorded!`)
      : !allowsDuplicates && `No duplicates recorded in ${count(starts, "start")}.`);
}

const summaries = new WeakMap(); // by list of events

function recentEvents(feed) {
  const events = feed.events();
  if (!summaries.has(events)) summaries.set(events, summarize(events, limit));
  return section("Recent events", h("a", { href: link.events() }, "All events"), feed.notice(),
    h("ol", { ...feed.props, class: "recent" }, summaries.get(events).map(summaryRow)));
}

const summaryRow = ({ event, children, times, since: first }) => eventRow(event, {}, muted(children.size > 1
  ? `, and ${number(children.size - 1)} more in ${event.supervisor}`
  : times > 1 && !event.attempt && `, ${number(times)} times since ${clock(first)}`));
