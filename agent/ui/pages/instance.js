// One instance of a service: its checks with their output, where it is, and what it connects to.
import { within } from "../api.js";
import { facts, h, link, pairs, status, table, tags } from "../dom.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { hostPort } from "../words.js";
import { checkList } from "./checks.js";

const node = r => r.query.get("node") ?? "";

export const title = r => r.name;
export const trail = r => [link(to("services"), "Services"), link(to("nodes", node(r)), node(r))];
export const reads = r => ({ node: within(`/v1/internal/ui/node/${encodeURIComponent(node(r))}?verdict`, r.dc) });

export function draw({ route, data }) {
  const n = data.node,
    s = n?.Services?.find(s => s.ID === route.name);
  if (!s) return nothing("This instance is not registered any more, or your token may not see it.");
  const checks = (n.Checks ?? []).filter(c => !c.ServiceID || c.ServiceID === s.ID);
  return [
    facts({
      Health: status(n.Statuses[n.Services.indexOf(s)]),
      Service: link(to("services", s.Service), s.Service),
      Address: hostPort(s.Address || n.Address, s.Port),
      Ports: s.Ports && pairs(Object.fromEntries(s.Ports.map(p => [p.Name, p.Port + (p.Default ? " (default)" : "")]))),
      Node: link(to("nodes", n.Node), n.Node),
      Changes: link(to("history", "", { service: s.Service, node: n.Node }), "History of this service on this node"),
      Kind: s.Kind,
      Tags: tags(s.Tags),
      Metadata: pairs(s.Meta),
      "Other addresses": pairs(
        Object.fromEntries(Object.entries(s.TaggedAddresses ?? {}).map(([k, a]) => [k, hostPort(a.Address, a.Port)])),
      ),
      Weights: s.Weights && (s.Weights.Passing !== 1 || s.Weights.Warning !== 1) && pairs(s.Weights),
    }),
    h("h2", {}, "Checks"),
    checkList(checks),
    s.Proxy?.DestinationServiceName && proxy(s.Proxy),
  ];
}

const proxy = p => [
  h("h2", {}, "Proxy"),
  facts({
    For: link(to("services", p.DestinationServiceName), p.DestinationServiceName),
    Mode: p.Mode,
    "Local address": p.LocalServicePort && hostPort(p.LocalServiceAddress || "127.0.0.1", p.LocalServicePort),
  }),
  table(
    ["Upstream", "Listens at", "Datacenter"],
    (p.Upstreams ?? []).map(u => [
      link(upstreamAt(u), u.DestinationName + (u.DestinationPort ? ":" + u.DestinationPort : "")),
      u.LocalBindSocketPath || hostPort(u.LocalBindAddress || "127.0.0.1", u.LocalBindPort),
      u.Datacenter || "",
    ]),
    "It has no upstreams.",
  ),
  p.Expose?.Paths?.length > 0 && [
    h("h2", {}, "Paths exposed without mTLS"),
    table(
      ["Path", "Port", "Protocol"],
      p.Expose.Paths.map(e => [e.Path, String(e.ListenerPort), e.Protocol || "http"]),
      "",
    ),
  ],
];

/** upstreamAt is the page of what an upstream leads to, which may be in another datacenter or of a peer. */
function upstreamAt({ DestinationType, DestinationName: name, DestinationPeer: peer, Datacenter }) {
  const dc = Datacenter || undefined;
  if (DestinationType === "prepared_query") return to("queries", "", { search: name }, dc);
  return peer ? to("services", name, { peer }) : to("services", name, {}, dc);
}
