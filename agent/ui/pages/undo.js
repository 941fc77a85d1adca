// The way back for records other than keys: an undo of config entries, policies and roles, and the definition of a
// service.
import { ask, attempt, within } from "../api.js";
import { button, confirm, h, link, table } from "../dom.js";
import { stringify } from "../json.js";
import { entry } from "../kinds.js";
import { to } from "../route.js";
import { subjectDiff } from "../values.js";
import { count, plain } from "../words.js";

/** writable tells whether the token may write an entry: it belongs to a service, the servers or the mesh. */
export function writable(may, kind, name) {
  if (kind === "service-intentions") return may("intention", "write", name || null);
  if (/^service-/.test(kind)) return may("service", "write", name || null);
  return may(kind.endsWith("-limit") || kind === "history" ? "operator" : "mesh", "write");
}

/** undoable tells whether to offer an undo. Only the dry run knows whether the subject has changed since. */
export function undoable({ may }, r) {
  if (r.Omitted || r.Op === "many" || r.Cause === "replication") return false;
  if (r.Kind === "policy" || r.Kind === "role") return may("acl", "write");
  const [kind] = r.Name.split("/");
  return r.Kind === "entry" && kind !== "history" && writable(may, kind, r.Name.slice(kind.length + 1));
}

/** decisions says how a change affects intentions, such as "all services → payments: deny becomes allow". */
export function decisions(before, after) {
  const of = entry =>
    new Map(
      (entry?.Kind === "service-intentions" ? (entry.Sources ?? []) : []).map(s => [
        (s.Name === "*" ? "all services" : s.Name) + (s.Peer ? " of the peer " + s.Peer : ""),
        s.Action || "by request",
      ]),
    );
  const [a, b] = [of(before), of(after)],
    changed = [...new Set([...a.keys(), ...b.keys()])].filter(source => a.get(source) !== b.get(source));
  const say = source =>
    h(
      "div",
      {},
      `${source} → ${(before ?? after).Name}: `,
      a.has(source) && [h("b", {}, a.get(source)), b.has(source) ? " becomes " : " is removed"],
      b.has(source) && [h("b", {}, b.get(source)), !a.has(source) && " is added"],
    );
  return [changed.slice(0, 5).map(say), changed.length > 5 && `and ${plain(changed.length - 5)} more`];
}

const verbs = {
  create: ["brings back", "brought back"],
  update: ["reverts", "reverted"],
  delete: ["deletes", "deleted"],
};

/** unlinked lists those who do not get a policy or a role back. */
const unlinked = ({ Kind, Unlinked = [], UnlinkedCount: n }) =>
  n > 0 && [
    h("p", {}, `${count(n, "token or role was", "tokens or roles were")} rewritten while the ${Kind} was gone.`),
    table(
      [`Add the ${Kind} again to`],
      Unlinked.map(u => [
        [u.Kind + " ", link(u.Kind === "token" ? to("token", u.ID) : to("record", "role/" + u.ID), u.Name || u.ID)],
      ]),
      "",
    ),
  ];

/** undoChange makes a dry run, shows its diff, and carries it out if the user agrees. The record shows the outcome. */
export function undoChange(view, r) {
  const here = view.route,
    send = DryRun => ask("PUT", within("/v1/history/undo", view.route.dc), { Index: r.Index, DryRun }),
    say = (kind, text) => void (view.data.outcome = { id: r.id, kind, text }),
    what = ` the ${r.Kind === "entry" ? "config entry" : r.Kind} ${r.Name}.`;
  const work = async () => {
    view.data.outcome = undefined;
    const plan = await send(true);
    const says = [
      `This ${verbs[plan.Op][0]}${what}` +
        (plan.Op === "create" && plan.ID ? " It keeps its ID, so the tokens that had it work again." : ""),
      decisions(plan.Old, plan.New),
      (plan.Old || plan.New) && subjectDiff(r.Kind, plan.Old, plan.New),
      unlinked(plan),
    ];
    if (
      !(await confirm(
        "Undo this change?",
        says,
        "Undo",
        here,
        r.Kind !== "entry" || entry.shared({ Kind: r.Name.split("/")[0] }),
      ))
    )
      return;
    const done = await send(false);
    say("notice done", [`Done: ${verbs[done.Op][1]}${what} You can undo that, too.`, unlinked(done)]);
  };
  return attempt(view, () => work().catch(e => say("notice error", e.message)));
}

/** definition shows what registers a deregistered service or node again. */
export function definition(view, { Kind, Node, Registration: { Definition, MissingChecks = [], ChecksUnknown } }) {
  const text = stringify(Kind === "service" ? { Service: Definition } : Definition, 2);
  const named = c => `"${c.Name || c.CheckID}"` + (c.Type ? ` (${c.Type}${c.Interval ? ", " + c.Interval : ""})` : "");
  return [
    (ChecksUnknown || MissingChecks.length > 0) &&
      h(
        "p",
        { class: "notice error" },
        ChecksUnknown
          ? "The record does not say which checks it had."
          : `This lacks ${count(MissingChecks.length, "check")} that only its agent knew: ` +
              MissingChecks.map(named).join(", ") +
              ".",
        " Add what is missing, or nothing notices when it fails.",
      ),
    Kind === "service"
      ? h("p", {}, "Save this as service.json on ", Node, ", and run ", h("code", {}, register), " there.", external)
      : h("p", {}, "If the node has no agent, send this to ", h("code", {}, "PUT /v1/catalog/register"), "."),
    h("pre", { class: "value", tabindex: 0 }, text),
    navigator.clipboard && button("Copy", () => attempt(view, () => navigator.clipboard.writeText(text))),
  ];
}

const register = "concord services register service.json";
const external = ' If the node has no agent, "concord history show INDEX" prints a body for the catalog.';
