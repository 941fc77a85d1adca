// Values of keys, which may be any bytes, and how two of them differ.
import { h } from "./dom.js";
import { indented, same, stringify } from "./json.js";
import { count } from "./words.js";

/** bytesOf decodes the Value of an entry. @param {string | null} [value] */
export function bytesOf(value) {
  const binary = atob(value ?? ""),
    bytes = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

/** textOf decodes a value; null: it is not text. @param {string | null} [value] */
export function textOf(value) {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytesOf(value));
  } catch {
    return null;
  }
}

/** base64 encodes a text as the Value of an entry. @param {string} text */
export function base64(text) {
  let binary = "";
  for (const byte of new TextEncoder().encode(text)) binary += String.fromCharCode(byte);
  return btoa(binary);
}

const mostLines = 300; // of a diff
const longest = 1000; // characters of a line
const around = 3; // equal lines beside a change
const mostPairs = 1e6; // of lines to compare

const elements = { "-": "del", "+": "ins" };
const note = text => h("p", { class: "soft" }, text);
const size = e => (e ? count(bytesOf(e.Value).length, "byte") : "no key");

/** diff shows how one entry becomes another. Where there is none, the key does not exist. */
export function diff(from, to) {
  const flags = from &&
    to && [
      !same(from.Flags, to.Flags) && note(`The flags change from ${from.Flags} to ${to.Flags}.`),
      from.TTL !== to.TTL && note(`The TTL changes from ${from.TTL ?? "none"} to ${to.TTL ?? "none"}.`),
    ];
  if ((from?.Value ?? "") === (to?.Value ?? ""))
    return [flags, note(from && to ? "The values are equal." : "The value is empty.")];
  const a = textOf(from?.Value),
    b = textOf(to?.Value);
  if (a === null || b === null)
    return [flags, note(`A value is not text, so there is no diff. Before: ${size(from)}. After: ${size(to)}.`)];
  const [x, y] = [a, b].map(text => text && /^\s*[[{]/.test(text) && indented(text)),
    json = x !== y && (x || !a) && (y || !b);
  return [flags, textDiff(json ? x : a, json ? y : b, ` Before: ${size(from)}. After: ${size(to)}.`)];
}

const noise = new Set(["CreateIndex", "ModifyIndex", "ModifyTime", "LastUsedTime", "Hash"]);

/** subjectText is the subject of a record without what is empty or changes with every write. Rules keep their lines. */
function subjectText(kind, subject) {
  if (!subject) return "";
  const rules = kind === "policy" && subject.Rules,
    apart = { entry: "Status", policy: "Rules" }[kind],
    fields = Object.entries(subject).filter(([k, v]) => v !== null && v !== "" && !noise.has(k) && k !== apart);
  return stringify(Object.fromEntries(fields), 2) + (rules ? "\nRules:\n" + rules.replace(/\n$/, "") : "");
}

/** subjectDiff shows how the subject of a record of any kind changes. Where there is none, it does not exist. */
export function subjectDiff(kind, from, to) {
  if (kind === "key") return diff(from, to);
  const [a, b] = [subjectText(kind, from), subjectText(kind, to)];
  return a === b ? note("The values are equal.") : textDiff(a, b, "");
}

/** textDiff compares lines. `sizes` follows the note that it is too large. */
function textDiff(a, b, sizes) {
  const lines = folded(compare(linesOf(a), linesOf(b))),
    cut = lines.length > mostLines || lines.some(([, text]) => text.length > longest);
  const line = ([mark, text]) =>
    h(elements[mark] ?? "span", {}, mark, " ", text.slice(0, longest), text.length > longest && "…");
  return [
    h("pre", { class: "value diff", tabindex: 0 }, lines.slice(0, mostLines).map(line)),
    cut && note("The diff is too large to show in full." + sizes),
  ];
}

const linesOf = text => (text ? text.replaceAll("\r", "␍").split("\n") : []);

/** compare marks lines as removed, added or equal. @param {string[]} a @param {string[]} b */
function compare(a, b) {
  let head = 0,
    tail = 0;
  const both = Math.min(a.length, b.length),
    marked = (mark, lines) => lines.map(text => [mark, text]);
  while (head < both && a[head] === b[head]) head++;
  while (head + tail < both && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const x = a.slice(head, a.length - tail),
    y = b.slice(head, b.length - tail),
    middle = x.length * y.length > mostPairs ? marked("-", x).concat(marked("+", y)) : aligned(x, y);
  return marked(" ", a.slice(0, head)).concat(middle, marked(" ", a.slice(a.length - tail)));
}

/** aligned keeps a longest common subsequence. @param {string[]} a @param {string[]} b */
function aligned(a, b) {
  const width = b.length + 1,
    common = new Uint16Array((a.length + 1) * width),
    after = (i, j) => common[i * width + j],
    lines = [];
  for (let i = a.length - 1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      common[i * width + j] = a[i] === b[j] ? after(i + 1, j + 1) + 1 : Math.max(after(i + 1, j), after(i, j + 1));
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const removed = j === b.length || (i < a.length && after(i + 1, j) >= after(i, j + 1)),
      mark = a[i] === b[j] ? " " : removed ? "-" : "+";
    lines.push([mark, mark === "+" ? b[j] : a[i]]);
    if (mark !== "+") i++;
    if (mark !== "-") j++;
  }
  return lines;
}

/** folded leaves out the equal lines that are far from a change. @param {string[][]} lines */
function folded(lines) {
  const kept = [];
  for (let i = 0; i < lines.length && kept.length <= mostLines; i++) {
    if (lines.slice(Math.max(0, i - around), i + around + 1).some(([mark]) => mark !== " ")) kept.push(lines[i]);
    else if (kept.at(-1)?.[0] !== "⋮") kept.push(["⋮", ""]);
  }
  return kept;
}
