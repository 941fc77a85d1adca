// One node: its checks, services and sessions, and how far the others are.
import { within } from "../api.js";
import { empty, facts, h, link, pairs, status, table, tabs, tags } from "../dom.js";
import { because } from "../health.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { checkList } from "./checks.js";

export const title = r => r.name;
export const trail = () => [link(to("nodes"), "Nodes")];
export const reads = r => ({
  node: within(`/v1/internal/ui/node/${encodeURIComponent(r.name)}?verdict`, r.dc),
  sessions: within("/v1/session/node/" + encodeURIComponent(r.name), r.dc),
  locks: within("/v1/internal/ui/locks", r.dc),
  ...(r.query.get("view") === "times" && { coordinates: within("/v1/coordinate/nodes", r.dc) }),
});

/** @param {import("../app.js").View} view */
export function draw({ route, data }) {
  const { node: n, sessions } = data;
  if (!n)
    return nothing(
      "There is no node of this name that your token may see. ",
      link(to("history", "", { node: route.name }), "See its history."),
    );
  return [
    tabs(route, { node: "Node", times: "Round trips" }),
    route.query.get("view") === "times"
      ? roundTrips(route.name, data.coordinates ?? [])
      : [
          facts({
            Health: [status(n.Verdict.Status), " ", because(n.Verdict)],
            Changes: link(to("history", "", { node: n.Node }), "History of this node"),
            Address: n.Address,
            ID: n.ID && h("span", { class: "mono" }, n.ID),
            Version: n.Meta?.["consul-version"],
            "Other addresses": pairs(n.TaggedAddresses),
            Metadata: pairs(n.Meta),
          }),
          h("h2", {}, "Services"),
          table(
            ["Instance", "Health", "Service", "Port", "Tags"],
            (n.Services ?? []).map((s, i) => [
              link(to("instance", s.ID, { node: n.Node }), s.ID),
              status(n.Statuses[i]),
              link(to("services", s.Service), s.Service),
              s.Ports?.map(p => `${p.Name} ${p.Port}`).join(", ") ?? (s.Port ? String(s.Port) : ""),
              tags(s.Tags),
            ]),
            "There are no services on this node.",
          ),
          h("h2", {}, "Checks"),
          checkList(n.Checks),
          h("h2", {}, "Sessions"),
          table(
            ["Session", "Locks"],
            (sessions ?? []).map(s => [
              link(to("sessions", s.ID), s.Name || s.ID),
              tags((data.locks ?? []).filter(k => k.Session === s.ID).map(k => k.Key)),
            ]),
            "This node has no sessions.",
          ),
        ],
  ];
}

const most = 50;

/** roundTrips shows the nearest nodes and the farthest ones, with the times that the coordinates predict. */
function roundTrips(name, coordinates) {
  const own = coordinates.find(c => c.Node === name);
  const times = coordinates
    .filter(c => c !== own && own && c.Segment === own.Segment)
    .map(c => ({ node: c.Node, ms: 1000 * distance(own.Coord, c.Coord) }))
    .sort((a, b) => a.ms - b.ms);
  if (times.length === 0) return empty("There are no round-trip times yet. Agents measure them through gossip.");
  const few = times.length > most ? [...times.slice(0, most / 2), ...times.slice(-most / 2)] : times,
    middle = times[Math.floor(times.length / 2)].ms,
    longest = times[times.length - 1].ms;
  return [
    h("p", {}, `Half of the ${times.length} other nodes respond within ${middle.toFixed(2)} ms.`),
    table(
      ["Node", "Round trip", ""],
      few.map(t => [
        link(to("nodes", t.node, { view: "times" }), t.node),
        t.ms.toFixed(2) + " ms",
        h("meter", { "aria-hidden": "true", max: longest || 1, value: t.ms }),
      ]),
      "",
    ),
  ];
}

/** distance is the round trip between two coordinates in seconds. The adjustments only count if a time remains. */
function distance(a, b) {
  const raw = Math.hypot(...a.Vec.map((x, i) => x - b.Vec[i])) + a.Height + b.Height;
  const adjusted = raw + a.Adjustment + b.Adjustment;
  return adjusted > 0 ? adjusted : raw;
}
