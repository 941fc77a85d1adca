// Builds and updates elements. Texts from the cluster become text nodes or attributes, never HTML.
import { current, home, to } from "./route.js";

/**
 * h makes an element: h("a", {href: "#/x", onclick: f}, "text", child). Properties that are functions are handlers,
 * and those that are false, null or undefined do not exist.
 * @param {string} name
 * @param {Record<string, any>} [props]
 * @param {...any} children
 * @returns {any}
 */
export function h(name, props, ...children) {
  const e = /** @type {any} */ (document.createElement(name));
  for (const [key, value] of Object.entries(props ?? {})) {
    if (typeof value === "function") {
      e[key] = value;
      (e.handlers ??= {})[key] = value;
    } else if (value !== undefined && value !== null && value !== false) {
      e.setAttribute(key, value === true ? "" : String(value));
    }
  }
  e.append(...nodes(children).map(n => (onlyText.has(name) ? n : isolated(n))));
  return e;
}

// These elements cannot contain others.
const onlyText = new Set(["option", "textarea"]);

/**
 * isolated keeps a text that overrides the writing direction from reversing what follows it, such as a change's origin.
 * @param {any} node
 */
function isolated(node) {
  if (node.nodeType !== Node.TEXT_NODE || !/[\u202a-\u202e\u2066-\u2069]/.test(node.data)) return node;
  const e = document.createElement("bdi");
  e.append(node);
  return e;
}

/**
 * nodes makes nodes of what is to be shown. What is absent now leaves an empty text, so that a later redraw finds its
 * neighbours, and what the user has typed there, in their places.
 * @param {any} content
 */
export const nodes = content =>
  [content].flat(Infinity).map(c => (c instanceof Node ? c : document.createTextNode(c || c === 0 ? c : "")));

// What the user changes: a redraw leaves it as it is.
const usersOwn = new Set(["open"]);

/**
 * morph changes an element into another one, and leaves alone what is the same. So a live update keeps the focus and
 * the selection.
 * @param {any} old
 * @param {any} next
 */
export function morph(old, next) {
  if (old.nodeName !== next.nodeName) {
    old.replaceWith(next);
    return;
  }
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== next.data) old.data = next.data;
    return;
  }
  for (const { name } of [...old.attributes]) {
    if (!next.hasAttribute(name) && !usersOwn.has(name)) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) === value || usersOwn.has(name)) continue;
    if (name === "style")
      old.style.cssText = value; // the page's policy forbids setting that attribute
    else old.setAttribute(name, value);
  }
  for (const key of Object.keys({ ...old.handlers, ...next.handlers })) old[key] = next.handlers?.[key] ?? null;
  old.handlers = next.handlers;
  const state = stateOf(next),
    wanted = next[state];
  if (old.become) old.become(next);
  else morphChildren(old, [...next.childNodes]);
  if (state && old[state] !== wanted) old[state] = wanted;
}

/**
 * stateOf names the property with what a control shows. A browser ignores the attribute for it once the user has used
 * the control. A field that is drawn without a value, such as that for a secret, keeps what the user types.
 * @param {any} e
 */
function stateOf(e) {
  if (e.nodeName === "SELECT") return "selectedIndex";
  if (e.nodeName === "TEXTAREA") return "value";
  if (e.nodeName !== "INPUT") return "";
  return e.type === "checkbox" || e.type === "radio" ? "checked" : e.hasAttribute("value") ? "value" : "";
}

/**
 * morphChildren gives an element other children.
 * @param {Element} parent
 * @param {any[]} next
 */
export function morphChildren(parent, next) {
  const key = n => n?.dataset?.key;
  const keyed = new Map([...parent.children].filter(key).map(n => [key(n), n]));
  next.forEach((n, i) => {
    let old = parent.childNodes[i];
    if (key(n) !== key(old)) {
      const moved = keyed.get(key(n)) ?? n; // a thing with a key keeps its element when others come before it
      parent.insertBefore(moved, old ?? null);
      old = moved;
    }
    if (!old) parent.append(n);
    else if (old !== n) morph(old, n);
  });
  while (parent.childNodes.length > next.length) parent.lastChild?.remove();
}

/** link leads to another page. @param {string} to @param {any} text @param {object} [props] */
export const link = (to, text, props) => h("a", { href: to, ...props }, text);

/** button does something. One that deletes or removes things has the class danger. */
export const button = (text, onclick, kind) => h("button", { type: "button", class: kind, onclick }, text);

/** colour is the class for a status of a check, or for a verdict. @param {string} s */
export const colour = s =>
  s === "degraded" ? "warning" : ["passing", "warning", "maintenance"].includes(s) ? s : "critical";

/** status shows a status by its colour, its shape and a word. @param {string} s @param {string} [word] */
export const status = (s, word = s) => h("span", { class: "status " + (s === "unknown" ? s : colour(s)) }, word);

/** tags shows short texts. @param {string[] | null} [list] */
export const tags = list => (list ?? []).map(t => h("span", { class: "tag", title: t }, t));

/** tagCell lists tags in two lines at most. Its tooltip has all of them. @param {string[]} [list] */
export const tagCell = list => list && h("span", { class: "tag-list", title: list.join(", ") }, list.join(", "));

/** pairs shows names with values, such as metadata. @param {Record<string, string> | null} [map] */
export const pairs = map => tags(Object.entries(map ?? {}).map(([k, v]) => k + " = " + v));

/** facts lists names with their values, and leaves out what is empty. @param {Record<string, any>} values */
export const facts = values =>
  h(
    "dl",
    {},
    Object.entries(values)
      .filter(([, v]) => v !== undefined && v !== null && v !== false && v !== "" && v.length !== 0)
      .map(([name, v]) => [h("dt", {}, name), h("dd", {}, v)]),
  );

/** empty says that there is nothing, and what to do about it. @param {...any} text */
export const empty = (...text) => h("p", { class: "empty" }, text);

/**
 * cell is a cell of a table. Numbers are at its right side.
 * @param {any} content
 * @param {string | false} [kind]
 * @param {string | false} [head] what a phone shows before it, because it has no room for the heads
 */
export const cell = (content, kind, head) =>
  typeof content === "number"
    ? h("td", { class: "number " + (kind || ""), "data-head": head }, content.toLocaleString("en"))
    : h("td", { class: kind || false, "data-head": content !== "" && head }, content);

/**
 * table shows a few rows, each as high as it must be. For many rows there is long-table.
 * @param {string[]} heads
 * @param {any[][]} rows
 * @param {string} none what to say when there are no rows
 */
export const table = (heads, rows, none) =>
  rows.length === 0
    ? none && empty(none)
    : h(
        "table",
        { class: heads.length > 2 && "stack" },
        h(
          "thead",
          {},
          h(
            "tr",
            {},
            heads.map((t, i) => h("th", { scope: "col", class: typeof rows[0][i] === "number" && "number" }, t)),
          ),
        ),
        h(
          "tbody",
          {},
          rows.map(r =>
            h(
              "tr",
              {},
              r.map((c, i) => cell(c, "", ["string", "number"].includes(typeof c) && heads[i])),
            ),
          ),
        ),
      );

/**
 * tabs are the views of a page. The address has the one that is shown.
 * @param {import("./route.js").Route} route
 * @param {Record<string, any>} views their labels, by what the address has; the first one needs nothing there
 */
export const tabs = (route, views) =>
  h(
    "nav",
    { class: "tabs", "aria-label": "Views" },
    Object.entries(views).map(([name, label], i) =>
      link(to(route.page, route.name, i > 0 ? { view: name } : {}), label, {
        "aria-current": (route.query.get("view") || Object.keys(views)[0]) === name && "page",
      }),
    ),
  );

/**
 * scope says where a change applies, if there are several datacenters.
 * @param {string} dc
 * @param {boolean} [everywhere]
 */
export const scope = (dc, everywhere, what = "This") =>
  (home.datacenters.length > 1 || dc !== home.datacenter) &&
  h(
    "p",
    { class: "scope" },
    what,
    " changes ",
    h("b", {}, everywhere ? "all datacenters" : "the datacenter " + dc),
    ".",
  );

/**
 * confirm says what will happen on a page, and resolves to whether the user wants that. Who leaves the page does not.
 * @param {string} title
 * @param {any[]} says
 * @param {string} verb for the button
 * @param {{hash: string, dc: string}} [where] the address at which the user asked for it, and the datacenter to change
 * @param {boolean} [everywhere] the change is replicated
 * @returns {Promise<boolean>}
 */
export function confirm(title, says, verb, where = current(), everywhere = false) {
  if (where.hash !== location.hash) return Promise.resolve(false);
  return new Promise(done => {
    const dialog = h(
      "dialog",
      {
        "aria-label": title,
        onclose: () => {
          dialog.remove();
          done(dialog.returnValue === "yes");
        },
      },
      h("h2", {}, title),
      says.map(s => (typeof s === "string" ? h("p", {}, s) : s)),
      scope(where.dc, everywhere),
      h(
        "form",
        { method: "dialog", class: "row" },
        h("button", { value: "yes", class: "danger" }, verb),
        h("button", { value: "no", autofocus: true }, "Cancel"),
      ),
    );
    document.body.append(dialog);
    dialog.showModal();
    addEventListener("hashchange", () => dialog.close("no"), { once: true });
  });
}
