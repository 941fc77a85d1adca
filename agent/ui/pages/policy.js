// A policy with its rules and its datacenters, and who has it.
import { within } from "../api.js";
import { h, link } from "../dom.js";
import { editor } from "../editor.js";
import { datacenters, input } from "../fields.js";
import { form } from "../form.js";
import { policy } from "../kinds.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { holders, losers } from "./holders.js";

export const title = r => (r.name ? "Policy" : "New policy");
const list = () => to("access", "", { view: "policies" });
export const trail = () => [link(list(), "Access")];
/** @param {import("../route.js").Route} r @returns {Record<string, string>} */
export function reads(r) {
  const id = encodeURIComponent(r.name);
  return id ? { now: within("/v1/acl/policy/" + id, r.dc), roles: within("/v1/acl/roles?policy=" + id, r.dc) } : {};
}

const builtIn = /^00000000-0000-0000-0000-00000000000/;
const placeholder =
  '# For example:\nkey_prefix "shop/" {\n  policy = "write"\n}\nservice "shop" {\n  policy = "read"\n}\n';

export function draw(view) {
  const { data, may, route } = view,
    { now } = data;
  return [
    now && h("p", {}, link(to("history", "", { kind: "policy", name: now.Name }), "History of this policy")),
    form(view, {
      kind: policy,
      now: policy.content(now),
      blank: !route.name && { Name: "", Description: "", Rules: "" },
      missing: nothing(
        "There is no such policy, or your token may not see it. ",
        link(to("history", "", { kind: "policy", only: "deletions" }), "See the deleted policies."),
      ),
      write: may("acl", "write") && !builtIn.test(route.name),
      list: list(),
      next: saved => !route.name && to("policy", saved.ID),
      known: ["ID", "Name", "Description", "Rules", "Datacenters"],
      fields,
      loses: now && (() => losers(view, "policy", now)),
    }),
    now &&
      h(
        "section",
        { class: "holders" },
        h("h2", {}, "Tokens with this policy"),
        holders(view, "policy", now, data.roles),
      ),
  ];
}

/** @param {import("../form.js").Fields} f */
function fields(f) {
  const { value: p } = f,
    value = p.Rules ?? "",
    onchange = text => f.change(() => (p.Rules = text));
  return [
    input(f, "Name", p, "Name", { required: true }),
    input(f, "Description", p, "Description"),
    datacenters(f, p),
    f.write
      ? editor(f.view, { name: "rules", label: "Rules", value, language: "policy", placeholder, onchange })
      : h("pre", { class: "value" }, value.trim() ? value : "It has no rules, so it grants nothing."),
  ];
}
