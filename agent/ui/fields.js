// The controls of forms. Each shows a part of a draft, and changes only that.
import { button, h } from "./dom.js";
import { home } from "./route.js";

/** @typedef {import("./form.js").Fields} Fields */

/**
 * input edits a text of an object. `hint` explains it, and `suggest` has values to choose from.
 * @param {Fields} f
 * @param {string} label
 * @param {any} object
 * @param {string} name
 * @param {{hint?: any, suggest?: string[], trim?: boolean, set?: (text: string) => void} & Record<string, any>} [more]
 */
export function input(
  f,
  label,
  object,
  name,
  { hint, suggest, trim, set = text => (object[name] = text), ...props } = {},
) {
  const value = object?.[name] ?? "",
    id = "field-" + name + "-" + serial(f),
    typed = String(value).toLowerCase();
  return h(
    "div",
    { class: "field" },
    h("label", { for: id }, label),
    h("input", {
      ...{ id, value, readonly: !f.write, autocomplete: "off", autocapitalize: "off", spellcheck: "false" },
      ...{ list: suggest && id + "-list", "aria-describedby": id + "-hint", ...props },
      oninput: e => f.change(() => set(e.target.value)),
      onchange: trim && (e => f.change(() => set(e.target.value.trim()))),
    }),
    h("small", { id: id + "-hint" }, hint),
    suggest &&
      h(
        "datalist",
        { id: id + "-list" },
        suggest
          .filter(s => s.toLowerCase().includes(typed))
          .slice(0, 50)
          .map(value => h("option", { value })),
      ),
  );
}

/** serial numbers the controls of one draw, for their IDs. @param {Fields & {controls?: number}} f */
const serial = f => (f.controls = (f.controls ?? 0) + 1);

/**
 * select chooses one of several values. It also offers the present one, so it never shows another.
 * @param {Fields} f
 * @param {string} label
 * @param {Record<string, string>} options their labels by their values
 * @param {string} chosen
 * @param {(value: string) => void} set
 */
export function select(f, label, options, chosen, set, required = false) {
  const id = "choice-" + serial(f);
  return h(
    "div",
    { class: "field fit" },
    h("label", { for: id }, label),
    h(
      "select",
      { id, required, disabled: !f.write, onchange: e => f.change(() => set(e.target.value)) },
      Object.entries(Object.hasOwn(options, chosen) ? options : { [chosen]: chosen || "Choose…", ...options }).map(
        ([value, text]) => h("option", { value, selected: value === chosen }, text),
      ),
    ),
  );
}

/** tick is a checkbox or a radio button. @param {Fields} f @param {(on: boolean) => void} set */
export const tick = (f, label, checked, set, props = {}) =>
  h(
    "label",
    { class: "line" },
    h("input", {
      ...{ type: "checkbox", checked: Boolean(checked), disabled: !f.write, ...props },
      onchange: e => f.change(() => set(e.target.checked)),
    }),
    label,
  );

/**
 * subset edits a list in which no choice means all. That has a box of its own, because it is the widest choice.
 * @param {Fields} f
 * @param {string} label
 * @param {string} all the label of that box
 * @param {string[]} options
 */
export function subset(f, label, all, options, object, name) {
  const has = object[name] ?? [],
    toggle = option => on => (object[name] = (object[name] ?? []).filter(o => o !== option).concat(on ? [option] : []));
  return h(
    "div",
    { class: "ticks", role: "group", "aria-label": label },
    h("span", { class: "soft" }, label),
    tick(f, all, has.length === 0, () => delete object[name]),
    [...new Set([...options, ...has])]
      .filter(option => f.write || has.includes(option))
      .map(option => h("span", { "data-key": option }, tick(f, option, has.includes(option), toggle(option)))),
  );
}

/** datacenters limits a grant to some datacenters. @param {Fields} f */
export const datacenters = (f, object) =>
  subset(f, "Valid in", "all datacenters", home.datacenters.filter(dc => dc).sort(), object, "Datacenters");

/** group is a part of a form with a title. @param {string} title @param {...any} content */
export const group = (title, ...content) => h("fieldset", {}, h("legend", {}, title), content);

/**
 * items draws each element of a list in an object, with a button that removes it.
 * @param {Fields} f
 * @param {string} noun
 * @param {(item: any, i: number) => any} draw
 */
export const items = (f, noun, object, name, draw) =>
  h(
    "div",
    { "data-list": name },
    (object[name] ?? []).map((item, i) =>
      h(
        "div",
        { class: "item", role: "group", "aria-label": `${noun} ${i + 1}` },
        h("div", {}, draw(item, i)),
        f.write &&
          h(
            "button",
            {
              ...{ type: "button", class: "quiet", "aria-label": `Remove ${noun.toLowerCase()} ${i + 1}` },
              onclick: () => f.change(() => (object[name] = object[name].filter(other => other !== item))),
            },
            "Remove",
          ),
      ),
    ),
  );

/** add is the button that adds to `items`, and puts the focus there. @param {Fields} f @param {() => any} blank */
export const add = (f, label, object, name, blank) =>
  f.write &&
  button(label, e => {
    const around = e.target.closest(".item, fieldset");
    f.change(() => (object[name] = [...(object[name] ?? []), blank()]));
    requestAnimationFrame(() => around.querySelector(`[data-list=${name}] > :last-child :is(input, select)`)?.focus());
  });

const mostChoices = 100; // the search finds the others

/**
 * choose picks policies or roles. A tick belongs to the ID, wherever its row moves.
 * @param {Fields} f
 * @param {string} name of the list of links in the record
 * @param {any[]} all
 * @param {(id: string) => string} pageOf
 * @param {any} create the link to the form for a new one; this draft waits meanwhile
 */
export function choose(f, name, all, pageOf, create) {
  const { value, ui } = f,
    noun = name.toLowerCase(),
    links = value[name] ?? [],
    means = (l, p) => (l.ID ? l.ID === p.ID : l.Name === p.Name),
    has = p => links.some(l => means(l, p)),
    words = (ui[name] ?? "").toLowerCase().split(/\s+/),
    found = all.filter(p => words.every(w => (p.Name + " " + p.Description).toLowerCase().includes(w))),
    exact = p => Number(p.Name.toLowerCase() === words[0]);
  found.sort((a, b) => exact(b) - exact(a) || (a.Name < b.Name ? -1 : 1));
  const set = p => on =>
    (value[name] = (value[name] ?? []).filter(l => !means(l, p)).concat(on ? [{ ID: p.ID, Name: p.Name }] : []));
  const chip = l => {
    const p = all.find(p => means(l, p)),
      text = p?.Name ?? (l.Name || l.ID) + " (does not exist)",
      onclick = () => f.change(() => (value[name] = value[name].filter(other => other !== l)));
    return h(
      "li",
      { "data-key": l.ID || l.Name },
      p ? h("a", { href: pageOf(p.ID) }, text) : h("span", { class: "error" }, text),
      f.write &&
        h(
          "button",
          { type: "button", title: "Remove " + text, onclick },
          h("span", { class: "hidden" }, "Remove " + text),
        ),
    );
  };
  const row = p =>
    h(
      "div",
      { "data-key": p.ID },
      tick(f, p.Name, has(p), set(p), { name: name === "Roles" ? "role" : "policy", value: p.ID }),
      h("small", {}, p.Datacenters?.length > 0 && `Only in ${p.Datacenters.join(", ")}. `, p.Description),
    );
  const search = h("input", {
    ...{ type: "search", value: ui[name] ?? "", placeholder: "Search " + noun, "aria-label": "Search " + noun },
    onkeydown: e => void (e.key === "Enter" && e.preventDefault()), // it would save the form
    oninput: e => {
      ui[name] = e.target.value;
      f.view.draw();
    },
  });
  return group(
    name,
    f.write && h("div", { class: "corner" }, create),
    links.length > 0
      ? h("ul", { class: "chips" }, links.map(chip))
      : h("p", { class: "soft chips" }, all.length > 0 ? "None chosen." : `There are no ${noun}.`),
    f.write &&
      all.length > 0 &&
      h(
        "div",
        { class: "choices" },
        search,
        h("div", {}, found.slice(0, mostChoices).map(row)),
        found.length === 0 && h("p", { class: "soft" }, "Nothing matches."),
        found.length > mostChoices &&
          h("p", { class: "soft" }, `Search to see the other ${found.length - mostChoices}.`),
      ),
  );
}
