// Intentions: which services may open connections to which others.
import { within } from "../api.js";
import { h, link, status, tags } from "../dom.js";
import { distinct, filters, matches } from "../filters.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { longTable } from "../table.js";
import { own, shown } from "../words.js";
import { edit, managerOf, named } from "./intention.js";

const ends = r => [r.query.get("source") ?? "", r.query.get("destination") ?? ""];

export const title = r =>
  own({ new: "New intention", yes: ends(r).map(named).join(" → ") }, r.query.get("edit")) ?? "Intentions";
export const trail = r => r.query.get("edit") && [link(to("intentions"), "Intentions")];
/** @param {import("../route.js").Route} r @returns {Record<string, string>} */
export const reads = r => ({
  all: within("/v1/connect/intentions", r.dc),
  ...(r.query.get("edit") === "new" && { services: within("/v1/catalog/services", r.dc) }),
});

/** sourceLink leads to where an intention is edited. The form writes local ones, so a peer's needs its config entry. */
export const sourceLink = (i, name) =>
  i.SourcePeer
    ? link(to("config", "service-intentions/" + i.DestinationName), name + " of " + i.SourcePeer)
    : link(to("intentions", "", { edit: "yes", source: i.SourceName, destination: i.DestinationName }), name);

/** decision says in words what an intention does. */
export const decision = i =>
  i.Permissions?.length > 0
    ? status("warning", "some requests")
    : i.Action === "allow"
      ? status("passing", "allowed")
      : status("critical", "denied");

export function draw(view) {
  const { data, may, route } = view,
    { query } = route,
    all = data.all ?? [],
    found = matches(query);
  const [source, destination] = ends(route);
  if (query.get("edit")) return edit(view, source, destination);
  const rows = all.filter(
    i =>
      (!source || i.SourceName === source) &&
      (!destination || i.DestinationName === destination) &&
      found([i.SourceName, i.SourcePeer, i.DestinationName, i.Description, managerOf(i.Meta)].join(" ")),
  );
  return [
    h(
      "div",
      { class: "row" },
      may("intention", "write", null) &&
        link(to("intentions", "", { edit: "new" }), "New intention", { class: "button main" }),
      link(to("history", "", { kind: "entry", search: "service-intentions/" }), "History", { class: "button" }),
    ),
    all.length === 0
      ? nothing(
          "There are no intentions that your token may see. Without one, the default policy decides who may connect.",
        )
      : [
          filters(view, {
            source: distinct(all.map(i => i.SourceName)),
            destination: distinct(all.map(i => i.DestinationName)),
          }),
          longTable({
            view,
            caption: shown(rows, all, "intention") + ". The most specific one takes precedence.",
            rows,
            key: i => [i.SourcePeer, i.SourceName, i.DestinationName].join(" "),
            heads: [
              { name: "Source", by: i => i.SourceName },
              { name: "Destination", by: i => i.DestinationName },
              { name: "Connections", width: "9.5rem" },
              { name: "Description", wide: true },
            ],
            cells: i => [
              sourceLink(i, named(i.SourceName)),
              link(to("services", i.DestinationName, { view: "topology" }), named(i.DestinationName)),
              decision(i),
              [managerOf(i.Meta) && tags(["managed by " + managerOf(i.Meta)]), i.Description],
            ],
          }),
        ],
  ];
}
