import { absent, ask, login, settings, token, tokenHelps, within } from "./api.js";
import { button, h, link, morphChildren, nodes } from "./dom.js";
import { addressOf, keepOnly, unsaved } from "./drafts.js";
import { bell, feed, ring } from "./feed.js";
import { returned } from "./oidc.js";
import { rights } from "./rights.js";
import { current, home, to } from "./route.js";
import { connect, pause, seen } from "./stream.js";
import { own } from "./words.js";
import * as overview from "./pages/overview.js";

/**
 * A page is a module. `reads` names what the agent sends whenever it changes. `asks` names what only another program
 * knows, so we have to ask for it again and again. `draw` makes the content of all that. It runs after every change,
 * and changes nothing itself. `may` tells whether the user has a permission, such as `may("key", "write", "a/b")`.
 * With null for the name, any name will do. The read `now` is the record of a form, and null if there is none.
 * `records` selects the part of the history that it shows. `extras` are like `asks`, but the page does not wait for
 * them, and does without those that fail.
 * @typedef {import("./route.js").Route} Route
 * @typedef {(resource: string, access: string, name?: string | null) => boolean} May
 * @typedef {{route: Route, data: Record<string, any>, may: May, problem: string, busy: boolean, draw: () => void,
 *   answers: () => Record<string, any>, follow: (r: Route) => void, settings: any, outage?: Outage,
 *   failed: (name: string) => boolean, watch: (path: string) => {body?: any, error?: string}, end: AbortSignal}} View
 * `watch` follows one more read for as long as `draw` asks for it. Its result is empty until the agent responds.
 * `failed` tells whether a read fails now, or with "" the connection. In an outage a datacenter has no leader, and
 * `silent` is the agent's error if no server responds at all.
 * @typedef {{dc: string, silent: string}} Outage
 * @typedef {{title: (r: Route) => string, trail?: (r: Route) => any[],
 *   reads?: (r: Route, leaderless?: boolean) => Record<string, string>,
 *   records?: (r: Route) => Record<string, string> | false, extras?: (r: Route) => Record<string, string>,
 *   asks?: (r: Route) => Record<string, string>, every?: number, stands?: boolean, draw: (v: View) => any}} Page
 */

/** The menu: groups with their pages, by their names in the address. */
const menu = {
  "": { overview: "Overview", history: "History" },
  Catalog: { services: "Services", nodes: "Nodes", queries: "Prepared queries" },
  Data: { kv: "Key/Value", sessions: "Sessions" },
  Mesh: { intentions: "Intentions", config: "Configuration", peers: "Peers" },
  Operate: { members: "Servers and gossip", clients: "Top clients", access: "Access" },
};

/**
 * The modules of the pages. `one` shows one thing of the list, and a page `within` another one is marked there.
 * @type {Record<string, {all: () => Page | Promise<Page>, one?: () => Promise<Page>, within?: string}>}
 */
const pages = {
  overview: { all: () => overview },
  history: { all: () => import("./pages/history.js") },
  services: { all: () => import("./pages/services.js"), one: () => import("./pages/service.js") },
  instance: { all: () => import("./pages/instance.js"), within: "services" },
  nodes: { all: () => import("./pages/nodes.js"), one: () => import("./pages/node.js") },
  queries: { all: () => import("./pages/queries.js") },
  kv: { all: () => import("./pages/kv.js") },
  sessions: { all: () => import("./pages/sessions.js") },
  intentions: { all: () => import("./pages/intentions.js") },
  config: { all: () => import("./pages/config.js") },
  peers: { all: () => import("./pages/peers.js") },
  members: { all: () => import("./pages/members.js") },
  clients: { all: () => import("./pages/clients.js") },
  access: { all: () => import("./pages/access.js") },
  token: { all: () => import("./pages/token.js"), within: "access" },
  policy: { all: () => import("./pages/policy.js"), within: "access" },
  record: { all: () => import("./pages/record.js"), within: "access" },
};
const again = 15000; // ms between two questions for what cannot be followed

home.datacenter = settings.datacenter ?? "dc1";
const byId = id => /** @type {HTMLElement} */ (document.getElementById(id));

let leave = new AbortController();
/** @type {{place: string, secret: string, page?: Page, outage?: Outage}} */
let shown = { place: "", secret: "" }; // what the page reads, and how
/** @type {Outage | undefined} */
let outage; // so only old answers can be had, or none
/** @type {View | undefined} */
let view;
let arrived = false; // the page that the address names can be seen

/**
 * The responses of the last pages, by place. So they are there when the agent is not.
 * @type {Map<string, Record<string, any>>}
 */
const past = new Map();
const mostPast = 12;

/** nameOf is the name of the page that an address means. @param {Route} route */
const nameOf = route => (own(pages, route.page) ? route.page : "overview");

/** placeOf is the same for two addresses if one view can show both. @param {Page} page @param {Route} route */
const placeOf = (page, route) =>
  JSON.stringify([
    ...[route.dc, nameOf(route), route.name, route.query.has("edit") && addressOf(route)],
    ...[page.reads?.(route), page.asks?.(route)],
  ]);

/** go shows the page that the address names. */
async function go() {
  const route = current(),
    name = nameOf(route),
    { all, one } = pages[name];
  drawMenu();
  const page = await ((route.name && one) || all)();
  if (route.hash !== location.hash) return; // the user has gone on
  const place = placeOf(page, route);
  document.title = page.title(route) + " – Concord";
  const same = place === shown.place && token() === shown.secret;
  if (outage?.dc !== route.dc) outage = undefined;
  if (same && outage === shown.outage) return view?.follow(route);
  if (view) past.set(shown.place, view.answers());
  if (!same) keepOnly(draft => draft.touched);
  // The menu already shows the next address, so the last page must take no more clicks.
  if (!same) for (const part of byId("main").children) part.toggleAttribute("inert", true);
  if (past.size > mostPast) past.delete([...past.keys()][0]);
  shown = { place, secret: token(), page, outage };
  leave.abort();
  leave = new AbortController();
  arrived = same;
  byId("main").ariaBusy = String(!same);
  view = start(page, route, leave.signal, same ? view?.data : past.get(place), same);
  past.delete(place);
}

/** drawMenu draws the menu, the choice of datacenters, and who the user is. */
function drawMenu() {
  const route = current(),
    name = nameOf(route),
    present = pages[name].within ?? name;
  morphChildren(
    byId("pages"),
    Object.entries(menu).flatMap(([group, entries]) => [
      ...(group ? [h("b", {}, group)] : []),
      ...Object.entries(entries).map(([page, label]) =>
        link(to(page), label, { "aria-current": page === present && "page" }),
      ),
    ]),
  );
  const go = e => {
    location.hash = "#/" + encodeURIComponent(e.target.value) + "/" + present;
  };
  morphChildren(
    byId("where"),
    nodes(
      home.datacenters.length < 2
        ? h("span", { class: "soft" }, "Datacenter " + route.dc)
        : h(
            "select",
            { "aria-label": "Datacenter", autocomplete: "off", onchange: go },
            [...new Set([...home.datacenters, route.dc])].sort().map(d => h("option", { selected: d === route.dc }, d)),
          ),
    ),
  );
  morphChildren(
    byId("who"),
    nodes(
      settings.acls !== false &&
        (token() ? button("Log out", () => login("")) : link(to("access"), "Log in", { class: "button" })),
    ),
  );
}

/**
 * possible are the reads that can be answered now. Without a leader, any server may answer, and nobody knows what only
 * a leader does.
 * @param {Record<string, string>} [reads]
 */
const possible = (reads = {}) =>
  !outage
    ? reads
    : Object.fromEntries(
        Object.entries(reads)
          .filter(([, path]) => !path.startsWith("/v1/operator/autopilot/"))
          .map(([n, path]) => [n, path + (path.includes("?") ? "&" : "?") + "stale"]),
      );

/**
 * start draws a page, and again after each change.
 * @param {Page} page
 * @param {Route} route
 * @param {AbortSignal} end
 * @param {Record<string, any>} [data] what is known already
 * @param {boolean} [there] the user sees the page already, and may be typing
 */
function start(page, route, end, data = {}, there = false) {
  const main = byId("main"),
    problems = new Map(),
    reads = { leader: within("/v1/status/leader", route.dc), ...possible(page.reads?.(route, Boolean(outage))) },
    asks = page.asks?.(route) ?? {},
    missing = new Set([...Object.keys(reads), ...Object.keys(asks)]),
    wanted = [...missing].filter(name => name !== "leader");
  const known = () => wanted.some(name => name in self.data);
  /** silent tells whether there is no answer at all. Then a page must not say that something does not exist. */
  const silent = () =>
    !page.stands &&
    wanted.length > 0 &&
    !known() &&
    (problems.has("") || outage?.silent || wanted.every(name => problems.has(name)));
  // The overview says itself what it means that there is no leader.
  if (outage && page !== overview) problems.set("outage", { message: outage.silent ? noServer : noLeader });
  if (outage?.silent) missing.clear(); // the agent would wait for a server before each error
  let frame = 0,
    first = !there;
  /** @type {Map<string, {body?: any, error?: string}>} */
  const watched = new Map();
  const inUse = new Set();
  /** subscribe makes the stream follow what the last draw has asked for. */
  const subscribe = () => {
    for (const path of watched.keys()) if (!inUse.has(path)) watched.delete(path);
    more(possible({ ...bell(data.history, route.dc), ...Object.fromEntries([...inUse].map(path => [path, path])) }));
  };

  const draw = () => {
    frame ||= requestAnimationFrame(() => {
      frame = 0;
      if (end.aborted) return;
      morphChildren(byId("notices"), notices([...problems.values()]));
      if (missing.size > 0 && !problems.has("")) return;
      inUse.clear();
      const trail = page.trail?.(self.route);
      const content = nodes([
        trail && h("nav", { class: "trail", "aria-label": "Breadcrumb" }, trail),
        h("h1", {}, page.title(self.route)),
        h("p", { role: "alert", class: self.problem && "notice error" }, self.problem),
        silent() ? "" : page.draw(self),
      ]);
      subscribe();
      if (first && open()) return; // buttons would come late, and move what the user wants to click
      if (first) arrive(content);
      else morphChildren(main, content);
      first = false;
    });
  };
  const { may, open } = rights(route.dc, settings.acls !== false, draw);
  const told = (name, body, problem) => {
    missing.delete(name);
    if (body !== undefined) self.data[name] = body; // after an error, the page goes on to show what it had
    if (problem) problems.set(name, problem);
    else problems.delete(name);
    draw();
  };
  /** @type {View} */
  const self = {
    route,
    data,
    may,
    problem: "",
    busy: false,
    answers: () => Object.fromEntries(["leader", ...wanted].filter(n => n in data).map(n => [n, data[n]])),
    draw,
    settings,
    outage,
    end,
    failed: name => problems.has(name),
    watch: path => {
      inUse.add(path);
      return watched.get(path) ?? {};
    },
    follow: next => {
      self.route = route = next;
      feed(self, page.records?.(route), end);
      draw();
    },
  };

  const state = (problem, status) => {
    const live = byId("live");
    live.textContent = problem ? "disconnected" : !outage ? "live" : outage.silent ? "no servers" : "no leader";
    live.className = problem || outage ? "lost" : "";
    if (problem && status) missing.clear(); // the agent has refused: there is nothing to wait for
    const old = problem && !status && known() ? " This page shows its last response." : "";
    told("", undefined, problem && { message: problem.message + old, status });
  };
  /** @param {import("./stream.js").News} event */
  const news = event => {
    const { Name, Body, Error, Status } = event;
    if (Name === "history") {
      ring(data.history, event);
      return subscribe(); // the feed may do without the stream now
    }
    if (Name.startsWith("/")) {
      watched.set(Name, { body: Body, error: Error });
      return draw();
    }
    if (Name === "now" && Error && absent({ status: Status, message: Error })) return told(Name, null);
    if (Name === "datacenters") {
      home.datacenters = Body ?? home.datacenters;
      return go(); // some pages look at the others, too
    }
    told(Name, Error ? undefined : Body, Error && { message: Error, status: Status });
    if (Name !== "leader" || (Error && Status !== 500)) return;
    const now = Error || Body === "" ? { dc: route.dc, silent: Error ?? "" } : undefined;
    if (now?.silent === outage?.silent) return;
    outage = now;
    go();
  };
  const more = connect({ ...reads, datacenters: "/v1/catalog/datacenters" }, news, state, end);
  askAgain(asks, told, end, page.every);
  const extras = (!outage && page.extras?.(route)) || {};
  const extra = (name, body, problem) => {
    if (problem?.status === 403) delete extras[name];
    self.data[name] = body;
    draw();
  };
  askAgain(extras, extra, end, again / 3);
  self.follow(route);
  subscribe();
  return self;
}

/** arrive shows another page, from its top, or where the user was before. @param {any[]} content */
function arrive(content) {
  const main = byId("main"),
    moved = main.childElementCount > 1;
  main.replaceChildren(...content);
  arrived = true;
  main.ariaBusy = "false";
  scrollTo(0, history.state?.scrolled ?? 0);
  // Screen readers then read the page, and the Tab key goes on there.
  if (moved && document.activeElement === document.body) main.focus({ preventScroll: true });
}

/**
 * askAgain asks for what no agent can follow.
 * @param {Record<string, string>} asks
 * @param {(name: string, body: any, problem?: any) => void} told
 * @param {AbortSignal} end
 */
async function askAgain(asks, told, end, every = again) {
  const one = ([name, path]) =>
    ask("GET", path, undefined, end).then(
      body => told(name, body),
      e => end.aborted || told(name, undefined, e),
    );
  while (Object.keys(asks).length > 0 && !end.aborted) {
    await seen(end);
    await Promise.all(Object.entries(asks).map(one));
    await pause(every, end);
  }
}

const noLeader = "There is no leader, so writes fail. This page shows stale data.";
const noServer = "No server responds. What this page shows may be old.";

/**
 * notices shows problems, each once, and what the user can do.
 * @param {{message: string, status?: number}[]} problems
 */
function notices(problems) {
  const known = problems.filter(p => !outage || !["No cluster leader", outage.silent].includes(p.message)),
    refused = new Map(known.map(p => [p.message, tokenHelps(p)]));
  return [...refused].map(([message, login]) =>
    h(
      "p",
      { class: message === noServer ? "notice error" : "notice" },
      message,
      " ",
      login && link(to("access"), token() ? "Log in with another token." : "Log in with a token."),
      [noLeader, noServer].includes(message) && link(to("members"), "See the servers."),
      message === "ACL support disabled" && "Every client has full access. Set acl.enabled to change that.",
    ),
  );
}

history.scrollRestoration = "manual"; // the browser would scroll before there is anything to scroll
addEventListener("scrollend", () => arrived && history.replaceState({ scrolled: scrollY }, ""));
addEventListener("hashchange", () => {
  byId("menu").hidePopover?.();
  go();
});
addEventListener("concord-choice", () => {
  const route = current();
  if (shown.page && placeOf(shown.page, route) === shown.place) view?.follow(route);
  else go(); // the choice needs other reads
});
addEventListener("concord-problem", e => {
  if (!view) return;
  view.problem = /** @type {CustomEvent} */ (e).detail;
  view.draw();
  // The buttons of a long form are far below it.
  requestAnimationFrame(() => byId("main").querySelector("[role=alert]")?.scrollIntoView({ block: "nearest" }));
});
addEventListener("concord-login", () => {
  keepOnly(() => false);
  past.clear(); // the next user must not see what this one saw
  view = undefined;
  shown = { place: "", secret: "" };
  byId("main").replaceChildren(); // nor type into this one's page while the next one loads
  byId("main").focus();
  go();
});
addEventListener("beforeunload", e => {
  // The browser then asks whether the text may be lost.
  if (unsaved()) e.preventDefault();
});
addEventListener("keydown", e => {
  const search = /** @type {HTMLElement | null} */ (document.querySelector("input[type=search]"));
  if (e.key === "/" && search && !(/** @type {HTMLElement} */ (e.target).matches("input, textarea, select"))) {
    e.preventDefault();
    search.focus();
  }
});
document.querySelector(".skip")?.addEventListener("click", e => {
  // the fragment names a page, so the link cannot
  e.preventDefault();
  byId("main").focus();
});
setInterval(() => view?.draw(), again); // "for 12 minutes" grows
await returned();
await go();
// The other pages must be there when the agent is not.
for (const { all, one } of Object.values(pages)) await Promise.all([all(), one?.()]).catch(() => {});
