// Prepared queries, and what one of them finds now.
import { ask, attempt, within } from "../api.js";
import { button, facts, h, link, status, table, tags } from "../dom.js";
import { filters, matches } from "../filters.js";
import { form } from "../form.js";
import { query } from "../kinds.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { remove } from "../save.js";
import { longTable } from "../table.js";
import { hostPort, shown } from "../words.js";

const isNew = r => r.query.get("edit") === "new";

export const title = r => (isNew(r) ? "New query" : r.name ? "Prepared query" : "Prepared queries");
export const trail = r => (r.name || isNew(r)) && [link(to("queries"), "Prepared queries")];
/** @param {import("../route.js").Route} r @returns {Record<string, string>} */
export const reads = r =>
  isNew(r)
    ? {}
    : { [r.name ? "now" : "queries"]: within(r.name ? "/v1/query/" + encodeURIComponent(r.name) : "/v1/query", r.dc) };

const blank = { Name: "nearest-web", Service: { Service: "web", OnlyPassing: true, Failover: { NearestN: 2 } } };

const missing = () => nothing("There is no such query, or your token may not see it.");

export function draw(view) {
  const { data, may, route } = view,
    all = data.now ?? data.queries ?? [],
    path = "/v1/query" + (route.name && "/" + encodeURIComponent(route.name));
  if (route.query.get("edit"))
    return form(view, {
      kind: query,
      now: query.content(route.name && all[0]),
      blank: isNew(route) && blank,
      missing: missing(),
      write: may("query", "write", all[0]?.Name || null),
      list: to("queries", route.name),
      next: saved => saved?.ID && to("queries", saved.ID),
    });
  if (route.name) return all[0] ? one(view, all[0], path) : missing();
  const found = matches(route.query),
    rows = all.filter(q => found([q.Name, q.Service.Service, q.ID].join(" ")));
  return [
    may("query", "write", null) &&
      h("div", { class: "row" }, link(to("queries", "", { edit: "new" }), "New query", { class: "button main" })),
    all.length === 0
      ? nothing(
          "There are no prepared queries that your token may see. One finds instances, over DNS too, and " +
            "fails over to other datacenters if there are none.",
        )
      : [
          filters(view, {}),
          longTable({
            view,
            caption: shown(rows, all, "query", "queries"),
            rows,
            key: q => q.ID,
            heads: [
              { name: "Query", by: q => q.Name },
              { name: "Service", by: q => q.Service.Service },
            ],
            cells: q => [link(to("queries", q.ID), q.Name || q.ID), q.Service.Service],
          }),
        ],
  ];
}

function one(view, q, path) {
  const {
    data,
    may,
    route: { dc },
  } = view;
  const run = () =>
    attempt(view, async () => {
      data.result = await ask("GET", within(path + "/execute", dc));
    });
  const erase = () => remove(view, query, query.content(q), () => ["Lookups that use it will fail."], to("queries"));
  const { Service: s, Template: template } = q,
    other = s.Failover ?? {};
  return [
    facts({
      Name: q.Name,
      Service: link(to("services", s.Service), s.Service),
      Tags: tags(s.Tags),
      "Only passing": s.OnlyPassing && "yes",
      "Other datacenters": [...(other.Datacenters ?? []), other.NearestN > 0 && `the nearest ${other.NearestN}`]
        .filter(d => d)
        .join(", "),
      DNS: q.Name && !template?.Type && q.Name + ".query.consul",
      Template: template?.Type && "for all names that begin with " + q.Name,
    }),
    h(
      "div",
      { class: "row" },
      !template?.Type && button("Run", run, "main"),
      may("query", "write", q.Name) && link(to("queries", q.ID, { edit: "yes" }), "Edit", { class: "button" }),
      may("query", "write", q.Name) && button("Delete…", erase, "danger"),
    ),
    data.result && [
      h("h2", {}, "Found in " + data.result.Datacenter),
      table(
        ["Instance", "Node", "Address", "Checks that do not pass"],
        data.result.Nodes.map(i => [
          i.Service.PeerName
            ? i.Service.ID
            : link(to("instance", i.Service.ID, { node: i.Node.Node }, data.result.Datacenter), i.Service.ID),
          i.Node.Node,
          hostPort(i.Service.Address || i.Node.Address, i.Service.Port),
          (i.Checks ?? []).map(c => c.Status !== "passing" && status(c.Status, c.Name)),
        ]),
        "It finds no healthy instance.",
      ),
    ],
  ];
}
