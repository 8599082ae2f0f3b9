import { can } from "./api.js";
import { linkButton, pageHeader } from "./components.js";
import { link } from "./routes.js";
import { ChildTable } from "./tree.js";

export function childrenView(_, signal) {
  const table = new ChildTable({}, signal);
  return {
    title: "Children",
    render: () => [pageHeader("", "Children", can("apply-manifest") && linkButton("Apply a manifest", link.editor())), table.render()],
    afterRender: () => table.afterRender(),
  };
}
