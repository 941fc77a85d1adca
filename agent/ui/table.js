import { cell, h, morph, morphChildren } from "./dom.js";
import { choose } from "./filters.js";

// Rows beyond the screen that exist, too, so that scrolling and the Tab key find them.
const margin = 12;

/**
 * LongTable has elements only for the rows that can be seen. All rows are equally high. Users can sort them by a column
 * that has a function `by`, and the address says so. A `wide` column is not there on a phone.
 * @typedef {{name: string, wide?: boolean, width?: string, by?: (row: any) => any}} Head
 * @typedef {{view?: import("./app.js").View, heads: Head[], rows: any[], key: (row: any) => string,
 *   cells: (row: any) => any[], caption: string}} Content
 */
class LongTable extends HTMLElement {
  /** @type {Content} */ content = { heads: [], rows: [], key: String, cells: () => [], caption: "" };
  /** @type {Map<string, any>} */ shown = new Map();
  body = h("tbody");
  scrolled = () => {
    this.frame ||= requestAnimationFrame(() => {
      this.frame = 0;
      this.draw(false);
    });
  };
  frame = 0;

  connectedCallback() {
    addEventListener("scroll", this.scrolled, { passive: true });
    addEventListener("resize", this.scrolled);
    this.become(this);
  }

  disconnectedCallback() {
    removeEventListener("scroll", this.scrolled);
    removeEventListener("resize", this.scrolled);
  }

  /** become takes over the rows of another table. @param {LongTable} next */
  become(next) {
    this.content = next.content;
    const { heads, rows, caption, cells } = this.content,
      first = rows[0] && cells(rows[0]);
    if (!this.firstChild) this.append(h("table", {}, h("caption", {}), h("thead", {}, h("tr")), this.body));
    const table = /** @type {HTMLTableElement} */ (this.firstChild);
    table.setAttribute("aria-rowcount", String(rows.length + 1));
    /** @type {HTMLElement} */ (table.caption).textContent = caption;
    morphChildren(
      table.rows[0],
      heads.map((head, i) => this.head(head, typeof first?.[i] === "number")),
    );
    this.draw(true);
  }

  /** head is the head of a column. @param {Head} column @param {boolean} number */
  head({ name, wide, width, by }, number) {
    const { view } = this.content,
      chosen = by && view?.route.query.get("sort") === name;
    const sort = () => choose("sort", chosen ? "" : name),
      kinds = [wide && "wide", number && "number"].filter(c => c).join(" ");
    const head = h(
      "th",
      { scope: "col", class: kinds, "aria-sort": chosen && "ascending" },
      by && view ? h("button", { type: "button", onclick: sort }, name, chosen && " ↓") : name,
    );
    if (width) head.style.width = width;
    return head;
  }

  /**
   * draw brings the rows into the page that can be seen now.
   * @param {boolean} changed whether their content may be another
   */
  draw(changed) {
    const { rows, key, cells, heads } = this.content;
    const height = parseFloat(getComputedStyle(document.documentElement).fontSize) * 2.6; // --row in style.css
    const above = -this.body.getBoundingClientRect().top;
    const first = Math.min(rows.length, Math.max(0, Math.floor(above / height) - margin));
    const last = Math.min(rows.length, Math.max(0, Math.ceil((above + innerHeight) / height) + margin));
    const visible = rows.slice(first, last),
      keys = visible.map(key),
      wanted = new Set(keys);
    for (const [k, row] of this.shown) {
      if (!wanted.has(k)) {
        row.remove();
        this.shown.delete(k);
      }
    }
    this.space(0, first * height);
    let at = this.body.firstChild;
    visible.forEach((row, i) => {
      let tr = this.shown.get(keys[i]);
      if (!tr || changed) {
        const next = h(
          "tr",
          { "aria-rowindex": first + i + 2 },
          cells(row).map((c, j) => cell(c, heads[j].wide && "wide")),
        );
        if (tr) morph(tr, next);
        else this.shown.set(keys[i], (tr = next));
      }
      if (at?.nextSibling !== tr) at?.after(tr); // a row that stays in its place keeps the focus
      at = tr;
    });
    this.space(1, (rows.length - last) * height);
  }

  /** space stands for the rows that have no elements. @param {number} which @param {number} height */
  space(which, height) {
    let row = this.body.querySelectorAll(":scope > tr.space")[which];
    if (!row)
      this.body.append(
        (row = h(
          "tr",
          { class: "space", "aria-hidden": "true" },
          h("td", { colspan: this.content.heads.filter(c => !c.wide).length }),
        )),
      );
    row.firstChild.style.height = height + "px";
  }
}
customElements.define("long-table", LongTable);

/** longTable makes a table for any number of rows. @param {Content} content */
export function longTable(content) {
  const table = /** @type {LongTable} */ (document.createElement("long-table")),
    by = content.heads.find(h => h.by && h.name === content.view?.route.query.get("sort"))?.by;
  table.content = by ? { ...content, rows: sorted(content.rows, by) } : content;
  return table;
}

/** sorted keeps the order of rows that are equal. @param {any[]} rows @param {(row: any) => any} by */
const sorted = (rows, by) =>
  rows
    .map(row => ({ row, by: by(row) }))
    .sort((a, b) => (a.by < b.by ? -1 : a.by > b.by ? 1 : 0))
    .map(r => r.row);
