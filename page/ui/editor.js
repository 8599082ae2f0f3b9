// Make a supervisor as a manifest says: first what that would change, then the change.

import { offer } from "./offer.js";
import { change } from "./api.js";
import { changed } from "./store.js";
import { h } from "./dom.js";
import { tell } from "./dialog.js";
import { layout, manifestOf } from "./manifest.js";
import { link } from "./routes.js";
import { button, glyph } from "./components.js";
import { count } from "./format.js";

const example = layout({ name: "pool", children: [{ id: "w1", behavior: "exec", args: [{ command: "/bin/sleep", args: ["1000"] }] }] });

export function apply([name]) {
  const head = name ? `Change ${name}` : "Apply a manifest";
  let reading = name !== undefined;
  let stopped = false;
  let text = "";
  let plan; // the differences, of the text as it is
  let failed;
  let busy = "";
  const send = async (dry) => {
    failed = undefined;
    busy = dry ? "Looking" : "Under way";
    changed();
    try {
      const manifest = parse(text);
      const done = await change("PUT", ["v1", "supervisors", manifest.name], { body: text, query: dry ? { dry_run: "true" } : {} });
      if (dry) {
        plan = { ...done, name: manifest.name };
      } else {
        tell(`${manifest.name} is as the manifest says`);
        location.hash = link.supervisor(manifest.name);
      }
    } catch (error) {
      failed = error;
    }
    busy = "";
    changed();
  };
  const edit = (to) => {
    text = to;
    plan = failed = undefined;
    changed();
  };
  if (name) {
    manifestOf(name).then((now) => (now ? text === "" && edit(layout(now)) : (stopped = true)), (error) => (failed = error)).finally(() => {
      reading = false;
      changed();
    });
  }
  return {
    title: () => head,
    see: () => (!offer("apply") ? [h("h1", { tabindex: -1 }, head), h("p", {}, "Your token may look, not change.")] : [
      h("header", { class: "title" }, h("h1", { tabindex: -1 }, head)),
      h("p", {}, "The supervisor becomes as the manifest says: what it does not name stops, what is new starts, what differs restarts, all else runs on. You see the differences first."),
      name && !reading && h("p", { class: "quiet" }, stopped ? `${name} has stopped, and what it ran is not kept: open its manifest to start it again.` : `This is how ${name} is now: change it here.`),
      h("label", { for: "manifest", class: "field" }, "Manifest, as JSON"),
      h("textarea", { id: "manifest", rows: 20, spellcheck: "false", value: text, placeholder: example, oninput: (e) => edit(e.target.value) }),
      h("div", { class: "acts" },
        h("label", { class: "button" }, "Open a file", h("input", { type: "file", accept: ".json,application/json", onchange: async (e) => edit(await e.target.files[0].text()) })),
        text === "" && !reading && button("Begin with an example", () => edit(example)),
        button(busy || "Show what would change", () => send(true), { class: plan ? "" : "main", disabled: busy !== "" || text.trim() === "" })),
      failed && problem(failed),
      plan && differences(plan, busy, () => send(false)),
    ]),
  };
}

function parse(text) {
  let manifest;
  try {
    manifest = JSON.parse(text);
  } catch (error) {
    throw new Error(`This is not JSON: ${error.message}`);
  }
  if (typeof manifest?.name !== "string" || manifest.name === "") throw new Error('The manifest needs a name: "name": "pool"');
  return manifest;
}

const problem = (error) => h("div", { class: "failed", role: "alert" }, h("p", {}, error.message),
  h("ul", {}, (error.problem?.errors ?? []).map((e) => h("li", {}, h("code", {}, e.location), ` ${e.message}`))));

const acts = {
  create: () => ["well", "The supervisor is started"],
  stop: (c) => ["bad", `${c.child} is stopped and removed`],
  set: (c) => ["moves", `${c.fields.join(", ")}${c.to === undefined ? " changes" : `: ${JSON.stringify(c.from ?? null)} becomes ${JSON.stringify(c.to)}`}`],
  reorder: () => ["moves", "The start order changes; nothing restarts for it"],
  start: (c) => ["well", `${c.child} is started`],
  restart: (c) => ["odd", `${c.child} is restarted: its ${c.fields.join(", ")} differ`],
};

function differences(plan, busy, act) {
  const n = plan.changes.length;
  return h("section", { "aria-labelledby": "plan" },
    h("h2", { id: "plan" }, n === 0 ? `${plan.name} is already as the manifest says` : `${count(n, "change")} of ${plan.name}`),
    h("ul", { class: "changes" }, plan.changes.map((c) => {
      const [mood, says] = acts[c.action](c);
      return h("li", {}, glyph(mood), says);
    })),
    (plan.warnings ?? []).map((w) => h("p", { class: "says odd" }, w)),
    n > 0 && h("button", { type: "button", class: "main", onclick: act, disabled: busy !== "" }, busy || (n === 1 ? "Make this change" : "Make these changes")));
}
