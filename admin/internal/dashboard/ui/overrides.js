// The server's refusals and warnings advise flags of the CLI. This module puts the page's controls in their place.

import { checkbox } from "./components.js";
import { notify } from "./store.js";

// For each flag, its parameter, its label, and the operations that take it.
const flags = {
  "--force": ["force", "Force", ["apply-manifest", "rollback-supervisor", "scale-set", "restart-supervisor"]],
  "--allow-data-loss": ["allow_data_loss", "Allow data loss", ["apply-manifest", "rollback-supervisor"]],
  "--new-volumes": ["new_volumes", "Use new volumes", ["apply-manifest"]],
  "--pull": ["pull", "Pull images", ["apply-manifest"]],
  "--yes": ["with_volumes", "Give up the volumes", ["remove-node"]],
  "--expand-secrets": ["expand_secrets", "Expand secrets", ["upgrade-cluster"]],
};

// The flags for which a page always has a list, and the advice that is dropped if an operation has no such checkbox.
const lists = [
  [/with --node\b/g, "under “Node”"],
  [/with --at ID\b/g, "under “Backup”"],
  [/pass --at (\w+)/g, "choose $1 under “Backup”"],
  [/add --node ([\w-]+)/g, "choose $1 as the log source"],
  [/, apply with --new-volumes to start empty|, or pass --allow-data-loss| \(--force accepts the outage\)/g, ""],
];

/** Rewrites the advice in a text to name the page's lists. */
export const withLists = (text) => lists.reduce((result, [flag, advice]) => result.replace(flag, advice), text);

/** The checkboxes of one operation. Each appears once the server has advised its flag. */
export class Overrides {
  offered = new Map(); // labels by parameter
  chosen = {}; // parameters

  /** onchange is called when a checkbox has changed. */
  constructor(op, onchange = notify) {
    Object.assign(this, { op, onchange });
  }

  /** Offers the flags that a text advises, and returns the text with their labels. */
  offer(text) {
    return withLists(text.replace(/`[^`]*`|(pass |add |apply with )?(--[a-z-]+)/gi, (whole, verb, flag) => {
      const [parameter, label, operations] = flags[flag] ?? [];
      if (!operations?.includes(this.op)) return whole;
      this.offered.set(parameter, label);
      return `${verb ? "select " : ""}“${label}”`;
    }));
  }

  /** Applies offer to an error, and returns it. */
  offerFor(error) {
    error.message = this.offer(error.message);
    return error;
  }

  /** Applies offer to the result of a dry run. */
  offerIn(plan) {
    return { ...plan, refused: plan.refused && this.offer(plan.refused), warnings: plan.warnings?.map((text) => this.offer(text)) };
  }

  fields() {
    return [...this.offered].map(([parameter, label]) => checkbox(label, this.chosen[parameter] === true, (checked) => {
      this.chosen = { ...this.chosen, [parameter]: checked || undefined };
      this.onchange();
    }));
  }
}
