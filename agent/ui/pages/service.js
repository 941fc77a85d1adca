// One service: its instances, which services it calls or that call it, and how connections to it find an instance.
import { within } from "../api.js";
import { colour, empty, h, link, status, tabs, tagCell } from "../dom.js";
import { filters, matches } from "../filters.js";
import { aside, badge, flaps, held, inWords, lostLast, present, reason, unseen } from "../health.js";
import { nothing } from "../rights.js";
import { others, to } from "../route.js";
import { longTable } from "../table.js";
import { hostPort, shown } from "../words.js";
import { metrics, queries } from "./metrics.js";
import { routing } from "./routing.js";
import { topology } from "./topology.js";

/** peer is the other cluster that shows the service; empty: it is of this one. */
const peer = r => r.query.get("peer") ?? "";

export const title = r => r.name + (peer(r) && ` of the peer ${peer(r)}`);
export const trail = () => [link(to("services"), "Services")];
/** @param {import("../route.js").Route} r @returns {Record<string, string>} */
export const reads = r => {
  const name = encodeURIComponent(r.name),
    view = r.query.get("view"),
    health = "/v1/internal/ui/health/service/" + name,
    elsewhere = path => Object.fromEntries(others(r).map(dc => ["in " + dc, within(path, dc)]));
  if (peer(r)) return { instances: within(`${health}?peer=${encodeURIComponent(peer(r))}`, r.dc) };
  if (view === "topology")
    return {
      topology: within(`/v1/internal/ui/service-topology/${name}?kind=&verdict`, r.dc),
      ...elsewhere(`/v1/internal/ui/service-topology/${name}?kind=&verdict`),
      intentions: within("/v1/connect/intentions/match?by=destination&name=" + name, r.dc),
      behind: within(`/v1/internal/ui/gateway-services-nodes/${name}?verdict`, r.dc), // if it is a gateway
    };
  if (view === "routing") return { chain: within("/v1/discovery-chain/" + name, r.dc) };
  return { instances: within(health, r.dc), ...elsewhere(health) };
};
export const asks = r => (r.query.get("view") === "metrics" ? queries(r.name) : {});

export function draw(view) {
  const { route, settings } = view,
    chosen = route.query.get("view");
  if (peer(route)) return instances(view);
  return [
    tabs(route, {
      instances: "Instances",
      topology: "Connections",
      routing: "Routing",
      ...(settings.metrics && { metrics: "Metrics" }),
    }),
    h("p", {}, link(to("history", "", { service: route.name }), "History of this service")),
    dashboards(settings, route),
    chosen === "topology"
      ? topology(view)
      : chosen === "routing"
        ? routing(view.data.chain?.Chain)
        : chosen === "metrics"
          ? metrics(view)
          : instances(view),
  ];
}

function instances(view) {
  const { Service: service, Instances: all = [], Unseen: gaps = [] } = view.data.instances ?? {},
    { query } = view.route,
    found = matches(query),
    wanted = query.get("health");
  const address = i => hostPort(i.Address, i.Port);
  const rows = all.filter(
    i => (!wanted || i.Status === wanted) && found([i.ID, i.Node, address(i), ...(i.Tags ?? [])].join(" ")),
  );
  if (all.length === 0) return [without(service), elsewhere(view)];
  const kind = service.Flapping && service.Status === "passing" ? "warning" : colour(service.Status);
  return [
    h("p", { class: "verdict " + kind }, service.Name + inWords(service)),
    service.Flapping && h("p", { class: "notice" }, flaps(service)),
    unseen(gaps),
    elsewhere(view),
    filters(view, { health: present(all.map(i => i.Status)) }),
    longTable({
      view,
      caption: shown(rows, all, "instance"),
      rows,
      key: i => i.Node + " " + i.ID,
      heads: [
        { name: "Instance", width: "16%", by: i => i.ID },
        { name: "Health", width: "10.2rem" },
        { name: "Node", width: "7.5rem", wide: true, by: i => i.Node },
        { name: "Address", width: "10rem", wide: true, by: address },
        { name: "Tags", width: "11%", wide: true },
        { name: "Reason", wide: true },
      ],
      cells: i => [
        [peer(view.route) ? i.ID : link(to("instance", i.ID, { node: i.Node }), i.ID), aside(briefly(i))],
        status(i.Status),
        peer(view.route) ? i.Node : link(to("nodes", i.Node), i.Node),
        address(i),
        tagCell(i.Tags),
        reason(i),
      ],
    }),
  ];
}

/** without says why a service has no instance. It blames the token only if ACLs may hide one. */
function without(service) {
  if (!service || service.Partial) return nothing("There is no instance of this service that your token may see.");
  if (!service.Lost) return empty("This service has no instance.");
  const deletions = to("history", "", { service: service.Name, kind: "service", only: "deletions" });
  return [
    h("p", { class: "verdict critical" }, service.Name + lostLast(service)),
    h("p", {}, link(deletions, "See who deregistered it, and its definition")),
  ];
}

/** briefly says where an instance is, and what is wrong with it. */
const briefly = ({ Node, Reason: r }) => Node + (r ? ": " + (r.Text || "Check " + r.Check) + held(r) : "");

/** elsewhere tells which other datacenters have the service. */
const elsewhere = ({ data, route }) => {
  const found = others(route).filter(dc => data["in " + dc]?.Service?.Total > 0);
  return (
    found.length > 0 &&
    h(
      "p",
      { class: "row" },
      "Also in",
      found.map(dc =>
        h("span", {}, link(to("services", route.name, {}, dc), dc), " ", badge(data["in " + dc].Service)),
      ),
    )
  );
};

/** dashboards are the operator's links. A value becomes a part of a link only in its encoded form. */
const dashboards = (settings, { name, dc }) =>
  settings.dashboards &&
  h(
    "p",
    { class: "row" },
    Object.entries(settings.dashboards).map(([label, template]) =>
      link(
        template
          .replaceAll("{{Service.Name}}", encodeURIComponent(name))
          .replaceAll("{{Service.Namespace}}", "default")
          .replaceAll("{{Service.Partition}}", "default")
          .replaceAll("{{Datacenter}}", encodeURIComponent(dc)),
        "Dashboard: " + label,
        { rel: "noreferrer", target: "_blank" },
      ),
    ),
  );
