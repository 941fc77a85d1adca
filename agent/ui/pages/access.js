// Logging in, what the token may do, and the tokens, policies, roles and auth methods.
import { ask, attempt, login, token, within } from "../api.js";
import { button, empty, facts, h, link, status, table, tabs, tags } from "../dom.js";
import { draftOf } from "../drafts.js";
import { filters, matches } from "../filters.js";
import { leaveFor, refusal } from "../oidc.js";
import { to } from "../route.js";
import { longTable } from "../table.js";
import { own, shown } from "../words.js";

const lists = {
  tokens: "Tokens",
  policies: "Policies",
  roles: "Roles",
  "auth-methods": "Auth methods",
  "binding-rules": "Binding rules",
};
const chosen = r => (own(lists, r.query.get("view")) ? r.query.get("view") : "you");

export const title = () => "Access";
export const stands = true; // who cannot read anything can log in
/** @param {import("../route.js").Route} r @returns {Record<string, string>} */
export const reads = r =>
  chosen(r) === "you" ? { self: within("/v1/acl/token/self", r.dc) } : { list: within("/v1/acl/" + chosen(r), r.dc) };

export function draw(view) {
  const { may, route } = view,
    which = chosen(route);
  return [may("acl", "read") && tabs(route, { you: "You", ...lists }), which === "you" ? you(view) : list(view, which)];
}

function you(view) {
  const { self } = view.data;
  const submit = e => {
    e.preventDefault();
    login(e.target.elements.secret.value.trim());
  };
  const leave = e => {
    e.preventDefault();
    attempt(view, () => leaveFor(e.target.elements.method.value.trim()));
  };
  view.problem ||= refusal();
  return token()
    ? [
        self
          ? facts({
              "You use the token": self.Description || self.AccessorID,
              Accessor: h("span", { class: "mono" }, self.AccessorID),
              "Policies and roles": tags(granted(self)),
              Expires: self.ExpirationTime,
            })
          : h("p", {}, "Your token could not be read. Log out to use another one."),
        h(
          "div",
          { class: "row" },
          button("Log out", () => login("")),
        ),
        rights(view),
      ]
    : [
        h(
          "form",
          { class: "filters", onsubmit: submit },
          h(
            "label",
            {},
            "Secret ID of your token",
            h("input", { name: "secret", type: "password", required: true, autocomplete: "off" }),
          ),
          h("button", { class: "main" }, "Log in"),
        ),
        h(
          "form",
          { class: "filters", onsubmit: leave },
          h("label", {}, "Or an OIDC auth method", h("input", { name: "method", required: true, autocomplete: "off" })),
          h("button", {}, "Log in with OIDC"),
        ),
        h("p", { class: "soft" }, "The browser forgets the token when you close this tab."),
        rights(view),
      ];
}

/** granted names where the permissions of a token or role come from. */
const granted = t => [
  ...[...(t.Policies ?? []), ...(t.Roles ?? [])].map(p => p.Name),
  ...(t.ServiceIdentities ?? []).map(s => "service " + s.ServiceName),
  ...(t.NodeIdentities ?? []).map(n => "node " + n.NodeName),
  ...(t.TemplatedPolicies ?? []).map(p => [p.TemplateName, p.TemplateVariables?.name ?? []].flat().join(" ")),
];

/** searched is all that a row can show. */
const searched = x =>
  [x.Name, x.DisplayName, x.Description, x.AccessorID, x.ID, x.AuthMethod, x.Type, x.Selector, x.BindType, x.BindName]
    .concat(granted(x), x.Datacenters)
    .join(" ");

/** The columns of each list, and the page of one element. */
const columns = {
  tokens: {
    heads: [
      { name: "Token", by: t => t.Description || t.Name || "" },
      { name: "Policies and roles" },
      { name: "Accessor", width: "20rem", wide: true },
    ],
    cells: t => [
      link(to("token", t.AccessorID), t.Description || t.Name || t.AccessorID),
      tags(granted(t)),
      h("span", { class: "mono" }, t.AccessorID),
    ],
    none: "There are no tokens that yours may see.",
  },
  policies: {
    heads: [
      { name: "Policy", by: p => p.Name },
      { name: "Datacenters", width: "10rem" },
      { name: "Description", wide: true },
    ],
    cells: p => [link(to("policy", p.ID), p.Name), p.Datacenters?.join(", ") || "all", p.Description],
    none: "There are no policies.",
  },
  roles: {
    heads: [{ name: "Role", by: r => r.Name }, { name: "Policies" }, { name: "Description", wide: true }],
    cells: r => [link(to("record", "role/" + r.ID), r.Name), tags(granted(r)), r.Description],
    none: "There are no roles. A role is a set of policies that tokens can share.",
  },
  "auth-methods": {
    heads: [{ name: "Auth method", by: m => m.Name }, { name: "Type" }, { name: "Description", wide: true }],
    cells: m => [link(to("record", "auth-method/" + m.Name), m.DisplayName || m.Name), m.Type, m.Description],
    none: "There are no auth methods. An auth method exchanges an external credential, such as a JWT, for a token.",
  },
  "binding-rules": {
    heads: [{ name: "Binding rule" }, { name: "Auth method" }, { name: "Grants", wide: true }],
    cells: b => [
      link(to("record", "binding-rule/" + b.ID), b.Description || b.Selector || b.ID),
      b.AuthMethod,
      b.BindType + " " + b.BindName,
    ],
    none: "There are no binding rules. They choose the permissions of tokens from an auth method.",
  },
};

const pageOf = { tokens: "token", policies: "policy" };

function list(view, which) {
  const { data, may, route } = view,
    all = data.list ?? [],
    found = matches(route.query),
    { heads, cells, none } = columns[which];
  const rows = route.query.get("search") ? all.filter(x => found(searched(x))) : all,
    kind = which.slice(0, -1).replace(/ie$/, "y");
  return [
    h(
      "div",
      { class: "row" },
      may("acl", "write") &&
        link(
          to(pageOf[which] ?? "record", pageOf[which] ? "" : kind, { edit: "new" }),
          "New " + kind.replace("-", " "),
          { class: "button main" },
        ),
      link(to("history", "", { kind }), "History", { class: "button" }),
    ),
    all.length === 0
      ? empty(none)
      : [
          filters(view, {}),
          longTable({
            view,
            caption: shown(rows, all, kind.replace("-", " "), lists[which].toLowerCase()),
            rows,
            key: x => x.AccessorID ?? x.ID ?? x.Name,
            heads,
            cells,
          }),
        ],
  ];
}

const named = ["key", "service", "intention", "node", "session", "query", "event", "agent"],
  others = ["operator", "keyring", "acl", "mesh", "peering"];

/** rights asks the servers whether the token has a permission. */
function rights(view) {
  const { data, route } = view,
    { ui } = draftOf(route);
  const look = e => {
    e.preventDefault();
    const { Resource = named[0], Segment = "" } = ui;
    const wanted = (Resource === "key" ? ["read", "list", "write"] : ["read", "write"]).map(Access => ({
      Resource,
      Segment,
      Access,
    }));
    attempt(view, async () => {
      data.allowed = await ask("POST", within("/v1/internal/acl/authorize", route.dc), wanted);
    });
  };
  return [
    h("h2", {}, token() ? "What may this token do?" : "What may you do without a token?"),
    h(
      "form",
      { class: "filters", onsubmit: look },
      h(
        "label",
        {},
        "Kind",
        h(
          "select",
          { name: "resource", onchange: e => (ui.Resource = e.target.value) },
          [...named, ...others].map(r => h("option", { selected: r === ui.Resource }, r)),
        ),
      ),
      h(
        "label",
        {},
        "Name",
        h("input", {
          ...{ name: "name", value: ui.Segment ?? "", autocomplete: "off", placeholder: "shop/config" },
          oninput: e => (ui.Segment = e.target.value),
        }),
      ),
      h("button", {}, "Check"),
    ),
    data.allowed &&
      table(
        ["Permission", "Decision"],
        data.allowed.map(a => [
          `${a.Access} ${a.Resource} ${a.Segment ?? ""}`,
          a.Allow ? status("passing", "allowed") : status("critical", "denied"),
        ]),
        "",
      ),
  ];
}
