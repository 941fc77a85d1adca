// How far the upgrade of a datacenter is, and whether its servers can still be rolled back.
import { within } from "./api.js";
import { h, table } from "./dom.js";
import { home } from "./route.js";

/** upgradeOf is the path of a datacenter's status. The gossip pool has the releases of the client agents. */
export const upgradeOf = dc => within("/v1/operator/upgrade?servers-only", dc);

const finish = ({ Datacenter: dc }) =>
  h("code", {}, "concord operator upgrade finish" + (dc === home.datacenter ? "" : " -datacenter=" + dc));

/** rollback says whether one is possible, and how to end it. */
export function rollback(u) {
  if (u.Phase === "unknown") return "The data format is unknown, because the servers have not formed a cluster.";
  if (!u.RollbackTo) return `The data has the format of ${u.Format}, so no server can run a release before that.`;
  return [
    `The upgrade to ${u.Target} is not finished: the servers can still be rolled back to ${u.RollbackTo}. `,
    u.Phase === "ready" ? "Once you no longer need that, run " : "To finish it, upgrade all servers, and run ",
    finish(u),
  ];
}

/** releases shows the status. It lists the servers only while that tells more than the sentence. */
export function releases(u) {
  const rows = [
    ...u.Servers.map(s => [s.Name, s.Release || "unknown", s.Status]),
    ...u.NotAdded.map(s => [s.Name, s.Release || "unknown", "not added to Raft"]),
  ];
  return [
    h("h2", {}, "Release"),
    h("p", { class: u.RollbackTo && "notice" }, rollback(u)),
    (u.Phase !== "finished" || u.NotAdded.length > 0) && table(["Server", "Release", "State"], rows, ""),
  ];
}
