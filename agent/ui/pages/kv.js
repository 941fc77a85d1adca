// Keys and values: folders, a view of each value, and an editor that never overwrites what it has not shown.
import { ask, attempt, keyPath, within } from "../api.js";
import { button, confirm, empty, facts, h, link, status, table } from "../dom.js";
import { nothing } from "../rights.js";
import { editor } from "../editor.js";
import { input, select } from "../fields.js";
import { filters, matches } from "../filters.js";
import { form } from "../form.js";
import { indented } from "../json.js";
import * as kinds from "../kinds.js";
import { exportFolder, importFolder, save } from "../keyfile.js";
import { to } from "../route.js";
import { remove } from "../save.js";
import { longTable } from "../table.js";
import { base64, bytesOf, textOf } from "../values.js";
import { ago, count, moment, own } from "../words.js";
import { versions } from "./versions.js";

const isFolder = name => name === "" || name.endsWith("/");
/** lists tells whether an address means a folder. A name that ends in a slash can be a key, too. */
const lists = r => isFolder(r.name) && !(r.name && (r.query.get("edit") || r.query.get("view") === "value"));
const keyAt = name => to("kv", name, isFolder(name) ? { view: "value" } : {});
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
  if (!lists(r)) return { entry: within(path, r.dc) };
  return { keys: within(path + "?keys" + (r.query.get("nested") ? "" : "&separator=/"), r.dc) };
}

export const records = r => !r.query.get("edit") && !lists(r) && { kind: "key", name: r.name, limit: "20" };

export const draw = view =>
  view.route.query.get("edit") ? edit(view) : lists(view.route) ? folder(view) : [key(view), versions(view)];

function folder(view) {
  const { may, route } = view,
    { name, query } = route,
    found = matches(query),
    nested = query.get("nested");
  const keys = view.data.keys ?? [],
    all = keys.filter(k => k !== name),
    rows = all.filter(k => found(k.slice(name.length)));
  const load = e => {
    const input = e.target;
    attempt(view, () => importFolder(input.files[0], route)).finally(() => (input.value = ""));
  };
  return [
    h(
      "div",
      { class: "row" },
      may("key", "write", null) && link(to("kv", name, { edit: "new" }), "New key", { class: "button main" }),
      link(to("history", "", { kind: "key", search: name }), "History", { class: "button" }),
      keys.length > 0 && button("Export", () => attempt(view, () => exportFolder(route))),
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
        keys.length > 0 &&
        button("Delete the folder…", () => removeFolder(view), "danger"),
    ),
    keys.length > all.length && ownValue(view),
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

/** ownValue shows the key that has the name of the folder. Most such keys are empty, and only mark the folder. */
function ownValue({ route, watch }) {
  const { Value } = watch(within("/v1/kv/" + keyPath(route.name), route.dc)).body?.[0] ?? {},
    text = Value && textOf(Value);
  return h(
    "div",
    {},
    h("p", {}, "This folder is also a key. ", link(keyAt(route.name), "Open its value")),
    text && h("pre", { class: "value short", tabindex: 0, "aria-label": "Value" }, text),
  );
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
      TTL: entry.TTL,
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

function edit(view) {
  const { data, route } = view,
    isNew = route.query.get("edit") === "new";
  return form(view, {
    kind: kinds.key,
    now: kinds.key.content(data.entry?.[0]),
    blank: isNew && { Key: route.name, Flags: 0, Value: "" },
    missing: empty("There is no such key."),
    write: true,
    list: isNew ? to("kv", route.name) : keyAt(route.name),
    next: (_, saved) => isNew && to("kv", saved.Key),
    known: ["Key", "Value", "Flags", "TTL", "LockIndex", "Session"],
    fields,
  });
}

/** @param {import("../form.js").Fields} f */
function fields(f) {
  const { value: entry, ui } = f,
    value = textOf(entry.Value),
    language = ui.language ?? languageOf(entry.Key, value),
    onchange = text => f.change(() => (entry.Value = base64(text))),
    names = { "": "text", json: "JSON", yaml: "YAML", hcl: "HCL" };
  return [
    f.isNew && input(f, "Key", entry, "Key", { required: true, placeholder: "folder/name" }),
    facts({ Flags: entry.Flags ? String(entry.Flags) : "", "Locked by": entry.Session }),
    value === null
      ? empty("The value is not text. As JSON, you can edit it in base64.")
      : [
          editor(f.view, { name: "value", label: "Value", value, language, onchange }),
          select(f, "Validate as", names, language, l => (ui.language = l)),
        ],
    input(f, "TTL", entry, "TTL", {
      hint: "Such as 30s. The key is deleted unless it is written again within this time. Empty: it stays.",
      set: text => (text ? (entry.TTL = text) : delete entry.TTL),
    }),
  ];
}

function removeKey(view, entry) {
  const loses = () => [
    `This deletes ${entry.Key}.`,
    entry.Session && `The session ${entry.Session} holds a lock on it.`,
  ];
  remove(view, kinds.key, kinds.key.content(entry), loses, to("kv", parent(entry.Key)));
}

function removeFolder(view) {
  const { route } = view,
    { name, dc } = route,
    list = () => ask("GET", within("/v1/kv/" + keyPath(name) + "?keys", dc));
  const work = async () => {
    const keys = await list(),
      some = keys.slice(0, 10).map(k => [k]);
    const says = [
      `This deletes ${count(keys.length, "key")}, and those that your token cannot see:`,
      table(["Key"], keys.length > 10 ? [...some, [`and ${count(keys.length - 10, "more", "more")}`]] : some, ""),
    ];
    if (!(await confirm("Delete this folder?", says, "Delete " + count(keys.length, "key"), route))) return "";
    const counted = new Set(keys),
      added = (await list()).find(k => !counted.has(k));
    if (added) throw new Error(`Another client has created ${added} meanwhile. Nothing was deleted.`);
    await kinds.transact([{ Verb: "delete-tree", Key: name }], dc);
    return to("kv", parent(name));
  };
  attempt(view, work, address => address);
}
