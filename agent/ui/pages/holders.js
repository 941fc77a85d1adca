// Who has a policy or a role: tokens, directly or through a role, and the binding rules that give it to logins.
import { ask, within } from "../api.js";
import { h, link, table } from "../dom.js";
import { home, to } from "../route.js";
import { count } from "../words.js";
import { roleAt } from "./grants.js";

const mostRoles = 10; // with more, one list of all tokens costs less than a list for each role
const patience = 3000; // ms that a dialog waits for another datacenter

/**
 * questions are the reads that find the holders. Each datacenter is asked, because it has local tokens and binding
 * rules of its own, and may lack the global tokens.
 * @param {"policy" | "role"} kind
 */
function questions(kind, record, roles, here) {
  const by = [kind + "=" + record.ID, ...roles.map(r => "role=" + r.ID)],
    tokens = roles.length > mostRoles ? ["/v1/acl/tokens"] : by.map(filter => "/v1/acl/tokens?" + filter);
  return [...new Set([here, ...home.datacenters])]
    .filter(dc => dc)
    .flatMap(dc => [...tokens, "/v1/acl/binding-rules"].map(path => ({ dc, path: within(path, dc) })));
}

/** describe counts and lists the holders. It never says that there are none while a response is missing. */
function describe(kind, record, roles, answers, most) {
  const tokens = new Map(),
    rules = [],
    byID = new Map(roles.map(r => [r.ID, r])),
    has = links => links?.some(l => l.ID === record.ID),
    through = names => names.map(name => "role " + name);
  for (const { dc, body } of answers)
    for (const x of body ?? []) {
      const where = home.datacenters.length > 1 && (x.Local || !x.AccessorID) ? ", in " + dc : "";
      if (x.AccessorID) {
        const direct = has(kind === "policy" ? x.Policies : x.Roles) ? ["directly"] : [],
          how = direct.concat(through((x.Roles ?? []).flatMap(l => byID.get(l.ID)?.Name ?? []))),
          name = link(to("token", x.AccessorID, {}, dc), x.Description || x.Name || x.AccessorID);
        if (how.length > 0 && !tokens.has(x.AccessorID))
          tokens.set(x.AccessorID, [["Token ", name, where], how.join(", ")]);
        continue;
      }
      const direct = x.BindType === kind && x.BindName === record.Name,
        name = link(to("record", "binding-rule/" + x.ID, {}, dc), x.Description || x.AuthMethod);
      if (direct || (x.BindType === "role" && roles.some(r => r.Name === x.BindName)))
        rules.push([["Binding rule ", name, where], direct ? "directly" : "role " + x.BindName]);
    }
  const rows = [...roles.map(r => [["Role ", link(roleAt(r.ID), r.Name)], "directly"]), ...rules, ...tokens.values()],
    unknown = [...new Set(answers.filter(a => !a.body).map(a => a.dc))],
    parts = [roles.length > 0 && count(roles.length, "role"), rules.length > 0 && count(rules.length, "binding rule")];
  const all = new Intl.ListFormat("en").format([count(tokens.size, "token"), ...parts].filter(p => p !== false));
  return [
    rows.length > 0
      ? h("p", {}, `${unknown.length > 0 ? "At least " : ""}${all} ${all === "1 token" ? "has" : "have"} it.`)
      : unknown.length === 0 && h("p", {}, "No token has it."),
    unknown.length > 0 &&
      h(
        "p",
        { class: answers.some(a => a.error) ? "notice" : "soft" },
        `Who has it in ${unknown.join(", ")} is not known.`,
      ),
    table(["Who", "Through"], rows.slice(0, most), ""),
    rows.length > most && h("p", { class: "soft" }, `And ${rows.length - most} more.`),
  ];
}

/** holders shows them on a page. @param {import("../app.js").View} view @param {"policy" | "role"} kind */
export function holders(view, kind, record, roles = []) {
  const { dc } = view.route,
    answers = questions(kind, record, roles, dc).map(q => ({ ...q, ...view.watch(q.path) })),
    late = answers.filter(a => a.body === undefined && !a.error);
  if (late.some(a => a.dc === dc)) return h("p", { class: "soft" }, "Loading…");
  return describe(kind, record, roles, answers, 200);
}

/** losers reads them anew, for the question before a deletion. @param {"policy" | "role"} kind */
export async function losers(view, kind, record) {
  const { route } = view;
  const roles = kind === "policy" ? await ask("GET", within("/v1/acl/roles?policy=" + record.ID, route.dc)) : [];
  const read = async q => {
    const limit = q.dc === route.dc ? undefined : AbortSignal.timeout(patience);
    return ask("GET", q.path, undefined, limit).then(
      body => ({ ...q, body }),
      error => ({ ...q, error }),
    );
  };
  const answers = await Promise.all(questions(kind, record, roles, route.dc).map(read));
  return [`Whoever has ${record.Name} loses what it permits.`, describe(kind, record, roles, answers, 8)];
}
