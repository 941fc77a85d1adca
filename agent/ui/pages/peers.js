// Peers: other clusters, whose services this one may use, and the other way round.
import { ask, attempt, within } from "../api.js";
import { button, confirm, empty, h, status, table } from "../dom.js";
import { draftOf } from "../drafts.js";
import { count } from "../words.js";

export const title = () => "Peers";
export const reads = r => ({ peers: within("/v1/peerings", r.dc) });

const health = { ACTIVE: "passing", FAILING: "critical", TERMINATED: "critical", DELETING: "warning" };

export function draw(view) {
  const { data, may, route } = view,
    all = data.peers ?? [],
    write = may("peering", "write");
  const remove = async name => {
    const says = [`The two clusters lose each other's services at once. ${name} needs a new token to reconnect.`];
    if (await confirm(`Remove the peer ${name}?`, says, "Remove it"))
      attempt(view, () => ask("DELETE", within("/v1/peering/" + encodeURIComponent(name), route.dc)));
  };
  return [
    all.length === 0
      ? empty("There are no peers. A peer is another cluster whose services this one can use.")
      : table(
          ["Peer", "State", "Imports", "Exports", ""],
          all.map(p => [
            h("b", {}, p.Name),
            status(health[p.State] ?? "warning", p.State.toLowerCase()),
            count(p.StreamStatus?.ImportedServices?.length ?? 0, "service"),
            count(p.StreamStatus?.ExportedServices?.length ?? 0, "service"),
            write && button("Remove…", () => remove(p.Name), "danger"),
          ]),
          "",
        ),
    write && [invite(view), accept(view)],
  ];
}

function field(view, name, label) {
  const { ui } = draftOf(view.route),
    oninput = e => (ui[name] = e.target.value);
  return h(
    "label",
    {},
    label,
    h("input", { name, value: ui[name] ?? "", oninput, required: true, autocomplete: "off" }),
  );
}

/** invite makes a token, with which another cluster becomes a peer. */
function invite(view) {
  const submit = e => {
    e.preventDefault();
    const PeerName = draftOf(view.route).ui.peer.trim();
    attempt(view, async () => {
      const { PeeringToken } = await ask("POST", within("/v1/peering/token", view.route.dc), { PeerName });
      view.data.made = { PeerName, PeeringToken };
    });
  };
  const { made } = view.data;
  return [
    h("h2", {}, "Generate a peering token"),
    h(
      "form",
      { class: "filters", onsubmit: submit },
      field(view, "peer", "Your name for it"),
      h("button", {}, "Generate token"),
    ),
    made && [
      h("p", {}, `Enter this token in ${made.PeerName}. It works once.`),
      h("pre", { class: "value", tabindex: 0, "aria-label": "Peering token" }, made.PeeringToken),
    ],
  ];
}

/** accept takes the token of another cluster. */
function accept(view) {
  const submit = e => {
    e.preventDefault();
    const { name, token } = draftOf(view.route).ui,
      body = { PeerName: name.trim(), PeeringToken: token.trim() };
    attempt(view, () => ask("POST", within("/v1/peering/establish", view.route.dc), body));
  };
  return [
    h("h2", {}, "Establish a peering"),
    h(
      "form",
      { class: "filters", onsubmit: submit },
      field(view, "name", "Your name for the other cluster"),
      field(view, "token", "Its token"),
      h("button", {}, "Connect"),
    ),
  ];
}
