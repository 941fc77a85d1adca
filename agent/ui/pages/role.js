// A role: what it grants, and who has it.
import { h, link } from "../dom.js";
import { input } from "../fields.js";
import { form } from "../form.js";
import { role } from "../kinds.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { grants, known, roleAt } from "./grants.js";
import { holders, losers } from "./holders.js";
import { permitted } from "./permitted.js";

export { asks, extras, reads } from "./grants.js";

/** @param {import("../app.js").View} view @param {string} id empty: the role is new */
export function draw(view, id) {
  const { now } = view.data;
  return [
    now && h("p", {}, link(to("history", "", { kind: "role", name: now.Name }), "History of this role")),
    form(view, {
      kind: role,
      now: role.content(now),
      blank: !id && { Name: "", Description: "" },
      missing: nothing("There is no such role, or your token may not see it."),
      write: view.may("acl", "write"),
      list: to("access", "", { view: "roles" }),
      next: saved => !id && roleAt(saved.ID),
      known: ["ID", "Name", "Description", ...known],
      fields: f => [
        input(f, "Name", f.value, "Name", { required: true }),
        input(f, "Description", f.value, "Description"),
        grants(f),
      ],
      beside: record => permitted(view, record),
      loses: now && (() => losers(view, "role", now)),
    }),
    now && h("section", { class: "holders" }, h("h2", {}, "Tokens with this role"), holders(view, "role", now)),
  ];
}
