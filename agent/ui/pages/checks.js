// Checks with their output.
import { h, status, table } from "../dom.js";
import { lasting } from "../words.js";

/** order puts the worst status first. */
const order = { critical: 0, warning: 1, passing: 2 };

/** checkList shows the worst first. @param {any[] | null} checks */
export const checkList = checks =>
  table(
    ["Check", "Status", "Output"],
    [...(checks ?? [])]
      .sort((a, b) => order[a.Status] - order[b.Status] || a.Name.localeCompare(b.Name))
      .map(c => [
        [
          c.Name,
          h("div", { class: "soft" }, [c.Type, c.Interval && "every " + c.Interval].filter(t => t).join(" ")),
          c.Notes && h("div", { class: "soft" }, c.Notes),
        ],
        [
          status(c.Type === "maintenance" ? c.Type : c.Status),
          " ",
          h("small", { title: c.StatusSince }, lasting(c.StatusSince)),
        ],
        c.Output ? h("pre", {}, c.Output) : c.Type !== "maintenance" && h("span", { class: "soft" }, "no output yet"),
      ]),
    "There are no checks. Without checks, it is considered healthy.",
  );
