// One service: its instances, which services it calls or that call it, and how connections to it find an instance.
import { within } from "../api.js";
import { empty, h, link, status, tabs, tags } from "../dom.js";
import { distinct, filters, matches, worst } from "../filters.js";
import { others, to } from "../route.js";
import { longTable } from "../table.js";
import { count, hostPort, shown } from "../words.js";
import { order } from "./checks.js";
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
    elsewhere = path => Object.fromEntries(others(r).map(dc => ["in " + dc, within(path, dc)]));
  if (peer(r)) return { instances: within(`/v1/health/service/${name}?peer=${encodeURIComponent(peer(r))}`, r.dc) };
  if (view === "topology")
    return {
      topology: within(`/v1/internal/ui/service-topology/${name}?kind=`, r.dc),
      ...elsewhere(`/v1/internal/ui/service-topology/${name}?kind=`),
      intentions: within("/v1/connect/intentions/match?by=destination&name=" + name, r.dc),
      behind: within("/v1/internal/ui/gateway-services-nodes/" + name, r.dc), // if it is a gateway
    };
  if (view === "routing") return { chain: within("/v1/discovery-chain/" + name, r.dc) };
  return { instances: within("/v1/health/service/" + name, r.dc), ...elsewhere("/v1/health/service/" + name) };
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
  const all = view.data.instances ?? [],
    { query } = view.route,
    found = matches(query),
    wanted = query.get("health");
  const address = i => hostPort(i.Service.Address || i.Node.Address, i.Service.Port);
  const rows = all
    .filter(
      i =>
        (!wanted || worst(i.Checks) === wanted) &&
        found([i.Service.ID, i.Node.Node, address(i), ...(i.Service.Tags ?? [])].join(" ")),
    )
    .sort((a, b) => order[worst(a.Checks)] - order[worst(b.Checks)]);
  if (all.length === 0)
    return [empty("There is no instance of this service that your token may see."), elsewhere(view)];
  return [
    elsewhere(view),
    filters(view, { health: distinct(all.map(i => worst(i.Checks))) }),
    longTable({
      view,
      caption: shown(rows, all, "instance"),
      rows,
      key: i => i.Node.Node + " " + i.Service.ID,
      heads: [
        { name: "Instance", width: "24%", by: i => i.Service.ID },
        { name: "Health", width: "7.5rem" },
        { name: "Node", width: "7.5rem", wide: true, by: i => i.Node.Node },
        { name: "Address", width: "10rem", wide: true, by: address },
        { name: "Failing checks or tags" },
      ],
      cells: i => [
        peer(view.route) ? i.Service.ID : link(to("instance", i.Service.ID, { node: i.Node.Node }), i.Service.ID),
        status(worst(i.Checks)),
        peer(view.route) ? i.Node.Node : link(to("nodes", i.Node.Node), i.Node.Node),
        address(i),
        problem(i.Checks) ?? tags(i.Service.Tags),
      ],
    }),
  ];
}

/** elsewhere tells which other datacenters have the service. */
const elsewhere = ({ data, route }) => {
  const found = others(route).filter(dc => data["in " + dc]?.length > 0);
  return (
    found.length > 0 &&
    h(
      "p",
      { class: "row" },
      "Also in",
      found.map(dc => {
        const all = data["in " + dc];
        return h(
          "span",
          {},
          link(to("services", route.name, {}, dc), dc),
          ` (${count(all.length, "instance")}) `,
          status(worst(all.flatMap(i => i.Checks))),
        );
      }),
    )
  );
};

/** problem is what the worst check says. */
function problem(checks) {
  const bad = (checks ?? []).filter(c => c.Status !== "passing").sort((a, b) => order[a.Status] - order[b.Status])[0];
  return bad && h("span", { title: bad.Output }, bad.Name + ": " + bad.Output);
}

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
