// Configuration entries: how services, routes and gateways behave.
import { within } from "../api.js";
import { h, link } from "../dom.js";
import { distinct, filters, matches } from "../filters.js";
import { form } from "../form.js";
import { entry, nameOf } from "../kinds.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { longTable } from "../table.js";
import { own, shown } from "../words.js";
import { managed } from "./intention.js";
import { writable } from "./undo.js";

/** The kinds, with what they decide, and an example to begin with. No example lets a caller reach a service. */
const kinds = {
  "service-defaults": ["Protocol and defaults of a service", { Name: "web", Protocol: "http" }],
  "proxy-defaults": ["Defaults for all proxies", { Name: "global", Config: { protocol: "http" } }],
  "service-router": [
    "Routing of requests by path or header",
    { Name: "web", Routes: [{ Match: { HTTP: { PathPrefix: "/admin" } }, Destination: { Service: "admin" } }] },
  ],
  "service-splitter": [
    "Traffic splitting by weight",
    {
      Name: "web",
      Splits: [
        { Weight: 90, ServiceSubset: "v1" },
        { Weight: 10, ServiceSubset: "v2" },
      ],
    },
  ],
  "service-resolver": [
    "Subsets, redirects and failover",
    { Name: "web", DefaultSubset: "v1", Subsets: { v1: { Filter: "Service.Meta.version == v1" } } },
  ],
  "service-intentions": ["Who may connect", { Name: "", Sources: [{ Name: "", Action: "deny" }] }],
  "ingress-gateway": [
    "Traffic that enters the mesh",
    { Name: "edge", Listeners: [{ Port: 8080, Protocol: "http", Services: [{ Name: "" }] }] },
  ],
  "terminating-gateway": ["Services outside the mesh", { Name: "exit", Services: [{ Name: "" }] }],
  "api-gateway": ["A gateway with routes", { Name: "api", Listeners: [{ Name: "web", Port: 8443, Protocol: "http" }] }],
  "http-route": [
    "HTTP routes of an API gateway",
    { Name: "web", Parents: [{ Kind: "api-gateway", Name: "api" }], Rules: [] },
  ],
  "tcp-route": [
    "TCP routes of an API gateway",
    { Name: "db", Parents: [{ Kind: "api-gateway", Name: "api" }], Services: [] },
  ],
  "inline-certificate": ["A certificate of an API gateway", { Name: "site", Certificate: "", PrivateKey: "" }],
  "file-system-certificate": ["A certificate in files", { Name: "site", Certificate: "", PrivateKey: "" }],
  "jwt-provider": ["An issuer of JSON Web Tokens", { Name: "sso", Issuer: "https://sso.example", JSONWebKeySet: {} }],
  "exported-services": ["Services exported to peers", { Name: "default", Services: [] }],
  "rate-limit": ["Rate limits of the servers", { Name: "global", Config: { WriteRate: 1000, Priority: true } }],
  "control-plane-request-limit": [
    "Rate limits for single clients",
    { Name: "flood", Mode: "enforcing", Overrides: [{ Node: "web-1", Address: "127.0.0.1", WriteRate: 10 }] },
  ],
  mesh: ["Mesh-wide settings", { Name: "mesh" }],
};

const isNew = r => r.query.get("edit") === "new";
const kindOf = r => r.name.split("/")[0];

export const title = r =>
  isNew(r) ? "New " + (r.name || "entry") : r.name.slice(kindOf(r).length + 1) || "Configuration entries";
export const trail = r =>
  r.name && [link(to("config"), "Configuration"), link(to("config", "", { kind: kindOf(r) }), kindOf(r))];

/** @param {import("../route.js").Route} r @returns {Record<string, string>} */
export function reads(r) {
  if (isNew(r)) return {};
  return {
    [r.name ? "now" : "all"]: within("/v1/config/" + r.name.split("/").map(encodeURIComponent).join("/"), r.dc),
  };
}

/** loses says what the deletion of an entry means. */
const loses = (kind, name) =>
  kind === "history"
    ? "The history returns to its defaults, without excluded prefixes. If it is off by default, as in a migrated or " +
      "older cluster, this turns it off and deletes all its records."
    : `${kind.endsWith("-limit") ? "The servers" : "Proxies"} stop using ${name} immediately.`;

export function draw(view) {
  const { data, route, may } = view,
    { name, query } = route,
    found = matches(query);
  if (name) {
    const kind = kindOf(route);
    return [
      h("p", { class: "soft" }, own(kinds, kind)?.[0]),
      !isNew(route) && h("p", {}, link(to("history", "", { kind: "entry", name }), "History of this entry")),
      managed(data.now?.Meta, "config entry"),
      form(view, {
        kind: entry,
        now: entry.content(data.now),
        blank: isNew(route) && { Kind: kind, ...own(kinds, kind)?.[1] },
        missing: nothing("It does not exist any more, or your token may not see it."),
        language: "entry",
        write: writable(may, kind, name.slice(kind.length + 1)),
        list: to("config"),
        next: (_, saved) => isNew(route) && to("config", entry.id(saved)),
        loses: () => [loses(kind, name)],
      }),
      data.now?.Status && [
        h("h2", {}, "Status"),
        h("pre", { class: "value" }, JSON.stringify(data.now.Status, null, 2)),
      ],
    ];
  }
  const all = data.all ?? [],
    wanted = query.get("kind");
  const rows = all.filter(e => (!wanted || e.Kind === wanted) && found(e.Kind + " " + e.Name));
  const create = e => {
    if (e.target.value) location.hash = to("config", e.target.value, { edit: "new" });
  };
  return [
    h(
      "div",
      { class: "row" },
      h(
        "select",
        { "aria-label": "New entry", onchange: create },
        h("option", { value: "" }, "New entry…"),
        Object.entries(kinds)
          .filter(([kind]) => writable(may, kind, ""))
          .map(([kind, [what]]) => h("option", { value: kind }, `${kind}: ${what}`)),
      ),
    ),
    all.length === 0
      ? nothing("There are no entries that your token may see. They configure services, routes and gateways.")
      : [
          filters(view, { kind: distinct(all.map(e => e.Kind)) }),
          longTable({
            view,
            caption: shown(rows, all, "entry", "entries"),
            rows,
            key: entry.id,
            heads: [
              { name: "Name", by: nameOf },
              { name: "Kind", by: e => e.Kind },
              { name: "Purpose", wide: true },
            ],
            cells: e => [link(to("config", entry.id(e)), nameOf(e)), e.Kind, kinds[e.Kind]?.[0]],
          }),
        ],
  ];
}
