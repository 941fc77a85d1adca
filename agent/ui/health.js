// Shows the agent's verdicts on services, instances and nodes. No page judges checks itself.
import { h, status } from "./dom.js";
import { ago, lasting, plain } from "./words.js";

/** urgency lists the statuses, the most urgent first. */
export const urgency = ["down", "unknown", "critical", "degraded", "warning", "maintenance", "passing"];

/** present are the statuses that some things have, as the choices of a filter. @param {string[]} all */
export const present = all => urgency.filter(s => all.includes(s));

/** share says how many instances of a service are healthy. */
export const share = s => `${plain(s.Healthy)} of ${plain(s.Total)}${s.Partial ? "+" : ""}`;

/** inWords completes a sentence that begins with the name of a service. */
export function inWords(s) {
  const counts =
    `${plain(s.Healthy)} of ${plain(s.Total)}${s.Partial ? " visible" : ""} instances healthy` +
    (s.Maintenance > 0 && s.Status !== "maintenance" ? `, ${plain(s.Maintenance)} in maintenance` : "");
  const verb = {
    down: "is down:",
    unknown: "may be down:",
    degraded: "is degraded:",
    warning: "has a warning:",
    maintenance: "is in maintenance:",
  };
  return ` ${verb[s.Status] ?? (s.Flapping ? "is flapping:" : "has")} ${counts}`;
}

/** lostLast completes such a sentence for a service that has lost its last instance. */
export const lostLast = ({ Lost: l }) => ` lost its last instance ${ago(l.Time)}: ${l.ID} on ${l.Node}`;

/** flaps says which check of a service keeps changing. */
export const flaps = ({ Flapping: f }) =>
  `The check ${f.CheckID} on ${f.Node} has changed its status ${plain(f.Changes)} times in 10 minutes, ` +
  `last ${ago(f.Last)}.` +
  (f.Text && " When it fails, it says: " + f.Text);

/** verdictOn shows the status of a service. One that flaps must not look sound while its checks pass. */
export const verdictOn = s => (s.Flapping && s.Status === "passing" ? status("warning", "flapping") : status(s.Status));

/** held says for how long a reason has had its status. */
export const held = r => (r.Since ? `, ${r.Status === "maintenance" ? "" : r.Status + " "}${lasting(r.Since)}` : "");

/** because says which check has decided, and what it says. With `where` it names the node, too. */
export function because({ Reason: r }, where = false) {
  if (!r) return "";
  const check = r.Check + (where ? (r.OfNode ? " of the node " : " on ") + r.Node : "") + held(r);
  return r.Text ? check + ": " + r.Text : "Check " + check;
}

/** reason is that for a cell of a long table, in two lines at most. */
export const reason = (verdict, where = false) =>
  verdict.Reason && h("span", { class: "reason", title: because(verdict, where) }, because(verdict, where));

/** aside is the second line of a cell on a phone, which has no room for more columns. @param {any} text */
export const aside = text => text && h("small", { class: "narrow" }, text);

/** badge shows the status of a service, and how many instances are healthy. */
export const badge = s => [verdictOn(s), " ", share(s), " healthy"];

/** unseen says what a verdict could not take into account. @param {any[]} [sentences] */
export const unseen = (sentences = []) => sentences.length > 0 && h("p", { class: "notice" }, sentences.join(" "));
