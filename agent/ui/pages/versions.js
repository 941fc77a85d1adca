// The versions of a key, which may not exist any more. A record has the version that its change has replaced.
import { button, h } from "../dom.js";
import { save } from "../keyfile.js";
import { bytesOf, diff } from "../values.js";
import { fold, grouped, line, omitted, revert, sentence, timeline } from "./changes.js";

/** before is the key as it was before a record: `Old`, or why that is `Omitted`, or neither if it did not exist. */
const before = r => (grouped(r) ? (r.Keys?.[0] ?? { Omitted: "too large" }) : r);

/** @param {import("../app.js").View} view */
export function versions(view) {
  const { data, may, route } = view,
    writes = may("key", "write", route.name);
  const row = (r, i) => {
    const { Old, Omitted } = before(r),
      restorable = writes && Old && Old.ModifyIndex < r.Index; // a transaction may write a key twice
    return line(
      view,
      r,
      sentence(view, r),
      restorable && button("Restore previous…", () => restore(view, r, Old)),
      Omitted ? omitted(Omitted) : fold(view, r, "Diff", () => comparison(view, r, i), i === 0),
    );
  };
  return h(
    "section",
    { "data-key": "versions" },
    h("h2", {}, "Versions"),
    !writes && data.history.records?.length > 0 && h("p", { class: "soft" }, "Restoring needs key:write for this key."),
    timeline(
      view,
      records => records.map(row),
      "The history has no change of this key. It is older, or its prefix is excluded.",
    ),
  );
}

/** comparison shows how the version before a record differs from the next one, or from the current one. */
function comparison(view, r, i) {
  const { data, route } = view,
    { Old } = before(r),
    now = data.entry?.[0],
    next = i > 0 ? before(data.history.records[i - 1]) : { Old: now };
  // Changes are missing if updates are paused, or if the key was excluded for a while.
  const deleted = (r.Keys?.[0] ?? r).Op === "delete",
    known = deleted || next.Old?.ModifyIndex === r.Index,
    current = !known || data.withCurrent?.has(r.id);
  const toggle = () => {
    if (!(data.withCurrent ??= new Set()).delete(r.id)) data.withCurrent.add(r.id);
    view.draw();
  };
  return [
    h("p", { class: "soft" }, "From the previous version to the ", current ? "current one:" : "one of this change:"),
    diff(Old, current ? now : deleted ? undefined : next.Old),
    h(
      "div",
      { class: "row" },
      known && i > 0 && button(current ? "Compare with next" : "Compare with current", toggle),
      Old && button("Download previous", () => save(bytesOf(Old.Value), route.name.split("/").at(-1))),
    ),
  ];
}

function restore(view, r, version) {
  const now = view.data.entry?.[0];
  const unchanged = () => {
    if (view.data.entry?.[0]?.ModifyIndex !== now?.ModifyIndex)
      throw new Error("Another client has changed this key meanwhile. Nothing was restored.");
  };
  revert(view, r, { Key: view.route.name, At: r.Index - 1 }, "Restore", () => [diff(now, version)], unchanged);
}
