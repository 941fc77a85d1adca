// A form for a record of the cluster as JSON. What the servers manage themselves is not in it.
import { attempt } from "./api.js";
import { button, confirm, h } from "./dom.js";
import { nothing } from "./rights.js";
import { cancel, editor } from "./editor.js";

const ofServers = [
  "CreateIndex",
  "ModifyIndex",
  "Hash",
  "CreateTime",
  "Namespace",
  "Partition",
  "SourceNS",
  "DestinationNS",
];

/** text writes a record for people. @param {any} record */
const text = record =>
  JSON.stringify(record, (name, value) => (ofServers.includes(name) || value === null ? undefined : value), 2);

/**
 * jsonForm edits a record, and deletes it.
 * @param {import("./app.js").View} view
 * @param {{now: any, blank: any, language: string, write: boolean, list: string, save: (record: any, base: any) =>
 *   Promise<string | void>, remove?: (base: any) => Promise<any>, loses: string}} what blank is a new record, or null;
 *   save returns where to go next, if that is not the list; loses says what a deletion means
 */
export function jsonForm(view, { now, blank, language, write, list, save, remove, loses }) {
  const base = (view.data.base ??= now ?? blank);
  if (!base) return nothing("It does not exist any more, or your token may not see it.");
  const changed = now && now.ModifyIndex !== base.ModifyIndex;
  if (!write) return h("pre", { class: "value", tabindex: 0, "aria-label": "Record" }, text(now ?? base));
  const submit = e => {
    e.preventDefault();
    const typed = e.target.elements.record.value;
    const work = async () => {
      if (changed) throw new Error("Another client has changed this meanwhile. Copy your text, and reload the page.");
      return save(JSON.parse(typed), base);
    };
    attempt(view, work, next => next || list);
  };
  const erase = async () => {
    if (remove && (await confirm("Delete this?", [loses], "Delete"))) attempt(view, () => remove(base), list);
  };
  return h(
    "form",
    { onsubmit: submit },
    changed && h("p", { class: "notice" }, "Another client has changed this. Reload the page to see it."),
    editor(view, { name: "record", label: "Record, as JSON", value: text(base), language }),
    h(
      "div",
      { class: "row" },
      h("button", { class: "main" }, "Save"),
      cancel(view, list),
      now && remove && button("Delete…", erase, "danger"),
    ),
  );
}
