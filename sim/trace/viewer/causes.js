// Finds the causal past of a violation, and the key steps in it. It knows no protocol: it goes by what the violation
// names, and by what each step changed.

/** How many key steps there are at most. */
const keySteps = 40;
/** A step with a lower score is left out, even if there is room. The steps that show the violation have 900. */
const leastScore = 300;
/** The words that precede a log index in the text of a violation. */
const beforeIndex = /^(entry|entries|index|snapshot|at|to|from|of|only|with|but|committed|applies)$/;

/** @param {TraceEvent} event */
const wordsOf = event => (event.text ?? "").split(/[\s,;:()[\]{}"]+/).map(word => word.replace(/\.$/, ""));

/**
 * What a violation is about. Fields of the event win over its text.
 * @param {Trace} trace @param {TraceEvent} event
 */
function named(trace, event) {
  const words = wordsOf(event);
  const nodes = event.nodes ?? [...trace.nodes.keys()].filter(node => words.includes(node));
  const terms = [], indexes = [];
  words.forEach((word, i) => {
    const [, number, term] = /^(\d+)(?:\/(\d+))?$/.exec(word) ?? [];
    if (term) terms.push(+term);
    if (!(+number > 0) || words[i + 1] === "voters") return;
    if (words[i - 1] === "term") terms.push(+number);
    else if (term || beforeIndex.test(words[i - 1])) indexes.push(+number);
  });
  return {
    nodes,
    values: event.values ?? [],
    terms: event.term ? [event.term] : terms,
    indexes: [...new Set(event.last ? [event.last, event.first ?? event.last] : indexes)].slice(0, 3),
  };
}

/** Whether a step took an entry for committed. @param {Step} step @param {number} index */
const commits = (step, index) => (step.before.commit ?? 0) < index && index <= (step.after.commit ?? 0);

/** Whether a step replaced or removed an entry. @param {Step} step @param {number} index */
const loses = (step, index) => index <= lastIndex(step.before) && (truncated(step) || Infinity) <= index;

/** Whether the text of a state has a value as whole words. @param {Status} status @param {string} value */
function has(status, value) {
  /** @param {string} text */
  const spaced = text => ` ${text.replace(/[^\p{L}\p{N}]+/gu, " ").trim()} `;
  return spaced(status.text ?? "").includes(spaced(value));
}

/** Whether a step took a value out of its node's state. @param {Step} step @param {string} value */
const drops = (step, value) => step.before !== step.after && has(step.before, value) && !has(step.after, value);

/** Whether a step changed more than the end of a log. @param {Step} step */
function turns(step) {
  const { before, after } = step;
  return step.kind === "crash" || step.kind === "start" || before !== after && (before.role !== after.role ||
    before.term !== after.term || `${before.voters}` !== `${after.voters}` || truncated(step) > 0);
}

/**
 * The step that a step continues. A delivery continues its sending, and a sync the step that wrote. A client's response
 * and background work continue the last step of the node that had an effect.
 * @param {Step} step
 */
function trigger(step) {
  if (step.message) return step.message.from;
  if (step.kind === "crash" || step.kind === "start" || (step.kind === "timer" && !step.event.text)) return undefined;
  if (step.kind === "note" && (step.sent.length || step.before !== step.after)) return undefined; // a client's call
  const disk = step.after.durable ?? 0, grew = disk > (step.before.durable ?? 0);
  const answered = step.sent[0]?.send.peer;
  /** @param {Step} s */
  const fits = s => {
    const hadEffect = !!s.message && !s.message.send.idle || s.before !== s.after;
    if (step.kind !== "sync") return hadEffect || s.event.t === step.event.t;
    if (!termAt(step.before, disk) && termAt(step.after, disk)) return s.message?.send.last === disk; // a snapshot
    if (grew) return termAt(s.before, disk) !== termAt(s.after, disk);
    return turns(s) || s.kind === "deliver" && !!s.message?.send.term && s.message.send.node === answered;
  };
  for (let s = step.previous, left = 200; s && left-- > 0; s = s.previous) if (fits(s)) return s;
  return undefined;
}

class Causes {
  /** @param {Trace} trace @param {Step} violation */
  constructor(trace, violation) {
    this.trace = trace;
    this.about = named(trace, violation.event);
    const before = trace.steps.filter(s => s.at < violation.at), positions = violation.event.events ?? [];
    /** The steps that show the violation. */
    this.anchors = (positions.length ? positions.map(at => before[rank(before, at)])
      : [trace.wrong ?? before.findLast(s => s.node)]).filter(s => !!s);
    const firstCommits = this.about.indexes.map(index => before.find(s => commits(s, index))).filter(s => !!s);
    const losses = this.about.indexes.map(index => before.findLast(s => loses(s, index))).filter(s => !!s);
    const latest = this.about.nodes.map(node => trace.last(node, violation.at)).filter(s => !!s);
    const dropped = before.filter(s => this.about.values.some(value => drops(s, value)));
    this.past = [...causalPast(before, [...this.anchors, ...firstCommits, ...losses, ...dropped, ...latest]), violation];
    /** @type {Map<Step, {score: number, why: string}>} */
    this.offers = new Map([[violation, { score: Infinity, why: "" }]]);
    this.suspects = new Set([...this.about.nodes, ...this.anchors.map(s => s.node)]);
    this.aboutLog = this.anchors.some(s => s.after.role) && this.about.indexes.length + this.about.terms.length > 0;
    this.lastSteps();
    for (const step of firstCommits) this.chain(step, 700, 2, "first commits a named entry");
    for (const step of losses) this.chain(step, 700, 2, "removes a named entry");
    this.entries();
    this.values();
    this.turns();
    this.contacts();
    this.repeats();
    if (!this.aboutLog) this.beliefs();
    this.context(dropped.length > 0);
    for (const step of latest) {
      const shown = [...this.offers].some(([s, { score }]) => s.node === step.node && score >= 700);
      if (!shown) this.offer(step, 700, "is the last step of a named node");
    }
    const inPast = new Set(this.past);
    this.ranking = [...this.offers].filter(([step]) => inPast.has(step))
      .sort(([a, x], [b, y]) => y.score - x.score || b.at - a.at).map(([step]) => step);
  }

  /** The key steps in their order, for a screen with room for so many. @param {number} room */
  key(room) {
    return this.ranking.slice(0, Math.max(keySteps / 2, Math.min(keySteps, room))).sort((a, b) => a.at - b.at);
  }

  /** @param {Step | undefined} step @param {number} score @param {string} why */
  offer(step, score, why) {
    if (step && score > (this.offers.get(step)?.score ?? leastScore)) this.offers.set(step, { score, why });
  }

  /**
   * Offers a step, and so many of the messages that led to it. Returns these steps.
   * @param {Step} step @param {number} score @param {number} messages @param {string} why
   */
  chain(step, score, messages, why) {
    this.offer(step, score, why);
    const all = [step];
    for (let s = trigger(step), left = 10; s && messages > 0 && left-- > 0; s = trigger(s)) {
      all.push(s);
      if (s.message) messages--;
      if (s.message || turns(s)) this.offer(s, score -= 15, "leads to a step that " + why);
    }
    return all;
  }

  /** The steps that show the violation. Whoever led while it took part in them is a suspect, too. */
  lastSteps() {
    for (const anchor of this.anchors) {
      for (const s of this.chain(anchor, 900, 4, "shows the violation")) {
        if (s.after.leader === s.node) this.suspects.add(s.node);
      }
      const sent = anchor.sent.toSorted((a, b) => +!!a.send.idle - +!!b.send.idle);
      sent.slice(0, 6).forEach((m, k) => this.offer(m.row, 800 - 40 * k, "is sent in the last step"));
    }
  }

  /** How the named entries travelled, and were written and committed. */
  entries() {
    for (const index of this.about.indexes) {
      const seen = new Set();
      for (const step of this.past) {
        const send = step.message?.send, suspect = this.suspects.has(step.node);
        const writes = termAt(step.after, index) && !termAt(step.before, index) || loses(step, index);
        if (writes) this.offer(step, suspect ? 720 : 480, `writes or removes entry ${index}`);
        if (commits(step, index) && suspect) this.chain(step, 680, 1, `commits entry ${index}`);
        if (!send?.last || send.idle || index < (send.first ?? 0) || index > send.last) continue;
        const route = JSON.stringify([send.node, send.peer, send.type, send.term, step.kind]);
        const near = this.suspects.has(send.node ?? "") || this.suspects.has(send.peer ?? "");
        this.offer(step, (near ? 620 : 420) - (seen.has(route) ? 300 : 0), `concerns entry ${index}`);
        seen.add(route);
      }
    }
  }

  /** How the named values came into the states of nodes, and left them. The first value and its first losses lead. */
  values() {
    this.about.values.forEach((value, k) => {
      const score = 850 - 250 * k;
      this.past.filter(s => drops(s, value)).forEach((step, nth) => {
        this.chain(step, score - 20 * nth, 3, `takes ${value} out of a node's state`);
      });
      const gains = this.past.filter(s => s.before !== s.after && !has(s.before, value) && has(s.after, value));
      gains.forEach((step, nth) => this.offer(step, score - 150 - 20 * nth, `puts ${value} into a node's state`));
    });
  }

  /** Elections, restarts, truncations and changes of membership, the latest of each node first. */
  turns() {
    /** @type {Map<string, number>} */
    const counts = new Map();
    for (const [age, step] of this.past.filter(turns).reverse().entries()) {
      const k = counts.get(step.node) ?? 0, leads = step.after.leader === step.node;
      counts.set(step.node, k + 1);
      const inTerm = this.about.terms.includes(step.after.term ?? 0);
      const score = (this.suspects.has(step.node) ? 660 : 440) + (inTerm ? 40 : 0) - 30 * k - 5 * age;
      this.chain(step, score, step.message?.from.message ? 1 : 0, `is a turning point of ${step.node}`);
      if (!leads || step.before.leader === step.node) continue;
      for (let s = step.previous, left = 4; s && !turns(s) && left > 0; s = s.previous) {
        if (s.message && s.message.send.term === step.after.term) {
          this.chain(s, score - 20 * (5 - left--), 1, `elects ${step.node}`);
        }
      }
    }
  }

  /** The last that each suspect heard from each peer, even a heartbeat: leases and timeouts rest on it. */
  contacts() {
    const seen = new Set();
    for (const step of this.past.toReversed()) {
      const send = step.message?.send;
      if (step.kind !== "deliver" || !send?.term || !this.suspects.has(step.node)) continue;
      const route = JSON.stringify([send.node, send.peer]);
      if (!seen.has(route)) this.chain(step, 560, 1, `is the last from ${send.node} to ${step.node}`);
      seen.add(route);
    }
  }

  /** The latest entries that were sent to a named node again, with their first sending. Responses have no term. */
  repeats() {
    /** @type {Map<string, Step>} */
    const firsts = new Map(), again = [];
    for (const step of this.past) {
      const send = step.message?.send;
      if (!send?.last || !send.term || send.idle || !this.about.nodes.includes(send.peer ?? "")) continue;
      const content = JSON.stringify([send.node, send.peer, send.type, send.term, send.first]);
      if (firsts.has(content)) again.push([firsts.get(content), step]);
      else firsts.set(content, step);
    }
    for (const step of again.slice(-2).flat()) this.offer(step, 500, "carries entries that were sent more than once");
  }

  /** Changes of belief about the named nodes. */
  beliefs() {
    const steps = this.past.filter(s => s.beliefs && this.about.nodes.some(node => Object.hasOwn(s.beliefs ?? {}, node)));
    steps.reverse().forEach((step, k) => {
      const score = (this.suspects.has(step.node) ? 700 : 600) - 20 * k;
      this.chain(step, score, 1, "changes a belief about a named node");
    });
  }

  /**
   * The latest faults and other messages. A short past is shown whole.
   * @param {boolean} explained the loss of a value explains the violation, so the messages after it do not matter
   */
  context(explained) {
    const latest = this.past.toReversed();
    latest.filter(isFault).forEach((s, k) => this.offer(s, 640 - 70 * k, "is a recent fault"));
    if (explained) return;
    const all = latest.filter(s => s.message || s.kind === "note");
    const ofLog = this.aboutLog && all.some(s => s.message?.send.term); // a sole server sends no entries
    const busy = all.filter(s => !s.message?.send.idle && (!ofLog || s.message?.send.term));
    const recent = all.length <= keySteps ? all : busy.slice(0, this.aboutLog ? keySteps / 4 : keySteps);
    recent.forEach((s, k) => this.offer(s, leastScore + 2 * keySteps - k, "is recent"));
  }
}

/**
 * The steps that happened before any of some steps (Lamport, 1978), with the messages that they lost, and all faults.
 * @param {Step[]} steps @param {Step[]} ends
 */
function causalPast(steps, ends) {
  /** @type {Map<string, number>} the last position of each node that is in the past */
  const frontier = new Map();
  /** @param {Step} step */
  const reach = step => frontier.set(step.node, Math.max(step.at, frontier.get(step.node) ?? -1));
  /** @param {Step} step */
  const reached = step => step.at <= (frontier.get(step.node) ?? -1);
  ends.forEach(reach);
  for (const step of steps.toReversed()) if (step.node && step.message && reached(step)) reach(step.message.from);
  return steps.filter(step => step.node ? reached(step) : !step.message || reached(step.message.from));
}
