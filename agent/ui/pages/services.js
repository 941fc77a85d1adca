// All services, with a search over names and tags.
import { within } from "../api.js";
import { empty, h, link, tagCell } from "../dom.js";
import { distinct, filters, matches } from "../filters.js";
import { aside, present, reason, share, unseen, urgency, verdictOn } from "../health.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { longTable } from "../table.js";
import { shown } from "../words.js";

export const title = () => "Services";
export const reads = r => ({ services: within("/v1/internal/ui/health/services", r.dc) });

const kind = s => s.Kind || "service";
const dull = s => s.Kind === "connect-proxy" && s.Status === "passing";

/** traits says what part a service has in the mesh, and which programs have registered it. */
const traits = s =>
  [s.Kind, s.InMesh && "in mesh", s.ExternalSources && "from " + s.ExternalSources.join(" and ")]
    .filter(Boolean)
    .join(", ");

export function draw(view) {
  const all = view.data.services?.Services ?? [],
    { query } = view.route,
    found = matches(query);
  const [wanted, tag, ofKind, node] = ["health", "tag", "kind", "node"].map(name => query.get(name));
  const rows = all.filter(
    s =>
      (!wanted || (wanted === "critical" ? s.Failing > 0 : s.Status === wanted)) &&
      (!tag || s.Tags?.includes(tag)) &&
      (!node || s.Nodes?.includes(node)) &&
      (ofKind ? ofKind === "all" || kind(s) === ofKind : !dull(s)) &&
      found(s.Name + " " + (s.Tags ?? []).join(" ")),
  );
  const gaps = view.data.services?.Unseen ?? [];
  if (all.length === 0)
    return gaps.length > 0
      ? nothing("There are no services that your token may see.")
      : empty("There are no services. Register one with an agent: services register web.json");
  return [
    unseen(gaps),
    filters(
      view,
      {
        health: [...present(all.map(s => s.Status)), "critical"],
        tag: distinct(all.flatMap(s => s.Tags ?? [])),
        node: distinct(all.flatMap(s => s.Nodes ?? [])),
        kind: ["all", ...distinct(all.map(kind))],
      },
      { kind: "all but passing proxies" },
      { critical: "with failing instances" },
    ),
    longTable({
      view,
      caption: shown(rows, all, "service"),
      heads: [
        { name: "Service", by: s => s.Name },
        { name: "Health", width: "10.2rem", by: s => urgency.indexOf(s.Status) },
        { name: "Healthy", width: "8rem", wide: true, by: s => s.Healthy / s.Total },
        { name: "Tags", width: "13%", wide: true },
        { name: "Reason", width: "33%", wide: true },
      ],
      rows,
      key: s => s.Name + " " + (s.PeerName ?? ""),
      cells: s => [
        [
          link(to("services", s.Name, s.PeerName && { peer: s.PeerName }), s.Name),
          s.PeerName && ` from the peer ${s.PeerName}`,
          traits(s) && h("small", { class: "traits soft wide", title: traits(s) }, traits(s)),
          aside(share(s) + " healthy"),
        ],
        verdictOn(s),
        share(s),
        tagCell(s.Tags),
        reason(s, true),
      ],
    }),
  ];
}
