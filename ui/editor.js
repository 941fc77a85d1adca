// An editor for texts, which marks the line of a mistake. The agent finds the mistakes.
import { ask } from "./api.js";
import { button, h, link } from "./dom.js";

const pauseOfTyping = 250; // ms

/** @typedef {{Line: number, Column: number, Message: string}} Mistake */

/** Notes are what the page knows about the text of an editor: what the user typed, and the mistakes in it. */
const notes = (view, name) =>
  ((view.data.edited ??= {})[name] ??= { typed: undefined, mistakes: [], asked: undefined });

/**
 * editor shows a text with the numbers of its lines.
 * @param {import("./app.js").View} view
 * @param {{name: string, label: string, value: string, language?: string, placeholder?: string}} what
 */
export function editor(view, { name, label, value, language = "", placeholder }) {
  const note = notes(view, name),
    text = note.typed ?? value;
  if (note.asked !== language + "\n" + text) look(view, note, language, text);
  const wrong = new Set(note.mistakes.map(m => m.Line));
  const lines = text.split("\n").length,
    id = "editor-" + name;
  const numbers = h(
    "ol",
    { "aria-hidden": "true" },
    Array.from({ length: Math.min(lines, 5000) }, (_, i) => h("li", { class: wrong.has(i + 1) && "wrong" }, i + 1)),
  );
  return [
    h(
      "div",
      { class: "row" },
      h("label", { for: id }, label),
      language === "json" &&
        !text.trim().includes("\n") &&
        indented(text) &&
        button("Indent", e => indent(e.target.closest("form").elements[name])),
    ),
    h(
      "div",
      { class: "editor" },
      numbers,
      h(
        "textarea",
        {
          rows: Math.min(36, Math.max(12, lines + 1)),
          ...{ name, id, placeholder, spellcheck: "false", autocapitalize: "off", wrap: "off" },
          "aria-describedby": id + "-says",
          "aria-invalid": note.mistakes.length > 0 && "true",
          onscroll: e => (e.target.previousElementSibling.scrollTop = e.target.scrollTop),
          oninput: e => {
            note.typed = e.target.value;
            view.draw();
          },
        },
        text,
      ),
    ),
    h(
      "p",
      { id: id + "-says", role: "status", class: note.mistakes.length > 0 ? "error" : "soft" },
      note.mistakes.map(m => (m.Line ? `Line ${m.Line}: ${m.Message}` : m.Message)).join(" ") ||
        (language && text.trim() && note.known === text && "No errors found."),
    ),
  ];
}

/**
 * cancel leads away from an editor, and forgets what was typed there.
 * @param {import("./app.js").View} view
 * @param {string} to
 */
export const cancel = (view, to) =>
  link(to, "Cancel", { class: "button", onclick: () => void (view.data.edited = {}) });

/** indented is a text in JSON with line breaks; nothing if it is no JSON, or if long numbers would be rounded. */
export function indented(text) {
  try {
    return /\d{16}/.test(text) ? "" : JSON.stringify(JSON.parse(text), null, 2);
  } catch {
    return "";
  }
}

/** indent does as if the user had typed the line breaks. */
function indent(area) {
  area.value = indented(area.value);
  area.dispatchEvent(new Event("input"));
}

/** look asks for the mistakes in a text, once the user pauses. */
function look(view, note, language, text) {
  note.asked = language + "\n" + text;
  clearTimeout(note.timer);
  if (!language || !text.trim()) {
    note.mistakes = [];
    return;
  }
  note.timer = setTimeout(async () => {
    const asked = note.asked;
    const found = await ask("POST", "/v1/internal/ui/proofread?language=" + language, text).catch(() => []);
    if (note.asked !== asked) return; // there is a newer text
    note.mistakes = found;
    note.known = text;
    view.draw();
  }, pauseOfTyping);
}
