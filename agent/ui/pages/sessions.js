// Sessions, and one session with the keys that it locks.
import { ask, attempt, within } from "../api.js";
import { button, confirm, facts, h, link, table } from "../dom.js";
import { filters, matches } from "../filters.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { longTable } from "../table.js";
import { count, shown } from "../words.js";

export const title = r => (r.name ? "Session" : "Sessions");
export const trail = r => r.name && [link(to("sessions"), "Sessions")];
export const reads = r => ({
  sessions: within(r.name ? "/v1/session/info/" + encodeURIComponent(r.name) : "/v1/session/list", r.dc),
  locks: within("/v1/internal/ui/locks?session=" + encodeURIComponent(r.name), r.dc),
});

export function draw(view) {
  const all = view.data.sessions ?? [],
    locks = Map.groupBy(view.data.locks ?? [], k => k.Session);
  if (view.route.name)
    return all[0]
      ? one(view, all[0], locks.get(all[0].ID) ?? [])
      : nothing("This session was invalidated, or your token may not see it.");
  const keys = s => (locks.get(s.ID) ?? []).map(k => k.Key),
    found = matches(view.route.query),
    rows = all.filter(s => found([s.ID, s.Name, s.Node, ...keys(s)].join(" ")));
  return all.length === 0
    ? nothing(
        "There are no sessions that your token may see. Clients hold locks through sessions.",
      )
    : [
        filters(view, {}),
        longTable({
          view,
          caption: shown(rows, all, "session"),
          rows,
          key: s => s.ID,
          heads: [
            { name: "Session" },
            { name: "Locks" },
            { name: "Node", wide: true, by: s => s.Node },
            { name: "TTL", width: "8rem", wide: true },
          ],
          cells: s => [
            link(to("sessions", s.ID), s.Name || s.ID),
            keys(s).slice(0, 3).join(", ") + (keys(s).length > 3 ? ` and ${keys(s).length - 3} more` : ""),
            link(to("nodes", s.Node), s.Node),
            s.TTL,
          ],
        }),
      ];
}

function one(view, s, held) {
  const deletes = s.Behavior === "delete";
  const end = async () => {
    const says = [
      held.length === 0
        ? "It holds no lock that your token may see."
        : deletes
          ? `This deletes ${count(held.length, "key")}:`
          : "This releases its locks:",
      keyList(held.slice(0, 10), ""),
    ];
    if (await confirm("Destroy this session?", says, "Destroy the session"))
      attempt(view, () => ask("PUT", within("/v1/session/destroy/" + encodeURIComponent(s.ID), view.route.dc)));
  };
  return [
    facts({
      Name: s.Name,
      ID: h("span", { class: "mono" }, s.ID),
      Node: link(to("nodes", s.Node), s.Node),
      TTL: s.TTL,
      "On invalidation": deletes ? "its keys are deleted" : "its locks are released",
      "Lock-delay": s.LockDelay / 1e9 + " s",
      Checks: [...(s.NodeChecks ?? []), ...(s.ServiceChecks ?? []).map(c => c.ID)].join(", "),
    }),
    view.may("session", "write", s.Node) && h("div", { class: "row" }, button("Destroy the session…", end, "danger")),
    h("h2", {}, "Keys that it locks"),
    keyList(held, "It holds no lock that your token may see."),
  ];
}

const keyList = (held, none) =>
  table(
    ["Key"],
    held.slice(0, 200).map(k => [link(to("kv", k.Key), k.Key)]),
    none,
  );
