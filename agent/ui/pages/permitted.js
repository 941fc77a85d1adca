// What a token or role may do in sum: the rules of all that it has, merged as the servers merge them.
import { ask, within } from "../api.js";
import { empty, h, link, status } from "../dom.js";
import { field } from "../kinds.js";
import { home } from "../route.js";
import { own } from "../words.js";
import { policyAt } from "./grants.js";

/** rulesOf reads a policy in canonical form, once for each version. The agent parses the HCL or JSON. */
function rulesOf(view, { ID, ModifyIndex }) {
  const cache = (view.data.rules ??= { known: new Map() }),
    key = ID + " " + ModifyIndex;
  cache.view = view; // its data may outlive it
  if (!cache.known.has(key)) {
    cache.known.set(key, {});
    ask("GET", within(`/v1/acl/policy/${ID}?canonical` + (view.outage ? "&stale" : ""), view.route.dc))
      .then(
        p => ({ rules: parse(p.Rules) }),
        e => ({ error: e.message }),
      )
      .then(result => {
        cache.known.set(key, result);
        cache.view.draw();
      });
  }
  return cache.known.get(key);
}

// A rule of a policy in canonical form, or of a built-in template.
const rule = /(\w+) = "(\w+)"|([a-z]+)(_prefix)? "((?:[^"\\]|\\.)*)" \{\s*policy = "(\w*)"(?: intentions = "(\w+)")?/g;

/** parse lists such rules. `name` fills in a template. @param {string} text @returns {any[]} */
const parse = (text, name = "{{.Name}}") =>
  [...text.matchAll(rule)].flatMap(([, scalar, level, resource, prefix, quoted, access, intentions]) => {
    if (scalar) return [{ resource: scalar, access: level }];
    const on = { prefix: Boolean(prefix), name: quoted.split("{{.Name}}").join(name) };
    return [
      { ...on, resource, access },
      { ...on, resource: "intentions", access: intentions },
    ].filter(r => r.access);
  });

/** sources lists what a token or role has, also through its roles, each with its rules and its datacenters. */
function sources(view, record, role) {
  const { policies = [], roles = [], templates } = view.data,
    list = name => [field(record, name) ?? []].flat(),
    find = (all, l) => all.filter(p => (field(l, "ID") ? p.ID === field(l, "ID") : p.Name === field(l, "Name")));
  const builtIn = (label, template, name, item) => ({
    ...{ label: [label, name].join(" "), role, datacenters: field(item, "Datacenters") },
    rules: parse(own(templates, template)?.Template ?? "", name ?? "").filter(r => r.name !== "" || r.prefix),
    error: !templates && "The templates cannot be read.",
  });
  return [
    ...list("Policies")
      .flatMap(l => find(policies, l))
      .map(p => ({ label: link(policyAt(p.ID), p.Name), role, datacenters: p.Datacenters, ...rulesOf(view, p) })),
    ...list("ServiceIdentities").map(s => builtIn("service identity", "builtin/service", field(s, "ServiceName"), s)),
    ...list("NodeIdentities").map(n =>
      builtIn("node identity", "builtin/node", field(n, "NodeName"), { Datacenters: [field(n, "Datacenter")] }),
    ),
    ...list("TemplatedPolicies").map(t =>
      builtIn(field(t, "TemplateName"), field(t, "TemplateName"), field(field(t, "TemplateVariables"), "name"), t),
    ),
    ...list("Roles")
      .flatMap(l => find(roles, l))
      .flatMap(r => sources(view, r, r.Name)),
  ];
}

// Of two rules for the same name, the later one here takes precedence.
const levels = { read: "passing", list: "passing", write: "warning", deny: "critical" };
const rank = access => Object.keys(levels).indexOf(access);

/** merge keeps one rule for each name, with the sources that decide it. */
function merge(all) {
  const merged = new Map();
  for (const source of all)
    for (const r of source.rules ?? []) {
      const key = [r.resource, r.name, r.prefix ? 0 : 1].join("\0"),
        old = merged.get(key);
      if (!old || rank(r.access) > rank(old.access)) merged.set(key, { ...r, from: [source] });
      else if (r.access === old.access) old.from.push(source);
    }
  return [...merged.keys()].sort().map(key => merged.get(key));
}

const plurals = { query: "queries", intentions: "intentions", acl: "ACLs" };
const most = 300; // rules

/** about says in words what a rule applies to. */
function about({ resource, name, prefix }) {
  const many = plurals[resource] ?? resource + "s";
  if (name === undefined) return plurals[resource] ?? resource;
  if (prefix && !name) return "all " + many;
  return [prefix ? many : resource, resource === "intentions" ? " to " : " ", h("code", {}, name), prefix && "…"];
}

/** permitted shows the sum for the page's datacenter, as the form has it now. */
export function permitted(view, record) {
  const { dc } = view.route,
    all = sources(view, record),
    valid = s => !s.datacenters?.length || [s.datacenters].flat().includes(dc),
    elsewhere = all.filter(s => !valid(s)),
    rules = merge(all.filter(valid)),
    error = all.find(s => s.error)?.error,
    waiting = all.some(s => !s.rules && !s.error),
    byDefault = { allow: "allows everything else, except managing ACLs", deny: "denies everything else" };
  const source = ({ label, role }) => h("small", {}, label.cloneNode?.(true) ?? label, role && " by role " + role);
  const row = r => h("li", {}, status(levels[r.access], r.access), h("div", {}, about(r), r.from.map(source)));
  return h(
    "section",
    { class: "beside", "aria-labelledby": "sum", "aria-busy": String(waiting) },
    h("h2", { id: "sum" }, "What it may do", home.datacenters.length > 1 && " in " + dc),
    error && h("p", { class: "notice" }, "This is incomplete. ", error),
    !record
      ? h("p", { class: "soft" }, "This shows once the JSON is valid.")
      : rules.length > 0
        ? h("ul", {}, rules.slice(0, most).map(row))
        : !waiting && !error && empty("It has no rules."),
    rules.length > most && h("p", {}, `And ${rules.length - most} more rules.`),
    h(
      "p",
      { class: "soft" },
      rules.length > 1 && "The most specific rule decides. Write includes read. ",
      rules.some(r => r.resource === "service") && "Reading a service includes its intentions. ",
      rules.some(r => r.resource === "operator") && "Without their own rules, mesh and peering follow operator. ",
      `The default policy ${byDefault[view.data.defaults?.AgentACLDefaultPolicy] ?? "decides everything else"}.`,
    ),
    elsewhere.length > 0 && [h("h3", {}, "Not valid in " + dc), h("div", {}, elsewhere.map(source))],
  );
}
