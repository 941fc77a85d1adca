// The neighbours of a service: which call it, which it calls, and whether the intentions let them.
import { within } from "../api.js";
import { empty, h, link, status, table } from "../dom.js";
import { share } from "../health.js";
import { others, to } from "../route.js";
import { own } from "../words.js";
import { decision, sourceLink } from "./intentions.js";

const most = 100; // neighbours at each side

export function topology(view) {
  const { route, data, may } = view;
  if (data.behind?.length > 0)
    return [
      h("h2", {}, "Services behind this gateway"),
      h(
        "div",
        { class: "cards" },
        data.behind.map(n => neighbour(n)),
      ),
    ];
  const permitted = data.intentions && allowed(own(data.intentions, route.name) ?? [], data.topology?.DefaultAllow),
    here = map(view, route.dc, data.topology, may),
    elsewhere = others(route)
      .map(dc => [dc, map(view, dc, data["in " + dc], () => false)])
      .filter(([, drawn]) => drawn);
  return [
    here || (elsewhere.length === 0 && unknown()),
    permitted,
    data.topology?.FilteredByACLs && h("p", { class: "soft" }, "There are others, which your token may not see."),
    elsewhere.map(([dc, drawn]) => [h("h2", {}, "In " + dc), drawn]),
  ];
}

/** map draws the neighbours of a service in a datacenter; nothing if there are none. */
function map(view, dc, found, may) {
  const { name } = view.route,
    across = (own(found?.RemoteDownstreams, view.route.dc) ?? []).map(n => ({ ...n, calls: view.route.dc })),
    callers = [...(found?.Downstreams ?? []), ...across],
    called = found?.Upstreams ?? [];
  if (callers.length + called.length === 0) return null;
  const side = (list, label, none, drawn) =>
    h(
      "section",
      { "aria-label": label },
      h("h2", {}, label),
      list.length === 0 && h("p", { class: "soft" }, none),
      h(
        "ul",
        {},
        list.slice(0, most).map(n => h("li", {}, drawn(n))),
      ),
      list.length > most && h("p", { class: "soft" }, `and ${list.length - most} more`),
    );
  return h(
    "div",
    { class: "map" },
    side(callers, `Downstreams: services that call ${name}`, "It is no proxy's upstream.", n => [
      neighbour(n),
      verdict(n, may, n.Name, name),
    ]),
    h("div", { class: "box self" }, h("b", {}, name), h("small", { class: "soft" }, found.Protocol || "tcp")),
    side(called, `Upstreams: services that ${name} calls`, "Its proxies have no upstreams.", n => [
      verdict(n, may, name, n.Name),
      n.Datacenter === dc ? neighbour(n) : remote(view, n),
    ]),
  );
}

const unknown = () =>
  empty(
    "No proxy in the mesh names this service as an upstream, and its own proxies name none. ",
    link("https://developer.hashicorp.com/consul/docs/connect/proxy/sidecar", "How to register a proxy"),
  );

/** allowed says which services may connect. The first intention that fits decides, or else the default policy. */
function allowed(intentions, open) {
  const rows = intentions.map(i => [
    sourceLink(i, i.SourceName === "*" ? "all other services" : i.SourceName),
    decision(i),
    i.Description,
  ]);
  const wildcard = intentions.find(i => i.SourceName === "*" && !i.SourcePeer);
  if (open !== undefined && (!wildcard || wildcard.Permissions?.length > 0))
    rows.push([
      wildcard ? "all other requests" : rows.length > 0 ? "all other services" : "all services",
      open ? status("warning", "allowed by default") : status("critical", "denied by default"),
      "No intention matches, so the default policy decides.",
    ]);
  return rows.length > 0 && [h("h2", {}, "Who may connect"), table(["Source", "Connections", "Description"], rows, "")];
}

const gateways = { "ingress-gateway": "an ingress gateway, ", "api-gateway": "an API gateway, " };

/** described says what a neighbour is. */
const described = n =>
  n.Source === "routing-config"
    ? "routes to other services"
    : (gateways[n.Kind] ?? "") + (n.Verdict ? share(n.Verdict) + " healthy" : "no instances");

/** remote is an upstream in another datacenter, which alone knows its health. */
function remote({ watch }, n) {
  const { body, error } = watch(within("/v1/internal/ui/health/service/" + encodeURIComponent(n.Name), n.Datacenter)),
    judged = { ...n, Verdict: body?.Service?.Total > 0 && body.Service },
    health = error ? "its health cannot be read" : body ? described(judged) : "…";
  return neighbour(judged, `in ${n.Datacenter}, ${health}`);
}

const neighbour = (n, says = described(n) + (n.calls ? ", calls it in " + n.calls : "")) =>
  h(
    "div",
    { class: "box" },
    link(to("services", n.Name, { view: "topology" }, n.Datacenter || undefined), n.Name),
    " ",
    n.Verdict && status(n.Verdict.Status),
    h("small", { class: "soft" }, says),
  );

/** verdict tells whether connections are allowed, and leads to the intention that says so. */
function verdict({ Intention: i }, may, source, destination) {
  const [kind, word] = i.HasPermissions
    ? ["partly", "some requests →"]
    : i.Allowed
      ? ["", "allowed →"]
      : ["denied", "denied ✕"];
  const query = i.HasExact ? { edit: "yes", source, destination } : { edit: "new", source, destination };
  return h(
    "span",
    { class: "way " + kind },
    may("intention", "write", destination)
      ? link(to("intentions", "", query), word, { title: "Change the intention" })
      : word,
  );
}
