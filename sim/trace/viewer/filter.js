// Lets the user hide protocols and nodes.

/** @type {[string, RegExp][]} the types of the messages of each protocol */
const protocols = [["Raft", /^((Pre)?Vote|Append|Snapshot|ReadIndex)(Reply)?$|^(TimeoutNow|Witness)$/],
  ["Gossip", /^(Ping|PingReq|Ack|Nack|Gossip|PushPull|PushPullReply|Buckets|Answer)$/],
  ["Clients", /^(Request|Response)$/]];

/** @param {TraceEvent} send */
const protocolOf = send => protocols.find(([, types]) => types.test(send.type ?? ""))?.[0] ?? "Other";

/** The protocols in which a step takes part. A fault, a crash and a start belong to none. @param {Step} step */
function protocolsOf(step) {
  const { kind, node, message, sent, beliefs, live } = step;
  if (message) return [protocolOf(message.send)];
  if (!node || kind === "crash" || kind === "start") return [];
  if (kind === "note") return ["Clients"];
  const touched = [...sent.map(m => protocolOf(m.send)), ...beliefs ? ["Gossip"] : []];
  return touched.length && !turns(step) ? touched : [...touched, live.log ? "Raft" : "Other"];
}

class Filter {
  /** @param {Trace} trace @param {() => void} onChange */
  constructor(trace, onChange) {
    /** @type {Set<string>} */
    this.hiddenProtocols = new Set();
    /** @type {Set<string>} */
    this.hiddenNodes = new Set();
    const used = new Set(trace.steps.flatMap(s => s.kind === "note" || s.message ? protocolsOf(s) : []));
    /** @param {string[]} names @param {Set<string>} hidden */
    const box = (names, hidden) => {
      const input = /** @type {HTMLInputElement} */ (element("input", { type: "checkbox", checked: "" }));
      input.addEventListener("change", () => {
        for (const name of names) hidden[input.checked ? "delete" : "add"](name);
        onChange();
      });
      return element("label", {}, input, names.join(" → "));
    };
    const offered = [...protocols.map(([name]) => name), "Other"].filter(name => used.size > 1 && used.has(name));
    this.element = element("span", { class: "filter" }, ...offered.map(name => box([name], this.hiddenProtocols)),
      element("details", {}, element("summary", {}, "Nodes"),
        element("div", {}, ...trace.hosts.map(names => box(names, this.hiddenNodes)))));
  }

  /** @param {string} name */
  hasProtocol(name) { return !this.hiddenProtocols.has(name); }

  hasNode(node = "") { return !this.hiddenNodes.has(node); }

  /** @param {TraceEvent} send */
  hasMessage(send) { return this.hasProtocol(protocolOf(send)) && this.hasNode(send.node) && this.hasNode(send.peer); }

  /** Faults and violations always stay. @param {Step[]} steps */
  apply(steps) {
    if (!this.hiddenProtocols.size && !this.hiddenNodes.size) return steps;
    return steps.filter(step => {
      if (step.message) return this.hasMessage(step.message.send);
      const names = protocolsOf(step);
      return this.hasNode(step.node) && (!names.length || names.some(name => this.hasProtocol(name)));
    });
  }
}
