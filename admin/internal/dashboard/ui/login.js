import { token } from "./api.js";
import { withCode } from "./components.js";
import { h } from "./dom.js";
import { store } from "./store.js";
import { connect } from "./sync.js";

export function loginView() {
  const rejected = token.get() !== "";
  const reason = store.error?.message ?? "";
  token.set("");
  const submit = (e) => {
    e.preventDefault();
    token.set(e.target.elements.token.value.trim());
    connect();
  };
  return {
    title: "Log in",
    render: () => h("form", { class: "login", onsubmit: submit },
      h("h1", { tabindex: -1 }, "Log in"),
      rejected && h("p", { class: "failed", role: "alert" },
        reason.includes(" expired on ") ? `The ${reason}.` : "The token is invalid or has been revoked."),
      h("label", { for: "token" }, "Token"),
      h("input", { id: "token", name: "token", type: "password", autocomplete: "off", required: true, pattern: "[ -~]+",
        ref: (e) => queueMicrotask(() => e.focus()) }),
      h("button", { type: "submit", class: "primary" }, "Log in"),
      h("p", { class: "muted" }, withCode("Use the token in `cluster/admin.token`, or create one with `supnode token create NAME --role ROLE`. It is stored only until you close this tab."))),
  };
}
