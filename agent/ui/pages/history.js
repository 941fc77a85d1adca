// What has changed in the datacenter, newest first.
import { button, h, link } from "../dom.js";
import { distinct, filters } from "../filters.js";
import { to } from "../route.js";
import { tokenName } from "../tokens.js";
import { folded, kinds, runs, timeline } from "./changes.js";

const param = (r, name) => r.query.get(name) ?? "";

/** named is the one subject that the page is about. A search replaces it. */
const named = r => (param(r, "search") ? "" : param(r, "name"));

export const title = r =>
  "History" +
  (named(r) && " of " + named(r)) +
  ["service", "node"].map(name => param(r, name) && ` of the ${name} ${param(r, name)}`).join("");
export const trail = r =>
  (param(r, "service") || param(r, "node") || named(r)) && [link(to("history"), "All changes")];
export const records = r => ({
  ...Object.fromEntries(["kind", "accessor", "service", "node"].map(name => [name, param(r, name)])),
  name: named(r),
  prefix: param(r, "search"),
  diff: "true",
  deletions: param(r, "only") === "deletions" ? "true" : "",
});

/** @param {import("../app.js").View} view */
export function draw(view) {
  const feed = view.data.history,
    accessor = distinct([param(view.route, "accessor"), ...(feed.records ?? []).map(r => r.Accessor)]);
  const labels = { ...Object.fromEntries(accessor.map(id => [id, tokenName(view, id)])), ...kinds };
  const toggle = () => {
    feed.paused = !feed.paused;
    view.draw();
  };
  return [
    h(
      "div",
      { class: "toolbar" },
      filters(
        view,
        { kind: Object.keys(kinds), only: ["deletions"], accessor },
        { only: "all changes", ...(accessor.length > 0 && { accessor: "all" }) },
        { ...labels, search: "Name begins with", only: "Show", accessor: "Token" },
      ),
      feed.records && button(feed.paused ? "Resume updates" : "Pause updates", toggle),
    ),
    timeline(view, records => runs(records).flatMap(run => folded(view, run)), "The history has no such change."),
  ];
}
