// The discovery chain of a service, drawn: which requests go where.
import { empty, h, link } from "../dom.js";
import { to } from "../route.js";

export function routing(chain) {
  if (!chain) return empty("Nothing is known about the routing of this service.");
  const plain = Object.keys(chain.Nodes).length === 1;
  return [
    h(
      "p",
      { class: "soft" },
      plain
        ? "All connections go to the healthy instances. Configuration entries can route, split and redirect them."
        : "Requests take the first route that matches, from top to bottom.",
    ),
    h("ul", { class: "flow" }, h("li", {}, box(chain.ServiceName, chain.Protocol), after(chain, chain.StartNode))),
    chain.AutoVirtualIPs?.length > 0 &&
      h("p", { class: "soft" }, "Virtual address: " + [...chain.ManualVirtualIPs, ...chain.AutoVirtualIPs].join(", ")),
    h("p", {}, link(to("config"), "Configuration entries")),
  ];
}

const box = (name, ...more) =>
  h(
    "div",
    { class: "box" },
    name,
    more.filter(m => m).map(m => h("small", { class: "soft" }, m)),
  );

/** after draws what follows a node of the chain. Chains have no cycles, because the servers refuse such entries. */
function after(chain, name) {
  const node = chain.Nodes[name];
  if (!node) return null;
  const next =
    node.Type === "router"
      ? node.Routes.map(r => [condition(r.Definition?.Match?.HTTP), rewrites(r.Definition?.Destination), r.NextNode])
      : node.Type === "splitter"
        ? node.Splits.map(s => [s.Weight + " %", "", s.NextNode])
        : null;
  if (next)
    return h(
      "ul",
      {},
      next.map(([label, more, to]) => h("li", {}, box(label, more), after(chain, to))),
    );
  const others = node.Resolver.Failover?.Targets ?? [];
  return h(
    "ul",
    {},
    h("li", {}, target(chain, node.Resolver.Target, "")),
    others.map(id => h("li", {}, target(chain, id, "failover"))),
  );
}

function target(chain, id, when) {
  const t = chain.Targets[id];
  return box(
    link(
      to("services", t.Service, t.Peer ? { peer: t.Peer } : {}, (!t.Peer && t.Datacenter) || undefined),
      t.Service + (t.ServiceSubset ? ", " + t.ServiceSubset : ""),
    ),
    when,
    t.Subset?.Filter,
    t.Datacenter && t.Datacenter !== chain.Datacenter && "in " + t.Datacenter,
    t.Peer && "of the peer " + t.Peer,
  );
}

/** condition says which requests a route takes. */
function condition(match) {
  const { PathExact, PathPrefix, PathRegex, Header = [], QueryParam = [], Methods = [] } = match ?? {};
  const parts = [
    Methods?.join(" or "),
    PathExact,
    PathPrefix && PathPrefix !== "/" && PathPrefix + "…",
    PathRegex && "path matches " + PathRegex,
    ...[...(Header ?? []), ...(QueryParam ?? [])].map(
      m =>
        `${m.Invert ? "not " : ""}${m.Name} ` +
        (m.Present
          ? "is set"
          : [m.Exact, m.Prefix && m.Prefix + "…", m.Suffix && "…" + m.Suffix, m.Regex].find(v => v)),
    ),
  ].filter(p => p);
  return parts.join(", ") || "all other requests";
}

const rewrites = to => to?.PrefixRewrite && "the path becomes " + to.PrefixRewrite + "…";
