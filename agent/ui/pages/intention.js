// The form of one intention, with its HTTP permissions.
import { absent, attempt, within } from "../api.js";
import { button, confirm, facts, h, link } from "../dom.js";
import { add, group, input, items, select, subset, tick } from "../fields.js";
import { form } from "../form.js";
import { stringify } from "../json.js";
import { entry, intention, intentionOf, sameName } from "../kinds.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { commit } from "../save.js";

export const named = name => (name === "*" ? "all services" : name);

/** managerOf is the program that writes a record, by its Meta. */
export function managerOf(meta) {
  const source = meta?.["external-source"];
  return source === "kubernetes" ? "Kubernetes" : source;
}

/** managed warns that a change here will not last. */
export const managed = (meta, noun) =>
  managerOf(meta) &&
  h(
    "p",
    { class: "notice" },
    `${managerOf(meta)} manages this ${noun}, and may undo what you change here. Change it there.`,
  );

/** @param {import("../app.js").View} view @param {string} source @param {string} destination */
export function edit(view, source, destination) {
  const { data, may, route } = view,
    isNew = route.query.get("edit") === "new",
    now = isNew ? undefined : find(data.all, source, destination),
    past = to("history", "", { kind: "entry", name: "service-intentions/" + destination });
  const isLast = () => !data.all.some(i => i !== now && sameName(i.DestinationName, destination));
  const loses = () => [
    `The remaining intentions, or else the default policy, then apply to ${named(source)} → ${named(destination)}.`,
    now?.JWT?.Providers?.length > 0 &&
      isLast() &&
      `It is the last intention to ${named(destination)}, so its callers no longer need a JWT.`,
    managed(now?.Meta, "intention"),
  ];
  return [
    now && h("p", {}, link(past, "History of the intentions to " + named(destination))),
    managed(now?.Meta, "intention"),
    form(view, {
      kind: intention,
      now: now && intentionOf(now.SourceName, now.DestinationName, now),
      blank: isNew && { SourceName: source, DestinationName: destination, Action: "allow", Description: "" },
      missing: nothing("There is no such intention, or your token may not see it. ", link(past, "See its history.")),
      write: isNew || may("intention", "write", destination),
      list: to("intentions"),
      known: ["SourceName", "DestinationName", "Action", "Permissions", "Description"],
      fields,
      loses,
    }),
  ];
}

/** find is the intention between two services of this cluster. */
function find(all, source, destination) {
  const local = (all ?? []).filter(i => !i.SourcePeer && sameName(i.DestinationName, destination));
  return local.find(i => i.SourceName === source) ?? local.find(i => sameName(i.SourceName, source));
}

const blankPermission = () => ({ Action: "allow", HTTP: { PathPrefix: "" } });

/** @param {import("../form.js").Fields} f */
function fields(f) {
  const { value: i, ui, view } = f,
    { all, services } = view.data,
    suggest = ["*", ...Object.keys(services ?? {}).filter(name => !name.endsWith("-sidecar-proxy"))],
    sibling = all?.find(other => sameName(other.DestinationName, i.DestinationName)),
    taken = f.isNew && find(all, i.SourceName, i.DestinationName),
    action = i.Permissions?.length > 0 || !i.Action ? "" : i.Action;
  const end = (label, name) => {
    const unknown = f.isNew && i[name] && !suggest.some(s => s.toLowerCase().includes(i[name].toLowerCase())),
      hint = unknown && "No such service is visible in " + view.route.dc + ".";
    return input(f, label, i, name, f.isNew ? { required: true, trim: true, suggest, hint } : { readonly: true });
  };
  const decide = Action => () => {
    ui.permissions = i.Permissions ?? ui.permissions; // for when the user comes back to them
    delete i.Action;
    delete i.Permissions;
    if (Action) i.Action = Action;
    else i.Permissions = ui.permissions?.length > 0 ? ui.permissions : [blankPermission()];
  };
  const choice = (value, label) =>
    tick(f, label, value === action, decide(value), { type: "radio", name: "action", value });
  const open =
    taken && to("intentions", "", { edit: "yes", source: taken.SourceName, destination: taken.DestinationName });
  return [
    h(
      "div",
      { class: "pair" },
      end("Source: a service, or * for all", "SourceName"),
      end("Destination: a service, or * for all", "DestinationName"),
    ),
    input(f, "Description", i, "Description"),
    taken && h("p", { class: "notice" }, "There is such an intention. ", link(open, "Open it")),
    f.isNew && managed(sibling?.Meta, "destination's intentions"),
    group(
      "Connections",
      h(
        "div",
        { class: "options" },
        choice("allow", "are allowed"),
        choice("deny", "are denied"),
        choice("", "depend on each request (HTTP)"),
      ),
    ),
    !action &&
      group(
        "HTTP permissions",
        h(
          "p",
          { class: "soft" },
          "The first one that matches a request decides. ",
          "If none matches, the default policy does, and no other intention.",
        ),
        protocol(f),
        items(f, "Permission", i, "Permissions", (p, n) => permission(f, p, n)),
        h("div", { class: "row" }, add(f, "Add permission", i, "Permissions", blankPermission)),
      ),
    jwt(sibling?.JWT, "All callers need a JWT"),
  ];
}

const jwt = (needs, label) =>
  needs?.Providers?.length > 0 && facts({ [label]: h("code", {}, stringify(needs.Providers)) });

/** protocol offers the remedy for a destination whose proxies do not read HTTP. The servers refuse permissions then. */
function protocol({ view, value: { DestinationName: Name }, write }) {
  if (!Name || !write) return "";
  if (Name === "*") return h("p", { class: "notice" }, "HTTP permissions need one service as their destination.");
  const { route, watch, may } = view,
    chain = watch(within("/v1/discovery-chain/" + encodeURIComponent(Name), route.dc)).body?.Chain;
  if (chain?.Protocol !== "tcp") return "";
  const change = async () => {
    const blank = { Kind: "service-defaults", Name },
      seen = entry.content(await entry.read(blank, route.dc).catch(e => (absent(e) ? undefined : Promise.reject(e)))),
      record = { ...(seen ?? blank), Protocol: "http" },
      says = [
        `This writes service-defaults/${Name}. Its proxies then accept only HTTP.`,
        managed(seen?.Meta, "config entry"),
      ];
    if (await confirm(`Set the protocol of ${Name} to HTTP?`, says, "Set the protocol", route, true))
      await commit(entry, route.dc, seen, record, (stored, dc) => entry.write(record, stored, dc));
  };
  return h(
    "div",
    { class: "notice" },
    `The protocol of ${Name} is TCP. HTTP permissions need http, http2 or grpc in its service-defaults.`,
    may("service", "write", Name) &&
      h(
        "div",
        { class: "row" },
        button("Set it to HTTP…", () => attempt(view, change)),
      ),
  );
}

const paths = { PathPrefix: "begins with", PathExact: "is exactly", PathRegex: "matches regex", "": "is any" };
const tests = {
  ...{ Exact: "is exactly", Prefix: "begins with", Suffix: "ends with", Contains: "contains" },
  ...{ Regex: "matches regex", Present: "is present" },
};
const methods = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE"];

/** oneOf is which of several fields that exclude each other an object has. */
const oneOf = (object, names) =>
  Object.keys(names).find(n => object[n]) ?? Object.keys(names).find(n => n in object) ?? "";

/** @param {import("../form.js").Fields} f @param {number} n its place */
function permission(f, p, n) {
  const { HTTP: http } = p,
    path = oneOf(http, paths),
    all = f.value.Permissions;
  const rematch = next => {
    const text = http[path] ?? "";
    for (const name in paths) delete http[name];
    if (next) http[next] = text;
  };
  const up = () => f.change(() => all.splice(n - 1, 2, all[n], all[n - 1]));
  return [
    select(f, "Action", { allow: "Allow", deny: "Deny" }, p.Action ?? "", action => (p.Action = action)),
    select(f, "If the path", paths, path, rematch),
    path && input(f, "Path", http, path, { required: true, placeholder: "/v1/orders" }),
    subset(f, "Methods", "any", methods, http, "Methods"),
    items(f, "Header", http, "Header", header => headerTest(f, header)),
    jwt(p.JWT, "It needs a JWT"),
    h(
      "div",
      { class: "row" },
      add(f, "Add header", http, "Header", () => ({ Name: "", Exact: "" })),
      f.write && n > 0 && button("Move up", up),
    ),
  ];
}

/** @param {import("../form.js").Fields} f */
function headerTest(f, header) {
  const test = oneOf(header, tests),
    cased = name => name !== "Present" && name !== "Regex";
  const retest = next => {
    const text = test === "Present" ? "" : (header[test] ?? "");
    for (const name in tests) delete header[name];
    header[next] = next === "Present" || text;
    if (!cased(next)) delete header.IgnoreCase;
  };
  return [
    input(f, "Header name", header, "Name", { required: true, trim: true }),
    select(f, "Test", tests, test, retest),
    test && test !== "Present" && input(f, "Header value", header, test, { required: true }),
    h(
      "div",
      { class: "ticks" },
      tick(f, "invert the test", header.Invert, on => (header.Invert = on)),
      (cased(test) || header.IgnoreCase) && tick(f, "ignore case", header.IgnoreCase, on => (header.IgnoreCase = on)),
    ),
  ];
}
