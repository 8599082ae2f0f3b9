// The server's plan for an action in a dialog. The action is bound to the version that was planned.

import { call } from "./api.js";
import { errorMessage } from "./components.js";
import { h } from "./dom.js";
import { notify } from "./store.js";

/** Returns the options of a dry run with a body, for the operations that take dry_run as a parameter. */
export const dryRun = (body) => ({ body, query: { dry_run: true, timeout: "3s" } });

export class Plan {
  latest = {}; // {result, error} of the newest dry run

  /** request returns the options that make op a dry run, or a promise of them. */
  constructor(op, args, overrides, request) {
    Object.assign(this, { op, args, overrides, request });
    overrides.onchange = () => this.update();
    this.update();
  }

  /** The result of the dry run for the current input, once there is one. */
  get result() {
    return this.latest.result;
  }

  /** Reports whether the app has changed since the first plan that the user saw. */
  get isOutdated() {
    return this.result !== undefined && this.result.etag !== this.first.etag;
  }

  /** Plans again, after the input has changed. */
  async update() {
    const latest = (this.latest = {});
    notify();
    try {
      const options = await this.request();
      const query = { ...options.query, ...this.overrides.chosen };
      latest.result = this.overrides.offerIn(await call(this.op, this.args, { ...options, query }));
      this.first ??= latest.result;
    } catch (error) {
      latest.error = this.overrides.offerFor(error);
    }
    notify();
  }

  /** Plans again after a refusal, which tells the user of any change. */
  restart() {
    this.first = undefined;
    this.update();
  }

  /** describe renders the result. */
  render(describe) {
    return errorMessage(this.latest.error) || (this.result ? describe(this.result) : h("p", {}, "Planning…"));
  }
}
