// The confirmation dialog and the toast that reports an action's result.

import { writer } from "./api.js";
import { button, errorMessage, withCode } from "./components.js";
import { h, render } from "./dom.js";
import { isStale } from "./health.js";
import { refreshNow } from "./poll.js";
import { notify, store, subscribe } from "./store.js";

const dialog = document.getElementById("confirm");
const toast = document.getElementById("toast");
let current; // the action that the dialog shows
let toastTimer;

/**
 * Asks before an action. run(write) performs it and returns a message. fields renders extra content,
 * label the text of the button, and ready reports whether the action can be confirmed yet. A local action needs no leader.
 */
export function confirmAction({ title, text, label, danger, local, dismiss = "Cancel", run, fields = () => "", ready = () => true }) {
  current = { title, text, label, danger, local, dismiss, run, fields, ready, write: writer(), sent: false, busy: false };
  render(dialog);
  render(dialog, form(current));
  dialog.showModal();
  // A stray space would tick a checkbox, such as the one that kills a child.
  if (document.activeElement.type === "checkbox") dialog.querySelector(".buttons button").focus();
}

subscribe(() => dialog.open && render(dialog, form(current)));

const isUnavailable = (action) => !action.local && isStale();
const canSubmit = (action) => !action.busy && !isUnavailable(action) && action.ready();

const form = (action) => h("form", { onsubmit: (event) => submit(event, action) },
  h("h2", { id: "confirm-title" }, action.title),
  h("p", {}, action.text),
  action.fields(),
  action.busy && h("p", { class: "muted", role: "status" }, "The request has been sent. Closing this dialog does not cancel it."),
  !action.busy && isUnavailable(action) && h("p", { class: "failed" }, "Changes are unavailable until the leader can be reached."),
  errorMessage(action.error),
  h("div", { class: "buttons" },
    button(action.sent ? "Close" : action.dismiss, () => dialog.close()),
    h("button", { type: "submit", class: action.danger ? "danger" : "primary", disabled: !canSubmit(action) },
      action.busy ? "Working…" : action.label())));

async function submit(event, action) {
  event.preventDefault();
  if (!canSubmit(action)) return;
  Object.assign(action, { sent: true, busy: true, error: undefined });
  render(dialog, form(action));
  const { signal } = store.session;
  const visible = () => dialog.open && current === action;
  try {
    const message = await action.run(action.write);
    if (message) showToast(message, message.includes(warningMark));
    if (visible()) dialog.close();
  } catch (error) {
    action.error = error;
    if (!visible() && !signal.aborted) showToast(`${action.title}: ${error.message}`, true);
  }
  action.busy = false;
  refreshNow();
  notify();
}

const warningMark = ". Warning: ";

/** Adds the server's warnings to a message. */
export const withWarnings = (message, warnings = []) => [message, ...warnings].join(warningMark);

/** Shows a message for a few seconds, or until it is dismissed if sticky. */
export function showToast(text, sticky) {
  render(toast, h("p", {}, withCode(text), sticky && button("Dismiss", clearToast)));
  clearTimeout(toastTimer);
  if (!sticky) toastTimer = setTimeout(clearToast, 6000);
}

export const clearToast = () => render(toast);
