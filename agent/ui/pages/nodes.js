// All nodes, with a search over names, addresses and metadata.
import { within } from "../api.js";
import { link, status } from "../dom.js";
import { distinct, filters, matches } from "../filters.js";
import { present, urgency } from "../health.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { longTable } from "../table.js";
import { shown } from "../words.js";

export const title = () => "Nodes";
export const reads = r => ({ nodes: within("/v1/internal/ui/nodes?verdict", r.dc) });

/** health is that of the node itself. Its services have their own. */
const health = n => n.Verdict.Status;
const version = n => n.Meta?.["consul-version"] ?? "";

export function draw(view) {
  const all = view.data.nodes ?? [],
    { query } = view.route,
    found = matches(query);
  const wanted = query.get("health"),
    ofVersion = query.get("version");
  const rows = all.filter(
    n =>
      (!wanted || health(n) === wanted) &&
      (!ofVersion || version(n) === ofVersion) &&
      found([n.Node, n.Address, ...Object.entries(n.Meta ?? {}).flat()].join(" ")),
  );
  rows.sort((a, b) => urgency.indexOf(health(a)) - urgency.indexOf(health(b)));
  if (all.length === 0) return nothing("There are no nodes that your token may see.");
  return [
    filters(view, { health: present(all.map(health)), version: distinct(all.map(version)) }),
    longTable({
      view,
      caption: shown(rows, all, "node"),
      heads: [
        { name: "Node", by: n => n.Node },
        { name: "Health", width: "10.2rem" },
        { name: "Address", width: "11rem", wide: true },
        { name: "Services", width: "7rem", wide: true, by: n => -(n.Services ?? []).length },
        { name: "Version", wide: true, by: version },
      ],
      rows,
      key: n => n.Node,
      cells: n => [
        link(to("nodes", n.Node), n.Node),
        status(health(n)),
        n.Address,
        (n.Services ?? []).length,
        version(n),
      ],
    }),
  ];
}
