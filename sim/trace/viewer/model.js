// Groups the events of a trace into steps, and finds the state of each node at any of them.

/**
 * @typedef {{term: number, first: number, last: number}} Run
 * @typedef {{role?: string, term?: number, leader?: string, log?: Run[], commit?: number, durable?: number,
 *   voters?: string[], beliefs?: Record<string, string>, text?: string}} Status
 * @typedef {{t?: number, kind: string, node?: string, peer?: string, id?: number, type?: string, text?: string,
 *   term?: number, first?: number, last?: number, idle?: boolean, status?: Status, nodes?: string[],
 *   events?: number[], values?: string[]}} TraceEvent see sim/trace/event.go
 * @typedef {{send: TraceEvent, from: Step, row?: Step}} Message row is the first step that shows it
 */

/**
 * A step is one row of the diagram: an input of a node with its effects, a fault, a violation, or a message that did
 * not arrive. The kind "pending" is that of a message that was neither delivered nor dropped.
 * @typedef {object} Step
 * @property {number} at the position of its first event
 * @property {number} end the position of its last event
 * @property {string} kind
 * @property {string} node empty if no node acts
 * @property {TraceEvent} event
 * @property {Message} [message] that ends here
 * @property {Message[]} sent
 * @property {Step} [previous] of the same node
 * @property {Status} before
 * @property {Status} after
 * @property {Record<string, string>} [beliefs] that changed
 * @property {boolean} down afterwards
 */

class Trace {
  /** @param {TraceEvent[]} events */
  constructor(events) {
    /** @type {Step[]} */
    this.steps = [];
    /** @type {Map<string, Step[]>} the steps of each node */
    this.nodes = new Map();
    /** @type {Map<number | undefined, Message>} */
    const messages = new Map();
    const ended = new Set(events.filter(e => e.kind === "deliver" || e.kind === "drop").map(e => e.id));
    /** @type {Step | undefined} */
    let current;
    events.forEach((event, at) => {
      const { kind, node = "" } = event;
      if (kind === "send" || kind === "state") {
        if (current?.node !== node || current.event.t !== event.t) current = this.add(at, "state", node, event);
        current.end = at;
        if (event.status) {
          current.after = event.status;
          if (event.status.beliefs) current.beliefs = { ...current.beliefs, ...event.status.beliefs };
        } else if (kind === "send") {
          /** @type {Message} */
          const message = { send: event, from: current };
          messages.set(event.id, message);
          current.sent.push(message);
          if (!ended.has(event.id)) message.row = Object.assign(this.add(at, "pending", "", event), { message });
        }
        return;
      }
      const step = this.add(at, kind, kind === "drop" || kind === "violation" ? "" : node, event);
      if (step.node) current = step;
      step.message = messages.get(event.id);
      if (step.message) step.message.row ??= step;
    });
    this.violation = this.steps.find(s => s.kind === "violation");
  }

  /** @param {number} at @param {string} kind @param {string} node @param {TraceEvent} event */
  add(at, kind, node, event) {
    if (node && !this.nodes.has(node)) this.nodes.set(node, []);
    const own = this.nodes.get(node), previous = own?.at(-1), before = previous?.after ?? {};
    const down = kind === "crash" || (kind !== "start" && !!previous?.down);
    /** @type {Step} */
    const step = { at, end: at, kind, node, event, sent: [], previous, before, after: before, down };
    own?.push(step);
    this.steps.push(step);
    return step;
  }

  /** The last step of a node that begins at a position or before. @param {string} node @param {number} at */
  last(node, at) {
    const own = this.nodes.get(node) ?? [];
    return /** @type {Step | undefined} */ (own[rank(own, at)]);
  }

  /** What a node believes of all members. @param {string} node @param {number} at */
  beliefs(node, at) {
    /** @type {Map<string, string>} */
    const all = new Map();
    for (const step of this.nodes.get(node) ?? []) {
      if (step.at > at) break;
      for (const name in step.beliefs) all.set(name, step.beliefs[name]);
    }
    return all;
  }
}

/**
 * The index of the last step that begins at a position or before; -1: none.
 * @param {Step[]} steps @param {number} at
 */
function rank(steps, at) {
  let low = 0, high = steps.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (steps[middle].at <= at) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** @param {Step} step */
const isFault = step => step.kind === "note" && !step.node;

/** @param {Status} status */
const lastIndex = status => status.log?.at(-1)?.last ?? 0;

/** @param {Status} status @param {number} index */
const termAt = (status, index) => status.log?.find(run => run.first <= index && index <= run.last)?.term;

/** The first index whose entry a step replaced or removed; 0: none. @param {Step} step */
function truncated({ before, after }) {
  if (before === after) return 0;
  const start = after.log?.[0].first ?? 0;
  for (const run of before.log ?? []) {
    const first = Math.max(run.first, start);
    if (first > run.last) continue;
    const kept = after.log?.find(r => r.first <= first && first <= r.last);
    if (kept?.term !== run.term) return first;
    if (kept.last < run.last) return kept.last + 1;
  }
  return 0;
}

/** What a step changed at its node, in words. @param {Step} step */
function changes(step) {
  const { before, after } = step, words = [];
  if (after.role !== before.role || after.term !== before.term) {
    words.push([after.role, after.term && `term ${after.term}`].filter(Boolean).join(" in "));
  }
  if (truncated(step)) words.push(`truncates from ${truncated(step)}`);
  if (lastIndex(after) !== lastIndex(before)) words.push(`log to ${lastIndex(after)}`);
  if (after.durable !== before.durable) words.push(`disk to ${after.durable ?? 0}`);
  if (after.commit !== before.commit) words.push(`commit ${after.commit ?? 0}`);
  if (`${after.voters}` !== `${before.voters}`) words.push(`voters ${after.voters?.join(" ") ?? "none"}`);
  if (after.text !== before.text) words.push(after.text);
  for (const name in step.beliefs) words.push(`${name} ${step.beliefs[name] || "forgotten"}`);
  return words.filter(Boolean).join(", ");
}
