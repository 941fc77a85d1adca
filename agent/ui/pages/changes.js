// Records of the history as a timeline: what has changed, when, who did it, and the way back.
import { ask, attempt, within } from "../api.js";
import { button, confirm, empty, h, link, status, table } from "../dom.js";
import { older } from "../feed.js";
import { anonymous, nothing } from "../rights.js";
import { to } from "../route.js";
import { tokenName } from "../tokens.js";
import { subjectDiff } from "../values.js";
import { ago, count, moment, own, plain } from "../words.js";
import { decisions, definition, undoChange, undoable } from "./undo.js";

/** kinds are those of records, with their names for people. */
export const kinds = {
  ...{ key: "key", service: "service", check: "check", node: "node", entry: "config entry", policy: "policy" },
  ...{ role: "role", token: "token", "auth-method": "auth method", "binding-rule": "binding rule" },
  ...{ leader: "leader", snapshot: "snapshot", history: "history" },
};

const verbs = {
  ...{ create: "created", update: "changed", delete: "deleted", lock: "locked", unlock: "unlocked" },
  ...{ "delete-tree": "deleted", revert: "reverted", elect: "elected", restore: "restored", enable: "enabled" },
  ...{ purge: "purged", many: "changed" },
};

/** omissions say why a record lacks its old value. */
const omissions = {
  purged: "was purged",
  secret: "is secret, and was not recorded",
  "too large": "is too large",
  "needs write permission": "needs write permission",
};
export const omitted = why => h("p", { class: "soft" }, `The old value ${own(omissions, why) ?? "is not known"}.`);

export const grouped = r => r.Op === "delete-tree" || r.Op === "revert" || r.Op === "many";

/**
 * timeline shows the page's feed, and says what is missing from it.
 * @param {import("../app.js").View} view
 * @param {(records: any[]) => any[]} rows
 * @param {string} none what to say when there are no records
 */
export function timeline(view, rows, none) {
  const { records, problem, filtered, more, complete } = view.data.history;
  const off = problem?.status === 410 && problem.message.startsWith("History is off");
  if (off) {
    return empty(
      "History is off in this datacenter. It keeps old values, also of deleted keys. ",
      "To enable the history, run ",
      h("code", {}, `echo '{"Kind": "history"}' | concord config write -`),
    );
  }
  return [
    problem && h("p", { class: "notice" }, "The history cannot be read now: ", problem.message),
    records && filtered && h("p", { class: "notice" }, "ACLs hide some changes from your token."),
    records?.length > 0 && anonymous() && nothing(),
    !records
      ? !problem && h("p", { class: "soft" }, "Loading…")
      : records.length === 0
        ? nothing(none)
        : h("ol", { class: "timeline" }, rows(records)),
    records &&
      (more
        ? button("Show older changes", () => attempt(view, () => older(view)))
        : h(
            "p",
            { class: "soft" },
            `The history is complete since ${moment(complete)}. Earlier changes have expired, or it was off then.`,
          )),
  ];
}

/** line is a record in a timeline. `action` is its button, and `more` what follows its origin. */
export function line(view, r, what, action, more) {
  const { outcome } = view.data;
  return h(
    "li",
    { "data-key": r.id },
    h("time", { datetime: r.Time, title: "Index " + r.Index }, moment(r.Time), " ", h("small", {}, ago(r.Time))),
    h("div", {}, h("div", {}, what), h("div", { class: "soft" }, origin(view, r))),
    h("div", {}, action),
    h(
      "div",
      { class: "more" },
      outcome?.id === r.id && h("div", { role: "alert", class: outcome.kind }, outcome.text),
      more,
    ),
  );
}

/** origin says who made a change. */
function origin(view, r) {
  const token = id => link(to("history", "", { accessor: id }), tokenName(view, id), { title: "Accessor " + id });
  const parts = [
    r.Accessor && ["by token ", token(r.Accessor)],
    r.Address && "from " + r.Address,
    r.Agent && (r.Address ? "via agent " : "on agent ") + r.Agent,
    r.Cause && `(${r.Cause})`,
    !r.Agent && !view.may("operator", "read") && "Seeing who did it needs operator:read.",
  ];
  return parts.filter(p => p).map(p => [p, " "]);
}

/** fold shows a part of a record on demand. Until then it costs nothing. @param {() => any} content */
export function fold(view, r, label, content, atFirst = false) {
  const open = view.data.opened?.get(r.id) ?? atFirst;
  const ontoggle = ({ target }) => {
    if (!target.isConnected) return; // a redraw has made it, only to compare
    (view.data.opened ??= new Map()).set(r.id, target.open);
    view.draw();
  };
  return h("details", { open, ontoggle }, h("summary", {}, label), open && content());
}

/** alike tells whether a record repeats another. Deletions and undos never do: they are what people look for. */
const alike = (a, b) =>
  [a, b].every(r => r.Op !== "delete" && r.Cause !== "undo" && !grouped(r)) &&
  ["Kind", "Name", "ID", "Node", "Accessor", "Agent", "Address"].every(field => a[field] === b[field]);

/** runs groups consecutive changes of one subject from one origin, if there are at least three. @returns {any[][]} */
export function runs(records) {
  const all = [];
  for (const r of records) {
    if (all.length > 0 && alike(all.at(-1)[0], r)) all.at(-1).push(r);
    else all.push([r]);
  }
  return all.flatMap(run => (run.length < 3 ? run.map(r => [r]) : [run]));
}

/** folded shows a run as its newest record, so that a busy key does not bury the other changes. */
export function folded(view, run) {
  const { history, unfolded, outcome } = view.data;
  if (run.length === 1 || run.some(r => unfolded?.has(r.id) || r.id === outcome?.id))
    return run.map(r => change(view, r));
  const unfold = () => {
    view.data.unfolded = new Set([...(unfolded ?? []), run[0].id]);
    view.draw();
  };
  const least = history.more && run.at(-1) === history.records.at(-1) ? "at least " : "",
    times = button(`${least}${plain(run.length)} times`, unfold),
    li = change(view, run[0], [", ", times, " since " + moment(run.at(-1).Time)]);
  li.dataset.key = "run " + (least || run.at(-1).id); // it stays while the run grows
  return [li];
}

/** change is a record of any kind in a timeline. `repeats` follows its sentence. */
export function change(view, r, repeats) {
  const back =
    r.Kind === "key"
      ? !["lock", "unlock"].includes(r.Op) && !r.Omitted && view.may("key", "write", r.Name) && undo
      : undoable(view, r) && undoChange;
  return line(
    view,
    r,
    [sentence(view, r), repeats, r.Kind === "entry" && !r.Omitted && !lacksNew(r) && decisions(r.Old, r.New)],
    back && button("Undo…", () => back(view, r)),
    details(view, r),
  );
}

const ofOneKey = r => !grouped(r) || (r.Count === 1 && r.Keys?.[0].Name === r.Name);

/** lacksNew tells whether a subject exists after a change, but its value is not known. */
const lacksNew = r => !r.New && r.Op !== "delete";

/** details are what a record shows below its sentence. The newest record of a selection has them open. */
function details(view, r) {
  const { page, query } = view.route,
    open = page === "history" && query.size > 0 && r.Kind !== "key" && r === view.data.history.records[0];
  if (r.Kind === "check") return r.Output && h("pre", { class: "soft" }, r.Output);
  if (r.Keys) return fold(view, r, "Keys", () => keyTable(r.Keys, r.Count, k => link(to("kv", k.Name), k.Name)));
  if (r.Omitted) return omitted(r.Omitted);
  if (r.Registration) return fold(view, r, "Definition", () => definition(view, r), open);
  const unknown = h("p", { class: "soft" }, `The new value ${own(omissions, r.NewOmitted) ?? "is not known"}.`),
    content = () => [lacksNew(r) && unknown, subjectDiff(r.Kind, r.Old, r.New)];
  return (r.Old || r.New) && fold(view, r, lacksNew(r) ? "Old value" : "Diff", content, open);
}

/** sentence says what has changed. */
export function sentence(view, r) {
  const verb = own(verbs, r.Op) ?? r.Op,
    did = h("b", { class: verb === "deleted" && "error" }, verb[0].toUpperCase() + verb.slice(1)),
    node = r.Node && r.Kind !== "node" && [" on ", link(to("nodes", r.Node), r.Node)];
  if (r.Op === "many" && r.Kind !== "key")
    return [did, ` ${own(kinds, r.Kind) ?? r.Kind} records: ${plain(r.Count ?? 0)} more`];
  const n = grouped(r) ? wholeCount(view, r) : 1;
  if (!ofOneKey(r) || n !== 1)
    return [
      did,
      n === undefined ? " keys " : ` ${count(n, "key")} `,
      r.Name ? ["under ", subject(view, r)] : "of the whole store",
    ];
  if (r.Kind === "history")
    return [did, r.Op === "purge" ? ` ${count(r.Count ?? 0, "old value")} ` : " history ", r.Name];
  if (r.Kind !== "check")
    return [did, ` ${own(kinds, r.Kind) ?? r.Kind} `, subject(view, r), r.Service && r.ID && ` (${r.ID})`, node];
  return [
    r.Status ? status(r.Status) : did,
    " check " + r.Name,
    r.Service && [" of ", link(to("services", r.Service), r.Service)],
    node,
    r.Old && ", was " + r.Old.Status,
  ];
}

/**
 * wholeCount is how many keys a group has changed, once that is known. A record counts only those that the page has
 * selected, so this may have to ask for it again.
 */
function wholeCount(view, r) {
  const selected = new URLSearchParams(view.data.history.selection),
    counts = (view.data.counts ??= new Map());
  if (!r.Keys || (!selected.has("name") && r.Name.startsWith(selected.get("prefix") ?? ""))) return r.Count ?? 0;
  if (!counts.has(r.id)) {
    counts.set(r.id, undefined);
    const query = new URLSearchParams({ kind: "key", from: r.Index, to: r.Index, prefix: r.Name });
    ask("GET", within("/v1/history?" + query, view.route.dc), undefined, view.end).then(
      all => {
        counts.set(r.id, all.find(whole => whole.Name === r.Name && whole.Op === r.Op)?.Count);
        view.draw();
      },
      () => {}, // the sentence does without the number
    );
  }
  return counts.get(r.id);
}

/** subject leads to what a record is about, unless that is gone. The page of a deleted key has its versions. */
function subject(view, r) {
  const name = r.Kind === "token" ? tokenName(view, r.Name) : r.Name,
    page = own({ key: "kv", service: "services", node: "nodes", entry: "config", token: "token" }, r.Kind);
  if (r.Kind !== "key" && r.Op === "delete") return name;
  if (r.Kind === "role" && r.ID) return link(to("record", "role/" + r.ID), name);
  return page ? link(to(page, r.Name), name) : r.Kind === "policy" ? link(to("policy", r.ID), name) : name;
}

/** keyTable lists some of so many keys. @param {(key: any) => any} cell */
const keyTable = (keys, total, cell) =>
  table(
    ["Key"],
    keys.map(k => [cell(k)]).concat(total > keys.length ? [[`and ${plain(total - keys.length)} more`]] : []),
    "",
  );

const undo = (view, r) =>
  revert(view, r, { [ofOneKey(r) ? "Key" : "Prefix"]: r.Name, Undo: r.Index }, "Undo", plan => [
    keyTable(plan.Keys.slice(0, 6), changed(plan) + plan.Skipped, k => [h("span", { class: "tag" }, k.Op), k.Key]),
  ]);

const changed = plan => plan.Created + plan.Updated + plan.Deleted;

/** effects puts the counts of a revert in words. @param {string[]} words for creating, changing and deleting */
const effects = (plan, words) =>
  [plan.Created, plan.Updated, plan.Deleted]
    .flatMap((n, i) => (n ? [words[i] + " " + count(n, "key")] : []))
    .join(", ");

const changedAgain = plan => plan.Skipped - (plan.Ended ?? 0);

const skipped = plan =>
  (changedAgain(plan) ? ` Skipped: ${count(changedAgain(plan), "key")} that changed again since.` : "") +
  (plan.Ended ? ` Skipped: ${count(plan.Ended, "key")} that the end of a session has deleted.` : "") +
  (plan.Purged ? ` Left out: ${count(plan.Purged, "key")} with a purged value.` : "");

const refusals = {
  403: "Your token may not do this.",
  409: "A lock is in the way.",
  410: "The history does not have what this needs.",
  412: "Another client was faster.",
};

/**
 * revert makes a dry run, shows its result, and carries it out if the user agrees. The record shows the outcome.
 * @param {import("../app.js").View} view
 * @param {any} r
 * @param {object} request
 * @param {string} verb
 * @param {(plan: any) => any[]} details for the question
 * @param {() => void} [check] throws if the user has agreed to something that is not so any more
 */
export function revert(view, r, request, verb, details, check) {
  const here = view.route,
    send = more => ask("PUT", within("/v1/history/revert", view.route.dc), { ...request, ...more }),
    say = (kind, text) => void (view.data.outcome = { id: r.id, kind, text });
  const work = async () => {
    view.data.outcome = undefined;
    const plan = await send({ DryRun: true });
    if (changed(plan) === 0) return say("notice", "There is nothing to change." + skipped(plan));
    const force = plan.Irreversible && plan.Updated + plan.Deleted > 0;
    const says = [
      `This ${effects(plan, ["brings back", "changes", "deletes"])}, in one write.` + skipped(plan),
      ...(plan.Irreversible ? ["This cannot be undone: the history has no room for it. Save a snapshot first."] : []),
      ...(plan.Excluded ?? []).map(prefix => `Keys under ${prefix} were not recorded, and stay as they are.`),
      ...details(plan),
    ];
    if (!(await confirm(verb + (verb === "Undo" ? " this change?" : " this version?"), says, verb, here))) return;
    check?.();
    const done = await send({ UnchangedSince: plan.Seen, ...(force && { Force: true }) });
    const did = effects(done, ["brought back", "changed", "deleted"]) || "no change";
    say("notice done", `Done: ${did}.` + skipped(done));
  };
  return attempt(view, () =>
    work().catch(e => say("notice error", [refusals[e.status], e.message].filter(t => t).join(" "))),
  );
}
