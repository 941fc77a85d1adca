// Keys and values: folders, a view of each value, and an editor that never overwrites what it has not shown.
import { ask, attempt, keyPath, within } from "../api.js";
import { button, confirm, empty, facts, h, link, status, table } from "../dom.js";
import { nothing } from "../rights.js";
import { cancel, editor, indented } from "../editor.js";
import { filters, matches } from "../filters.js";
import { exportFolder, importFolder, save } from "../keyfile.js";
import { current, to } from "../route.js";
import { longTable } from "../table.js";
import { bytesOf, textOf } from "../values.js";
import { ago, count, moment, own } from "../words.js";
import { versions } from "./versions.js";

const isFolder = name => name === "" || name.endsWith("/");
const parent = name => name.slice(0, name.lastIndexOf("/", name.length - 2) + 1);
const last = name => name.slice(parent(name).length);

export const title = r => (r.query.get("edit") === "new" ? "New key" : last(r.name) || "Key/Value");

/** trail leads to the folders around a key. */
export const trail = ({ name }) =>
  name && [
    link(to("kv"), "Key/Value"),
    parent(name)
      .split("/")
      .slice(0, -1)
      .map((part, i, parts) => link(to("kv", parts.slice(0, i + 1).join("/") + "/"), part || "(no name)")),
  ];

/** @param {import("../route.js").Route} r @returns {Record<string, string>} */
export function reads(r) {
  if (r.query.get("edit") === "new") return {};
  const path = "/v1/kv/" + keyPath(r.name);
  if (!isFolder(r.name)) return { entry: within(path, r.dc) };
  return { keys: within(path + "?keys" + (r.query.get("nested") ? "" : "&separator=/"), r.dc) };
}

export const records = r =>
  !r.query.get("edit") && !isFolder(r.name) && { kind: "key", name: r.name, limit: "20" };

export const draw = view =>
  view.route.query.get("edit") ? form(view) : isFolder(view.route.name) ? folder(view) : [key(view), versions(view)];

function folder(view) {
  const { may, route } = view,
    { name, query, dc } = route,
    found = matches(query),
    nested = query.get("nested");
  const all = (view.data.keys ?? []).filter(k => k !== name),
    rows = all.filter(k => found(k.slice(name.length)));
  const load = e => {
    const input = e.target;
    attempt(view, () => importFolder(input.files[0], name, dc)).finally(() => (input.value = ""));
  };
  return [
    h(
      "div",
      { class: "row" },
      may("key", "write", route.name) && link(to("kv", name, { edit: "new" }), "New key", { class: "button main" }),
      link(to("history", "", { kind: "key", search: name }), "History", { class: "button" }),
      all.length > 0 && button("Export", () => attempt(view, () => exportFolder(name, dc))),
      may("key", "write", route.name) &&
        h(
          "label",
          { class: "button" },
          "Import…",
          h("input", {
            type: "file",
            accept: ".json",
            class: "hidden",
            "aria-label": "Import keys from a file",
            onchange: load,
          }),
        ),
      may("key", "write", route.name) &&
        name &&
        all.length > 0 &&
        button("Delete the folder…", () => removeFolder(view), "danger"),
    ),
    all.length === 0 && !nested
      ? nothing("There are no keys here that your token may see.")
      : [
          filters(
            view,
            { nested: ["yes"] },
            { nested: "this folder" },
            { nested: "Search in", yes: "all folders below" },
          ),
          longTable({
            view,
            caption: count(rows.length, nested ? "key" : "entry", nested ? "keys" : "entries"),
            heads: [{ name: "Name" }],
            rows,
            key: String,
            cells: k => [link(to("kv", k), [isFolder(k) && "▸ ", k.slice(name.length)])],
          }),
        ],
  ];
}

/** The languages of values by how their names end. */
const languages = { json: "json", yaml: "yaml", yml: "yaml", hcl: "hcl", tf: "hcl" };

/** languageOf guesses the language of a value from its key and its first character. */
const languageOf = (name, text) =>
  own(languages, name.split(".").pop().toLowerCase()) ?? (/^\s*[[{]/.test(text ?? "") ? "json" : "");

function key(view) {
  const { data, may, route } = view,
    entry = data.entry?.[0];
  if (!entry)
    return empty(
      "There is no such key, or your token may not read it. ",
      may("key", "write", route.name) && link(to("kv", route.name, { edit: "new" }), "Create it"),
    );
  const text = textOf(entry.Value),
    json = text !== null && /^\s*[[{]/.test(text) && indented(text);
  return [
    facts({
      "Locked by": entry.Session && [
        status("warning", "locked"),
        " by the session ",
        link(to("sessions", entry.Session), entry.Session),
      ],
      Size: count(bytesOf(entry.Value).length, "byte"),
      Flags: entry.Flags ? String(entry.Flags) : "",
      Changed: entry.ModifyTime && `${moment(entry.ModifyTime)} (${ago(entry.ModifyTime)})`,
      "Changed at index": String(entry.ModifyIndex),
    }),
    h(
      "div",
      { class: "row" },
      may("key", "write", route.name) &&
        text !== null &&
        link(to("kv", entry.Key, { edit: "yes" }), "Edit", { class: "button main" }),
      button("Versions", () => document.querySelector("[data-key=versions]")?.scrollIntoView()),
      button("Download", () => save(bytesOf(entry.Value), last(entry.Key))),
      text !== null &&
        navigator.clipboard &&
        button("Copy", () => attempt(view, () => navigator.clipboard.writeText(text))),
      may("key", "write", route.name) && button("Delete…", () => removeKey(view, entry), "danger"),
    ),
    text === null
      ? empty("The value is not text, so it cannot be shown. You can download it.")
      : text === ""
        ? empty("The value is empty.")
        : h("pre", { class: "value", tabindex: 0, "aria-label": "Value" }, json || text),
    json && json !== text && h("p", { class: "soft" }, "This is JSON, shown with line breaks."),
  ];
}

function form(view) {
  const { data, route } = view,
    isNew = route.query.get("edit") === "new";
  const now = data.entry?.[0];
  const base = (data.base ??= isNew ? { Key: route.name, Value: null, ModifyIndex: 0, Flags: 0 } : now);
  if (!base) return empty("There is no such key.");
  const changed = !isNew && now?.ModifyIndex !== base.ModifyIndex;
  const name = data.name ?? base.Key,
    value = textOf(base.Value) ?? "",
    typed = data.edited?.value?.typed ?? value;
  const submit = e => {
    e.preventDefault();
    const Value = base64(sameEnds(e.target.elements.value.value, value));
    const conflict = isNew
      ? "This key exists already. Open it to change it."
      : "Another client has changed this key since you began. Look at the current value first.";
    attempt(
      view,
      () => change({ Verb: "cas", Key: name, Value, Index: base.ModifyIndex, Flags: base.Flags }, route.dc, conflict),
      to("kv", name),
    );
  };
  const language = data.language ?? languageOf(name, typed);
  return h(
    "form",
    { onsubmit: submit },
    isNew &&
      h(
        "label",
        {},
        "Key",
        h("input", {
          ...{ name: "key", value: base.Key, required: true, autocomplete: "off", placeholder: "folder/name" },
          oninput: e => {
            data.name = e.target.value;
            view.draw();
          },
        }),
      ),
    changed && conflict(view, base, now),
    editor(view, { name: "value", label: "Value", value, language }),
    h(
      "div",
      { class: "row" },
      h("button", { class: "main" }, "Save"),
      cancel(view, to("kv", route.name)),
      h(
        "label",
        { class: "line" },
        "Validate as",
        h(
          "select",
          {
            onchange: e => {
              data.language = e.target.value;
              view.draw();
            },
          },
          ["", "json", "yaml", "hcl"].map(l =>
            h("option", { value: l, selected: l === language }, l.toUpperCase() || "text"),
          ),
        ),
      ),
    ),
  );
}

/** conflict shows what another client has written meanwhile. */
const conflict = (view, base, now) =>
  h(
    "div",
    { class: "notice" },
    now ? "Another client has changed this key. The current value is:" : "Another client has deleted this key.",
    now && h("pre", {}, textOf(now.Value)),
    now &&
      button("Allow overwriting it", () => {
        view.data.base = { ...base, ModifyIndex: now.ModifyIndex };
        view.problem = "";
        view.draw();
      }),
  );

async function removeKey(view, entry) {
  const says = [
    `This deletes ${entry.Key}.`,
    entry.Session && `The session ${entry.Session} holds a lock on it.`,
  ].filter(s => s);
  if (!(await confirm("Delete this key?", says, "Delete"))) return;
  const conflict = "Another client has changed this key meanwhile. It is still there.";
  attempt(
    view,
    () => change({ Verb: "delete-cas", Key: entry.Key, Index: entry.ModifyIndex }, view.route.dc, conflict),
    to("kv", parent(entry.Key)),
  );
}

const removeFolder = view =>
  attempt(view, async () => {
    const { name, dc } = view.route,
      here = location.hash,
      keys = await ask("GET", within("/v1/kv/" + keyPath(name) + "?keys", dc));
    const some = keys.slice(0, 10).map(k => [k]);
    const says = [
      `This deletes ${count(keys.length, "key")}, and those that your token cannot see:`,
      table(["Key"], keys.length > 10 ? [...some, [`and ${count(keys.length - 10, "more", "more")}`]] : some, ""),
    ];
    if (!(await confirm("Delete this folder?", says, "Delete " + count(keys.length, "key"), here))) return;
    await change({ Verb: "delete-tree", Key: name }, dc, "");
    if (current().name === name) location.hash = to("kv", parent(name));
  });

/** change carries out one operation. A transaction takes keys that no URL can have. */
const change = (operation, dc, conflict) =>
  ask("PUT", within("/v1/txn", dc), [{ KV: operation }]).catch(e => {
    throw conflict && /index is stale/.test(e.message) ? new Error(conflict) : e;
  });

/** sameEnds gives lines the ends that they had. The browser changes them in what is edited. */
const sameEnds = (text, before) => (before?.includes("\r\n") ? text.replaceAll("\n", "\r\n") : text);

function base64(text) {
  let binary = "";
  for (const byte of new TextEncoder().encode(text)) binary += String.fromCharCode(byte);
  return btoa(binary);
}
