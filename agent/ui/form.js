// The form of a record of any kind: its fields or its JSON, what another client has changed, and the buttons.
import { attempt } from "./api.js";
import { button, facts, h, link, scope } from "./dom.js";
import { discard, draftOf } from "./drafts.js";
import { editor } from "./editor.js";
import { parse, same, stringify } from "./json.js";
import { remove, save } from "./save.js";
import { subjectDiff } from "./values.js";

/**
 * Fields are drawn from `value`, and change it only inside `change`. Without `write`, they only show it.
 * @typedef {{view: import("./app.js").View, value: any, ui: Record<string, any>, write: boolean, isNew: boolean,
 *   change: (edit: () => void) => void}} Fields
 */

/**
 * What says how a page edits its record.
 * - `now` is the stored record, and `blank` a new one. With neither, the page shows `missing`.
 * - `fields` draws those in `known`. Without it, the record is edited as JSON, which is checked as `language`.
 * - `beside` says what the record means. `loses` says what its deletion means; without it, there is no such button.
 * - `list` is where the user has come from, and `next` the page after a save, if that is another one.
 * @typedef {{kind: import("./save.js").Kind, now: any, blank: any, missing: any, write: boolean, list: string,
 *   next?: (result: any, record: any) => string | false, fields?: (f: Fields) => any, known?: string[],
 *   language?: string, beside?: (record: any) => any, loses?: false | (() => any[] | Promise<any[]>),
 *   actions?: (seen: any) => any}} What
 */

const copy = record => parse(stringify(record));

/** form draws a record from the draft of the address. @param {import("./app.js").View} view @param {What} what */
export function form(view, what) {
  const { kind, blank, fields, list } = what,
    { route } = view,
    kept = draftOf(route),
    { theirs, touched } = kept,
    now = theirs && same(theirs.replica, what.now) ? theirs.record : what.now,
    write = what.write || Boolean(touched); // a page asks for the permission again when it begins anew
  if (!now && !blank && !touched) return what.missing;
  /** @type {import("./drafts.js").Draft} */
  const draft = write ? kept : { ui: kept.ui }; // a reader always sees the current record
  if (!draft.value) {
    Object.assign(draft, { base: blank ? undefined : now, value: copy(blank || now) });
    if (!fields || draft.ui.json) draft.text = stringify(draft.value, 2);
  }
  const change = edit => {
    edit();
    draft.touched = true;
    view.draw();
  };
  const f = { view, value: draft.value, ui: draft.ui, write, isNew: !draft.base, change },
    asJSON = draft.text !== undefined,
    record = asJSON ? readable(draft.text) : draft.value;
  const submit = e => {
    e.preventDefault();
    const next = (result, saved) => what.next?.(result, saved) || list;
    if (write) save(view, kind, () => entered(draft), what.now, next);
  };
  const { loses } = what;
  const buttons = h(
    "div",
    { class: "row actions" },
    write && [
      h("button", { class: "main" }, "Save"),
      link(list, "Cancel", { class: "button", onclick: () => discard(route) }),
    ],
    fields && button(asJSON ? "Back to the form" : write ? "Edit as JSON" : "Show as JSON", () => toggle(f, what)),
    draft.base && what.actions?.(draft.base),
    write &&
      draft.base &&
      loses &&
      button("Delete…", () => remove(view, kind, draft.base, loses, list, what.now), "danger"),
  );
  return h(
    "div",
    { class: what.beside && "split" },
    h(
      "form",
      { class: "record", onsubmit: submit },
      draft.base && !same(now, draft.base) && conflict(view, kind, now),
      h("div", {}, asJSON ? json(f, what, draft) : [fields?.(f), others(f, what)]),
      buttons,
      write && scope(route.dc, kind.shared(record ?? draft.value), "Saving"),
    ),
    what.beside?.(record),
  );
}

/** entered is the record that the page shows. @param {import("./drafts.js").Draft} draft */
function entered({ text, value }) {
  const record = text === undefined ? copy(value) : parse(text);
  if (record?.constructor !== Object) throw new Error("The record must be a JSON object.");
  return record;
}

function readable(text) {
  try {
    return entered({ text, ui: {} });
  } catch {
    return undefined;
  }
}

/** @param {Fields} f @param {What} what */
function json({ view, write, change }, { language = "json" }, draft) {
  const value = draft.text ?? "",
    onchange = text => change(() => (draft.text = text));
  return write
    ? editor(view, { name: "record", label: "Record, as JSON", value, language, onchange })
    : h("pre", { class: "value", tabindex: 0, "aria-label": "Record" }, value);
}

/** others shows the fields that the form has no control for, because a save writes them too. */
function others({ value }, what) {
  const rest = Object.entries(value).filter(([name]) => !what.known?.includes(name));
  return rest.length > 0 && facts(Object.fromEntries(rest.map(([name, v]) => [name, h("code", {}, stringify(v))])));
}

/** spelled tells whether all fields are spelled as the form reads them. The servers accept other spellings too. */
const spelled = v =>
  typeof v !== "object" ||
  v instanceof Number ||
  Object.entries(v ?? {}).every(([k, w]) => k === "TemplateVariables" || (/^[A-Z\d]/.test(k) && spelled(w)));

/** toggle changes between the fields and JSON. @param {Fields} f @param {What} what */
function toggle(f, what) {
  const draft = draftOf(f.view.route);
  attempt(f.view, async () => {
    if (!f.write) return void (draft.ui.json = !draft.ui.json);
    draft.ui.json = true;
    if (draft.text === undefined) return void (draft.text = stringify(draft.value, 2));
    const value = entered(draft);
    try {
      if (!spelled(value)) throw new TypeError();
      what.fields?.({ ...f, value });
    } catch {
      throw new Error("The form cannot show this record. Correct the names and types of its fields, or save the JSON.");
    }
    draft.ui.json = false;
    Object.assign(draft, { value, text: undefined });
  });
}

/** conflict shows what another client has done since the draft began, and lets the user decide. */
function conflict(view, kind, now) {
  const draft = draftOf(view.route);
  const resolve = decide => () => {
    decide();
    view.problem = "";
    view.draw();
  };
  const keep = () => {
    const mine = draft.text === undefined ? draft.value : readable(draft.text);
    if (mine) draft.value = merged(kind, draft.base, mine, now);
    if (mine && draft.text !== undefined) draft.text = stringify(draft.value, 2);
    draft.base = now;
  };
  const load = () => Object.assign(draft, { value: undefined, touched: false });
  return h(
    "div",
    { class: "notice", role: "status" },
    `Another client has ${now ? "changed" : "deleted"} this ${kind.noun}.`,
    now && subjectDiff(kind.noun, draft.base, now),
    h(
      "div",
      { class: "row" },
      now && draft.touched && button("Allow overwriting it", resolve(keep)),
      button(draft.touched ? "Discard my changes" : "Load the current version", resolve(load)),
    ),
  );
}

/** merged has the user's fields where the user has changed them, and else the other client's. */
function merged({ exclusive = /** @type {string[]} */ ([]) }, base, mine, theirs) {
  const untouched = name => (exclusive.includes(name) ? exclusive : [name]).every(k => same(mine[k], base[k])),
    fields = Object.keys({ ...mine, ...theirs }).map(k => [k, untouched(k) ? theirs[k] : mine[k]]);
  return copy(Object.fromEntries(fields));
}
