// The clients that load the servers.
import { within } from "../api.js";
import { h, link, table, tabs } from "../dom.js";
import { to } from "../route.js";
import { tokenName } from "../tokens.js";
import { count, own } from "../words.js";

const groupings = {
  client: "Clients",
  agent: "Agents",
  address: "Addresses",
  token: "Tokens",
  method: "Methods",
  name: "Names",
};
const windows = { "1m": "1 minute", "15m": "15 minutes" };
const mostRows = 50;

/** chosen is a parameter of the address, or its first value. */
const chosen = (r, name, all) => (own(all, r.query.get(name)) ? r.query.get(name) : Object.keys(all)[0]);

export const title = () => "Top clients";
export const every = 2000;
export const asks = r => ({
  report: within(
    `/v1/operator/clients?by=${chosen(r, "view", groupings)}&window=${chosen(r, "window", windows)}`,
    r.dc,
  ),
});

/** @param {import("../app.js").View} view */
export function draw(view) {
  const { route } = view,
    { report } = view.data;
  if (!report) return [];
  const rate = n => Number((n / Math.max(report.Seconds, 1)).toFixed(n < 10 * report.Seconds ? 1 : 0)),
    { Total, Clients, Window, By } = report,
    other = Object.keys(windows).find(w => w !== Window) ?? "";
  return [
    tabs(route, groupings),
    report.Missing.map(m => h("p", { class: "notice" }, `The clients of ${m.Server} are missing: ${m.Error}.`)),
    h(
      "p",
      {},
      `In the last ${Math.round(report.Seconds)} s, ${count(report.Servers.length, "server")} had `,
      `${count(rate(Total.Requests), "request")} a second. `,
      link(to("clients", "", { view: By, window: other }), "Show " + windows[other]),
    ),
    table(
      ["Client", "Mostly", "Share in %", "Requests/s", "KiB/s", "Refused/s", "Waiting"],
      Clients.slice(0, mostRows).map(c => [
        [h("span", {}, address(c), " at ", agent(c)), token(view, c.Accessor), program(c.UserAgent)],
        [several(c.Method), h("br"), h("small", {}, own({ "*": "", "key:": "(all keys)" }, c.Name) ?? c.Name)],
        Math.round(100 * c.Share),
        ...[c.Requests, c.Bytes / 1024, c.Refusals].map(rate),
        c.Waiting,
      ]),
      "No client has made a request.",
    ),
    h(
      "p",
      { class: "soft" },
      Clients.length > mostRows && `These are the heaviest ${mostRows} of ${count(Clients.length, "row")}. `,
      "If one client makes half of a high load, ",
      h("code", {}, "concord doctor"),
      " prints the config entry that limits it.",
    ),
  ];
}

const program = text => h("div", {}, h("small", { title: text }, text === "*" ? "" : text.slice(0, 32)));
const several = text => (text === "*" ? "several" : text);
const address = c => (c.Address === "*" ? "several addresses" : c.Address || "the agent");
const agent = c =>
  c.Agent === "*" ? "several agents" : c.Remote ? c.Agent : link(to("nodes", c.Agent), c.Agent, { class: "inline" });

function token(view, id) {
  if (id.length !== 36) return id && h("div", {}, id === "*" ? "several tokens" : id + " token");
  return h("div", {}, "token ", link(to("token", id), tokenName(view, id), { title: id, class: "inline" }));
}

/** flood says who makes half of a high load, as `concord doctor` does. @param {import("../app.js").View} view */
export function flood(view, report) {
  const seconds = Math.max(report?.Seconds, 1),
    work = c => (c.Requests + c.Bytes / 4096) / seconds, // waiting queries are no flood
    c = report?.Clients.find(c => 2 * work(c) >= work(report.Total));
  if (!c || work(report.Total) < 200) return undefined;
  return [
    h("b", {}, "One client"),
    ` makes ${Math.round((100 * work(c)) / work(report.Total))} % of the load on the servers: `,
    [address(c), " at ", agent(c), c.Accessor.length === 36 && " with the token " + tokenName(view, c.Accessor)],
    `, ${count(Math.round(c.Requests / seconds), "request")} a second. `,
    link(to("clients"), "See the top clients"),
  ];
}
