// The state of the cluster in one look, and what is wrong now, in words.
import { within } from "../api.js";
import { colour, h, link, status, table } from "../dom.js";
import { newestFirst } from "../feed.js";
import { because, flaps, inWords, lostLast, unseen, urgency } from "../health.js";
import { anonymous } from "../rights.js";
import { home, to } from "../route.js";
import { ago, contact, count, plain } from "../words.js";
import { change, folded, runs } from "./changes.js";
import { flood } from "./clients.js";
import { rollback, upgradeOf } from "../upgrade.js";

export const title = r => "Datacenter " + r.dc;
export const stands = true; // that nobody responds is a verdict, too
export const reads = (r, leaderless) => ({
  ...(leaderless && { members: "/v1/internal/ui/members" }), // only gossip knows then which servers have failed
  health: within("/v1/internal/ui/health", r.dc),
  state: within("/v1/operator/autopilot/state", r.dc),
});

const latest = 5; // changes, without those of checks: the problems have these
export const records = () => ({ kind: "key,service,node,entry,policy,role,token", limit: "30", diff: "true" });
export const extras = r => ({
  deletions: within("/v1/history?kind=key&deletions=true&limit=3", r.dc),
  load: within("/v1/operator/clients?window=10s", r.dc),
  upgrade: upgradeOf(r.dc),
  backups: within("/v1/snapshot/backups", r.dc),
});

/** @param {import("../app.js").View} view */
export function draw(view) {
  const { data, failed, outage } = view,
    health = outage?.silent ? undefined : data.health,
    state = !outage && !failed("state") && data.state; // what an earlier leader said is not so any more
  const servers = Object.values(state?.Servers ?? {}).sort((a, b) => a.Name.localeCompare(b.Name)),
    voters = servers.filter(s => s.Status !== "non-voter"),
    dead = outage ? lost(view) : servers.filter(s => !s.Healthy && s.NodeStatus !== "alive");
  const of = (...statuses) => statuses.flatMap(status => ofCatalog(health, status, dead));
  const wrong = [...(outage ? ofOutage(outage, dead) : ofServers(state, servers, voters)), ...of("down", "unknown")],
    flooder = !outage && flood(view, data.load),
    doubtful = [
      ...(flooder ? [item("warning", flooder)] : []),
      ...(!outage && data.backups?.Overdue
        ? [item("warning", "The scheduled backup is overdue. ", lastBackup(data.backups))]
        : []),
      ...ofPast(health),
      ...of("critical", "degraded", "warning"),
      ...ofCluster(servers, voters),
    ];
  const gaps = [
    ...(health?.Unseen ?? ["Services and nodes could not be checked."]),
    health && failed("health") && "Services and nodes cannot be read now. This is their last known health.",
    !state && !outage && "The health of the servers could not be checked.",
    outage && failed("members") && "Gossip could not be asked which servers have failed.",
  ].filter(text => text);
  return [
    verdict(view, weight(wrong), weight(doubtful), gaps.length === 0),
    unseen(gaps),
    h("ul", { class: "problems" }, wrong, doubtful, of("maintenance", "passing")),
    Object.keys(health?.Counts.Nodes ?? {}).length > 0 &&
      h(
        "ul",
        { class: "cards" },
        card("Nodes", health.Counts.Nodes, to("nodes")),
        card("Services", health.Counts.Services, to("services")),
        card("Instances", health.Counts.Instances, to("services")),
        card("Checks", health.Counts.Checks),
      ),
    recent(view),
    state && [h("h2", {}, "Servers"), consensus(state, servers, voters)],
    state && data.backups && h("p", { "data-key": "backup" }, lastBackup(data.backups)),
    state && data.upgrade?.RollbackTo && h("p", {}, rollback(data.upgrade)),
  ];
}

const lastBackup = ({ Time }) => (Time ? `The last backup was completed ${ago(Time)}.` : "No backup is recorded.");

/** recent shows the latest changes, because one of them may be the cause of a problem. */
function recent(view) {
  const shown = runs(view.data.history.records ?? []).slice(0, latest),
    rows = shown.flatMap(run => folded(view, run)),
    oldest = shown.at(-1)?.at(-1).Index,
    above = r => r.Index > oldest || shown.flat().some(s => s.Index === r.Index && s.Name === r.Name),
    deletions = newestFirst(view.data.deletions ?? []).filter(r => !above(r));
  return h(
    "section",
    { "data-key": "recent" },
    rows.length > 0 && [
      h("h2", {}, "Latest changes"),
      h("ol", { class: "timeline" }, rows),
      link(to("history"), "All changes"),
      deletions.length > 0 && [
        h("h2", {}, "Earlier deletions of keys"),
        h("ol", { class: "timeline" }, deletions.map(r => change(view, r))),
        link(to("history", "", { kind: "key", only: "deletions" }), "All deletions"),
      ],
    ],
  );
}

/** verdict is the headline. It is green only if everything was seen. @param {import("../app.js").View} view */
function verdict({ outage, failed }, wrong, doubtful, complete) {
  const say = (kind, ...text) => h("p", { class: "verdict " + kind }, h("span", {}, text));
  if (failed("")) return say("critical", "The agent cannot be asked, so the cluster's health is unknown");
  if (outage) return say("critical", outage.silent ? "No server responds" : "The cluster has no leader");
  if (wrong) return say("critical", count(wrong, "problem needs", "problems need") + " attention");
  if (!complete && anonymous()) return say("warning", link(to("access"), "Log in"), " to see the cluster's health");
  if (doubtful) return say("warning", "The cluster is available. " + count(doubtful, "warning"));
  return complete ? say("", "The cluster is healthy") : say("warning", "No problem found, but not all was checked");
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

/** card shows a number, and how much of it is healthy. @param {Record<string, number>} counts by status */
function card(name, counts, href = "") {
  const total = plain(Object.values(counts).reduce((sum, n) => sum + n, 0)),
    statuses = urgency.filter(s => counts[s]);
  return h(
    "li",
    {},
    h("b", {}, href ? link(href, total) : total),
    name,
    statuses.map(s => s !== "passing" && `, ${plain(counts[s])}\u00a0${s === "maintenance" ? "in " + s : s}`),
    bar(statuses.reverse().map(s => [colour(s), counts[s]])),
  );
}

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

/** weight counts problems. The last item of a kind may stand for many. */
const weight = items => items.reduce((sum, li) => sum + Number(li.dataset.count ?? 1), 0);

const see = () => link(to("members"), "See the servers");

const ofOutage = ({ silent }, dead) => [
  item(
    "",
    silent
      ? `Reads, writes and DNS lookups that need a server fail. The agent says: ${silent}. `
      : "There is no leader, so writes fail. A quorum of the servers must reach each other. ",
    see(),
  ),
  ...dead.map(m =>
    item("", h("b", {}, m.Name), ` is a server that does not respond. Gossip reports it as ${m.State}. Restart it.`),
  ),
];

function ofServers(state, servers, voters) {
  return [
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

/** lost are the servers of the datacenter that gossip does not reach. Those of another one are in the WAN pool. */
function lost({ data, route: { dc } }) {
  const pool =
    dc === home.datacenter
      ? data.members?.LAN
      : data.members?.WAN?.filter(m => m.Name.endsWith("." + dc)).map(m => ({
          ...m,
          Name: m.Name.slice(0, -dc.length - 1),
        }));
  return (pool ?? []).filter(m => m.Role === "server" && (m.State === "failed" || m.State === "suspect"));
}

function ofCluster(servers, voters) {
  const versions = [...new Set(servers.map(s => s.Version))].sort();
  return [
    voters.length > 0 &&
      voters.length % 2 === 0 &&
      item("warning", `There are ${voters.length} voters. One more would raise the failure tolerance.`),
    versions.length > 1 &&
      item("warning", "The servers have different versions: " + versions.join(", ") + ". Upgrade the rest."),
  ].filter(w => w);
}

/** ofPast lists what only the history knows: services that have lost their last instance, or that flap. */
function ofPast(health) {
  const list = (name, rest, say) => {
    const listed = health?.[name] ?? [],
      more = (health?.Counts[name] ?? 0) - listed.length;
    return listed
      .map(s => item("warning", h("b", {}, link(to("services", s.Name), s.Name)), say(s)))
      .concat(more > 0 ? [h("li", { class: "warning", "data-count": more }, `${plain(more)} more ${rest}`)] : []);
  };
  return [
    ...list("Lost", "services have lost their last instance", lostLast),
    ...list("Flapping", "services are flapping", s => [" is flapping", h("pre", {}, flaps(s))]),
  ];
}

/** ofCatalog lists the services and nodes of a status. Dead servers are named already. */
function ofCatalog(health, status, dead) {
  if (!health) return [];
  // A passing service is listed if a part of it is in maintenance. A failing node is a warning, as in `concord doctor`.
  const kind = { passing: "maintenance", critical: "warning" }[status] ?? colour(status);
  const list = (page, all, total, say) => {
    const listed = all.filter(x => x.Status === status),
      more = status === "passing" ? 0 : (total[status] ?? 0) - listed.length,
      rest = link(to(page, "", { health: status }), `${plain(more)} more ${page} with the status ${status}`);
    return listed
      .filter(x => page !== "nodes" || !dead.some(s => s.Name === x.Name))
      .map(x => item(kind, h("b", {}, link(to(page, x.Name), x.Name)), say(x)))
      .concat(more > 0 ? [h("li", { class: kind, "data-count": more }, rest)] : []);
  };
  return [
    ...list("services", health.Services, health.Counts.Services, s => [inWords(s), h("pre", {}, because(s, true))]),
    ...list("nodes", health.Nodes, health.Counts.Nodes, n => [
      { critical: " is a failing node", warning: " is a node with a warning" }[status] ?? " is a node in maintenance",
      !n.Healthy && ", so DNS omits its services",
      h("pre", {}, because(n)),
    ]),
  ];
}
