// An editor for texts, which marks the line of a mistake. The agent finds the mistakes.
import { ask } from "./api.js";
import { button, h } from "./dom.js";
import { indented } from "./json.js";

const pauseOfTyping = 250; // ms

/** @typedef {{Line: number, Column: number, Message: string}} Mistake */

/** Notes are what the agent has found in the text of an editor. */
const notes = (view, name) => ((view.data.proofread ??= {})[name] ??= { mistakes: [], asked: undefined });

/**
 * editor shows a text with the numbers of its lines.
 * @param {import("./app.js").View} view
 * @param {{name: string, label: string, value: string, language?: string, placeholder?: string,
 *   onchange: (text: string) => void}} what
 */
export function editor(view, { name, label, value: text, language = "", placeholder, onchange }) {
  const note = notes(view, name);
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
        button("Indent", () => onchange(indented(text))),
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
          oninput: e => onchange(withEnds(e.target.value, text)),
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
 * withEnds gives the lines of an edited text the ends that they had, because a textarea ends each with \n. A new line
 * ends as its neighbour does.
 * @param {string} typed
 * @param {string} before
 */
function withEnds(typed, before) {
  if (!before.includes("\r")) return typed;
  const old = before.split(/\r\n|\r|\n/),
    ends = before.match(/\r\n|\r|\n/g) ?? [],
    lines = typed.split("\n"),
    added = lines.length - old.length;
  let head = 0,
    tail = lines.length;
  while (head < tail && lines[head] === old[head]) head++;
  while (tail > head && lines[tail - 1] === old[tail - 1 - added]) tail--;
  const moved = new Map(old.slice(head, tail - added).map((line, i) => [line, head + i])),
    was = i => (i < head ? i : i >= tail ? i - added : lines[i] === old[i] ? i : (moved.get(lines[i]) ?? i));
  return lines.reduce((text, line, i) => {
    const end = i === lines.length - 1 ? "" : (ends[was(i)] ?? ends.at(-1)),
      merges = line === "" && end === "\n" && text.endsWith("\r"); // the two ends would read as one
    return text + line + (merges ? "\r" : end);
  }, "");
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
