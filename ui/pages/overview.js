// The state of the cluster in one look, and what is wrong now, in words.
import { within } from "../api.js";
import { h, link, status, table } from "../dom.js";
import { to } from "../route.js";
import { contact, count, plain } from "../words.js";

export const title = r => "Datacenter " + r.dc;
export const reads = (r, leaderless) => ({
  ...(leaderless && { members: "/v1/internal/ui/members" }), // only gossip knows then which servers have failed
  counts: within("/v1/internal/ui/catalog-overview", r.dc),
  failing: within("/v1/health/state/critical", r.dc),
  warned: within("/v1/health/state/warning", r.dc),
  state: within("/v1/operator/autopilot/state", r.dc),
});

const most = 20; // problems of a kind

export function draw({ data }) {
  const { leader, counts, failing, warned } = data,
    state = leader && data.state; // what an earlier leader said is not so any more
  const servers = Object.values(state?.Servers ?? {}).sort((a, b) => a.Name.localeCompare(b.Name)),
    voters = servers.filter(s => s.Status !== "non-voter");
  const wrong = [
    ...ofServers(leader, state, servers, voters),
    ...(leader ? [] : lost(data.members?.LAN ?? [])),
    ...ofChecks(
      (failing ?? []).filter(c => !servers.some(s => s.Name === c.Node && !s.Healthy)),
      counts,
      "",
    ),
  ];
  const doubtful = [...ofCluster(servers, voters), ...ofChecks(warned ?? [], counts, "warning")];
  return [
    verdict(wrong.length, doubtful.length, state || counts),
    h("ul", { class: "problems" }, wrong, doubtful),
    counts &&
      h(
        "ul",
        { class: "cards" },
        card("Nodes", sum(counts.Nodes), to("nodes")),
        card("Services", perService(counts.Services), to("services")),
        card("Instances", sum(counts.Services), to("services")),
        card("Checks", sum(counts.Checks)),
      ),
    state && [h("h2", {}, "Servers"), consensus(state, servers, voters)],
  ];
}

function verdict(wrong, doubtful, known) {
  const [kind, text] = wrong
    ? ["critical", count(wrong, "problem needs", "problems need") + " attention"]
    : doubtful
      ? ["warning", "The cluster is available. " + count(doubtful, "warning")]
      : known
        ? ["", "The cluster is healthy"]
        : ["warning", "The cluster's health is unknown"];
  return h("p", { class: "verdict " + kind }, text);
}

/** consensus shows the servers, and what the cluster can bear. */
function consensus(state, servers, voters) {
  const first = servers.find(s => s.Status === "leader");
  const says = [
    first ? [h("b", {}, first.Name), " leads " + count(voters.length, "voter")] : "There is no leader",
    servers.length > voters.length && " and " + count(servers.length - voters.length, "nonvoter"),
    ". ",
    voters.length === 1
      ? "The cluster is unavailable if this server fails. Three servers tolerate one failure."
      : state.FailureTolerance > 0
        ? `It keeps working if ${count(state.FailureTolerance, "server fails", "servers fail")}.`
        : "It loses its quorum if one more server fails.",
  ];
  return [
    h("p", {}, says),
    table(
      ["Server", "Health", "Role", "Last contact", "Log index", "Version"],
      servers.map(s => [
        link(to("members"), s.Name),
        status(s.Healthy ? "passing" : "critical", s.Healthy ? "healthy" : "failing"),
        s.Status,
        s === first ? "" : contact(s),
        s.LastIndex,
        s.Version,
      ]),
      "",
    ),
  ];
}

const sum = list =>
  list.reduce(
    (all, c) => ({
      Total: all.Total + c.Total,
      Passing: all.Passing + c.Passing,
      Warning: all.Warning + c.Warning,
      Critical: all.Critical + c.Critical,
    }),
    { Total: 0, Passing: 0, Warning: 0, Critical: 0 },
  );

const perService = list =>
  sum(
    list.map(s => ({
      Total: 1,
      Passing: s.Critical + s.Warning ? 0 : 1,
      Warning: s.Warning && !s.Critical ? 1 : 0,
      Critical: s.Critical ? 1 : 0,
    })),
  );

/** card shows a number, and how much of it is healthy. */
const card = (name, { Total, Passing, Warning, Critical }, href) =>
  h(
    "li",
    {},
    h("b", {}, href ? link(href, plain(Total)) : plain(Total)),
    name,
    Critical > 0 && `, ${plain(Critical)} critical`,
    Warning > 0 && `, ${plain(Warning)} warning`,
    bar([
      ["passing", Passing],
      ["warning", Warning],
      ["critical", Critical],
    ]),
  );

const bar = parts =>
  h(
    "span",
    { class: "bar", "aria-hidden": "true" },
    parts.map(([kind, n]) => {
      const part = h("i", { class: kind });
      part.style.flexGrow = n;
      return part;
    }),
  );

const item = (kind, ...content) => h("li", { class: kind }, content);

function ofServers(leader, state, servers, voters) {
  const see = () => link(to("members"), "See the servers");
  return [
    !leader &&
      item(
        "",
        "There is no leader, so writes fail. A quorum of the servers must reach each other. ",
        see(),
      ),
    ...servers
      .filter(s => !s.Healthy)
      .map(s =>
        item(
          "",
          h("b", {}, s.Name),
          s.NodeStatus === "alive"
            ? ` is a server that lags. Last contact with the leader: ${contact(s)}. `
            : ` is a server that does not respond. Gossip reports it as ${s.NodeStatus}. Restart or replace it. `,
          see(),
        ),
      ),
    state &&
      voters.length > 1 &&
      state.FailureTolerance === 0 &&
      item("", "The cluster loses its quorum if one more server fails. Repair or add one. ", see()),
  ].filter(w => w);
}

/** lost are the servers that gossip does not reach. */
const lost = members =>
  members
    .filter(m => m.Role === "server" && (m.State === "failed" || m.State === "suspect"))
    .map(m =>
      item("", h("b", {}, m.Name), ` is a server that does not respond. Gossip reports it as ${m.State}. Restart it.`),
    );

function ofCluster(servers, voters) {
  const versions = [...new Set(servers.map(s => s.Version))].sort();
  return [
    voters.length > 0 &&
      voters.length % 2 === 0 &&
      item("warning", `There are ${voters.length} voters. One more would raise the failure tolerance.`),
    versions.length > 1 &&
      item("warning", "The servers have different versions: " + versions.join(", ") + ". Finish the upgrade."),
  ].filter(w => w);
}

/** ofChecks has one problem for each node and each service, with what the first check says. */
function ofChecks(checks, counts, kind) {
  const nodes = Map.groupBy(
      checks.filter(c => !c.ServiceID),
      c => c.Node,
    ),
    services = Map.groupBy(
      checks.filter(c => c.ServiceID),
      c => c.ServiceName,
    );
  const total = new Map((counts?.Services ?? []).map(s => [s.Name, s.Total]));
  return [
    ...few([...nodes], "nodes", kind, ([name, all]) => [
      h("b", {}, link(to("nodes", name), name)),
      kind ? " is a node with a warning" : " is a failing node, so DNS omits its services",
      output(all),
    ]),
    ...few([...services], "services", kind, ([name, all]) => {
      const bad = new Set(all.map(c => c.Node + " " + c.ServiceID)).size,
        of = Math.max(bad, total.get(name) ?? 0);
      return [
        h("b", {}, link(to("services", name), name)),
        kind
          ? ` has a warning on ${bad} of ${count(of, "instance")}`
          : bad === of
            ? " is down: no instance is healthy"
            : ` has ${bad} failing of ${count(of, "instance")}`,
        output(all),
      ];
    }),
  ];
}

const output = ([first]) =>
  h("pre", {}, [first.Name, first.ServiceID && " on " + first.Node, first.Output && ": " + first.Output.slice(0, 300)]);

const few = (list, page, kind, say) =>
  list
    .slice(0, most)
    .map(x => item(kind, say(x)))
    .concat(
      list.length <= most
        ? []
        : [item(kind, link(to(page, "", { health: kind || "critical" }), `${list.length - most} more ${page}`))],
    );
