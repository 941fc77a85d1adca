// JSON in which numbers stay as they are written. JSON.parse rounds 64-bit flags, and turns 1.0 into 1.

// No text from the cluster can begin with this.
const mark = crypto.getRandomValues(new Uint32Array(3)).join("-") + ":";
const marked = new RegExp(`"${mark}([^"]+)"`, "g");

/** Literal is a number that JavaScript would write differently. */
class Literal extends Number {
  /** @param {string} text */
  constructor(text) {
    super(text);
    this.text = text;
  }
  toString = () => this.text;
  toJSON = () => mark + this.text;
}

const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[^\s"{}[\],:]+|\S/g;
// Most responses have no such number, and large ones must not be read twice.
const suspect = /[:,[]\s*(?:-0|-?(?:[\d.]{16}|[\d.]+[eE]|0\.0{6}|\d+\.\d*0[\s,\]}]))/;

/** parse is JSON.parse without rounding. @param {string} text */
export function parse(text) {
  const plain = JSON.parse(text);
  if (!suspect.test(text)) return plain;
  const kept = text.replace(tokens, t => (/^[-\d]/.test(t) && String(Number(t)) !== t ? `"${mark}${t}"` : t));
  if (kept.length === text.length) return plain;
  return JSON.parse(kept, (_, v) =>
    typeof v === "string" && v.startsWith(mark) ? new Literal(v.slice(mark.length)) : v,
  );
}

/** stringify is JSON.stringify for what `parse` returns. @param {any} value @param {number} [indent] */
export const stringify = (value, indent) => JSON.stringify(value, null, indent)?.replace(marked, "$1");

export const same = (a, b) => stringify(a) === stringify(b);

const deepest = 100; // levels; the spaces of a deeper text would grow with the square of its length

/** indented changes only the white space of a text in JSON. It returns nothing for other texts. @param {string} text */
export function indented(text) {
  try {
    JSON.parse(text);
  } catch {
    return "";
  }
  let out = "",
    depth = 0,
    last = "";
  const opens = t => t === "{" || t === "[";
  for (const [t] of text.matchAll(tokens)) {
    const closes = t === "}" || t === "]";
    if (closes) depth--;
    if (opens(last) !== closes || last === ",") out += "\n" + "  ".repeat(depth);
    out += t === ":" ? ": " : t;
    if (opens(t) && ++depth > deepest) return "";
    last = t;
  }
  return out;
}
