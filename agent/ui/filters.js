import { h } from "./dom.js";
import { current } from "./route.js";
import { own } from "./words.js";

/**
 * choose puts a choice of the user into the address, and draws the page again.
 * @param {string} name
 * @param {string} value
 */
export function choose(name, value) {
  const next = new URLSearchParams(current().query);
  if (value) next.set(name, value);
  else next.delete(name);
  history.replaceState(history.state, "", location.hash.split("?")[0] + (next.size ? "?" + next : ""));
  dispatchEvent(new Event("concord-choice"));
}

/**
 * filters is a search field with choices beside it. What they say is in the address, so that a view can be shared.
 * @param {import("./app.js").View} view
 * @param {Record<string, string[]>} choices by the name of the parameter
 * @param {Record<string, string>} [otherwise] what it means that nothing is chosen, if not all
 * @param {Record<string, string>} [labels] of parameters and choices whose names do not say enough
 */
export function filters(view, choices, otherwise, labels = {}) {
  const { query } = view.route;
  return h(
    "form",
    { class: "filters", role: "search", onsubmit: e => e.preventDefault() },
    h(
      "label",
      {},
      labels.search ?? "Search",
      h("input", {
        type: "search",
        placeholder: "Press /",
        value: query.get("search") ?? "",
        oninput: e => choose("search", e.target.value),
      }),
    ),
    Object.entries(choices)
      .filter(([name, values]) => values.length > 1 || otherwise?.[name] || query.get(name))
      .map(([name, values]) =>
        h(
          "label",
          {},
          labels[name] ?? name[0].toUpperCase() + name.slice(1),
          h(
            "select",
            { onchange: e => choose(name, e.target.value) },
            h("option", { value: "" }, otherwise?.[name] ?? "all"),
            [...new Set([...values, query.get(name) || []].flat())].map(v =>
              h("option", { "data-key": v, value: v, selected: v === query.get(name) }, own(labels, v) ?? v),
            ),
          ),
        ),
      ),
  );
}

/** matches makes the test whether a row has the text that the user searches. @param {URLSearchParams} query */
export function matches(query) {
  const words = (query.get("search") ?? "")
    .toLowerCase()
    .split(/\s+/)
    .filter(w => w);
  return text => words.every(w => text.toLowerCase().includes(w));
}

/** distinct returns the different texts in order, at most 500. @param {string[]} texts */
export const distinct = texts =>
  [...new Set(texts)]
    .filter(t => t)
    .sort()
    .slice(0, 500);
