// Before anything is changed the page says what will happen, and asks. What came of it is said too.

import { draw, h } from "./dom.js";
import { button } from "./components.js";

const dialog = document.getElementById("ask");
const news = document.getElementById("news");

/**
 * ask shows a question: title, says (what will happen), does (the button's words), act (what carries it out and may answer words for a
 * person). more() is asked for what belongs to the question anew whenever again() is called: a field, a list.
 */
export function ask({ title, says, does, danger, act, more, ready = () => true }) {
  let state = { busy: false, failed: "" };
  const close = () => dialog.close();
  const again = () => see();
  const carryOut = async (event) => {
    event.preventDefault();
    if (state.busy || !ready()) return;
    state = { busy: true, failed: "" };
    see();
    try {
      const done = await act();
      close();
      tell(done ?? `${title}: done`);
    } catch (error) {
      state = { busy: false, failed: error.message };
      see();
    }
  };
  const see = () => draw(dialog, h("form", { key: title, method: "dialog", onsubmit: carryOut },
    h("h2", { id: "asked" }, title),
    [says].flat().map((s) => h("p", {}, s)),
    more && more(again),
    state.failed && h("p", { class: "failed", role: "alert" }, state.failed),
    h("div", { class: "answers" },
      button(does ? "Cancel" : "Close", close),
      does && h("button", { type: "submit", class: danger ? "danger" : "main", disabled: state.busy || !ready() }, state.busy ? "Under way" : does))));
  draw(dialog);
  see();
  if (!dialog.open) dialog.showModal();
  return again;
}

let forget;

/** tell says something for a while. */
export function tell(says) {
  draw(news, h("p", {}, says));
  clearTimeout(forget);
  forget = setTimeout(() => draw(news), 6000);
}
