// The servers with their part in Raft, and all members of the gossip pools.
import { ask, attempt, within } from "../api.js";
import { button, confirm, empty, h, status, table } from "../dom.js";
import { filters, matches } from "../filters.js";
import { home } from "../route.js";
import { longTable } from "../table.js";
import { contact, count, plain, shown } from "../words.js";
import { releases, upgradeOf } from "../upgrade.js";

export const title = () => "Servers and gossip";
export const reads = r => ({
  state: within("/v1/operator/autopilot/state", r.dc),
  servers: within("/v1/operator/raft/configuration", r.dc),
  members: "/v1/internal/ui/members",
  ...(r.dc === home.datacenter && { log: "/v1/internal/ui/log" }),
});
export const extras = r => ({ upgrade: upgradeOf(r.dc) });

const health = { alive: "passing", suspect: "warning", leaving: "warning", failed: "critical" };

export function draw(view) {
  const { data, route, may } = view,
    remote = route.dc !== home.datacenter,
    pool = remote ? "WAN" : route.query.get("pool") || "LAN",
    found = matches(route.query),
    wanted = route.query.get("state");
  const pools = remote ? { WAN: data.members?.WAN?.filter(m => m.Name.endsWith("." + route.dc)) ?? [] } : data.members,
    all = pools?.[pool] ?? [];
  const rows = all.filter(m => (!wanted || m.State === wanted) && found([m.Name, m.Address, m.Version].join(" ")));
  const worstFirst = ["suspect", "failed", "leaving", "alive", "left"];
  rows.sort((a, b) => worstFirst.indexOf(a.State) - worstFirst.indexOf(b.State));
  return [
    h("h2", {}, "Raft"),
    raft(view),
    h("section", { "data-key": "release" }, data.upgrade && releases(data.upgrade)),
    h("h2", {}, "Gossip"),
    remote &&
      h(
        "p",
        { class: "soft" },
        `This agent is in ${home.datacenter}, so it cannot see the LAN pool of ${route.dc}. `,
        `It lists the servers in the WAN pool. For all members, open the UI of an agent in ${route.dc}.`,
      ),
    happened(data, pools),
    filters(
      view,
      { state: Object.keys(health).concat("left"), ...(!remote && { pool: ["WAN"] }) },
      { pool: "this datacenter" },
      { WAN: "servers of all datacenters" },
    ),
    all.length === 0
      ? empty(
          pool === "WAN" && !data.members?.WAN?.length
            ? "This agent is not a server, so it is not in the WAN pool."
            : "There are no members.",
        )
      : longTable({
          view,
          caption: shown(rows, all, "member"),
          rows,
          key: m => m.Name,
          heads: [
            { name: "Member", by: m => m.Name },
            { name: "State", width: "8rem" },
            { name: "Role", width: "6rem", wide: true, by: m => m.Role },
            { name: "Address", wide: true },
            { name: "Version", wide: true, by: m => m.Version },
            { name: "", width: "7rem" },
          ],
          cells: m => [
            m.Name,
            m.State === "left" ? h("span", { class: "status" }, m.State) : status(health[m.State], m.State),
            m.Role,
            m.Address,
            m.Version,
            m.State === "failed" &&
              may("operator", "write") &&
              button("Remove…", () => forget(view, m.Name, pool), "danger"),
          ],
        }),
  ];
}

/** happened lists what has changed in the pools since the page is open. */
function happened(data, pools) {
  const now = new Map(
    Object.entries(pools ?? {}).flatMap(([pool, all]) => all.map(m => [pool + " " + m.Name, m.State])),
  );
  const news = (data.news ??= []);
  for (const [who, state] of data.before ? now : []) {
    const before = data.before.get(who);
    if (before === state) continue;
    const [pool, name] = who.split(" ");
    news.unshift([new Date().toLocaleTimeString(), name, (before ?? "new") + " → " + state, pool]);
  }
  data.before = now;
  news.length = Math.min(news.length, 8);
  return news.length > 0 && table(["Time", "Member", "Event", "Pool"], news, "");
}

/** raft shows how far the log of each server is behind that of the leader. */
function raft(view) {
  const { data } = view,
    { log } = data,
    servers = Object.values(data.state?.Servers ?? {}).sort((a, b) => a.Name.localeCompare(b.Name)),
    first = servers.find(s => s.Status === "leader");
  return [
    data.leader && first ? reports(view, servers, first) : configured(data.servers?.Servers ?? []),
    log &&
      h(
        "p",
        { class: "soft" },
        `The log of this agent is committed up to ${plain(log.Committed)}, and applied up to ${plain(log.Applied)}`,
        log.Snapshot > 0 && `. It begins after ${plain(log.Snapshot)}`,
        ".",
      ),
  ];
}

/** configured lists the servers when no leader tells how they are. */
const configured = servers =>
  servers.length === 0
    ? empty("The servers cannot be listed. Your token may lack operator:read, or no server responds.")
    : [
        h("p", {}, "There is no leader. A quorum of these servers must reach each other:"),
        table(
          ["Server", "Address", "Role"],
          servers.map(s => [s.Node, s.Address, s.Voter ? "voter" : "non-voter"]),
          "",
        ),
      ];

const reports = (view, servers, first) => [
  h(
    "p",
    {},
    `Autopilot reports the cluster as ${view.data.state.Healthy ? "healthy" : "unhealthy"}. `,
    view.data.state.FailureTolerance > 0
      ? `It can lose ${count(view.data.state.FailureTolerance, "server")}.`
      : "It cannot lose a server.",
    ` ${first.Name} leads in term ${first.LastTerm}.`,
  ),
  table(
    ["Server", "Health", "Role", "Log index", "Behind", "Last contact", ""],
    servers.map(s => [
      [h("b", {}, s.Name), h("div", { class: "soft" }, s.Address)],
      status(s.Healthy ? "passing" : "critical", s.Healthy ? "healthy" : "failing"),
      s.Status,
      s.LastIndex,
      Math.max(0, first.LastIndex - s.LastIndex),
      s === first ? "" : contact(s),
      view.may("operator", "write") && s !== first && actions(view, s),
    ]),
    "",
  ),
];

const actions = (view, s) => [
  s.Status === "voter" && s.Healthy && [button("Make leader…", () => lead(view, s)), " "],
  button("Remove…", () => remove(view, s), "danger"),
];

async function lead(view, { Name, ID }) {
  const says = ["The current leader transfers leadership. Writes pause briefly."];
  if (await confirm(`Make ${Name} the leader?`, says, "Make it the leader"))
    attempt(view, () =>
      ask("POST", within("/v1/operator/raft/transfer-leader?id=" + encodeURIComponent(ID), view.route.dc)),
    );
}

async function remove(view, { Name, ID, Status }) {
  const left = view.data.state.Voters.length - (Status === "voter" ? 1 : 0);
  const says = [
    `The cluster then has ${count(left, "voter")}, and can lose ${Math.floor((left - 1) / 2)} of them.`,
    "Do this only with a server that will not come back.",
  ];
  if (await confirm(`Remove ${Name} from Raft?`, says, "Remove it"))
    attempt(view, () => ask("DELETE", within("/v1/operator/raft/peer?id=" + encodeURIComponent(ID), view.route.dc)));
}

async function forget(view, name, pool) {
  const says = ["Its services are deregistered, as if it had left. It can join again."],
    where = { hash: location.hash, dc: home.datacenter }; // the pools are those of this agent
  if (await confirm(`Remove ${name}?`, says, "Remove it", where, pool === "WAN"))
    attempt(view, () =>
      ask("PUT", `/v1/agent/force-leave/${encodeURIComponent(name)}${pool === "WAN" ? "?wan=1" : ""}`),
    );
}
