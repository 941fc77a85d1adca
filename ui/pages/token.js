// A token with its policies and roles. Its secret stays hidden until the user asks for it.
import { ask, attempt, login, within } from "../api.js";
import { button, confirm, facts, h, link } from "../dom.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";

export const title = r => (r.name ? "Token" : "New token");
const list = () => to("access", "", { view: "tokens" });
export const trail = () => [link(list(), "Access")];
export const reads = r => ({
  policies: within("/v1/acl/policies", r.dc),
  roles: within("/v1/acl/roles", r.dc),
  ...(r.name && { token: within("/v1/acl/token/" + encodeURIComponent(r.name), r.dc) }),
});

export function draw(view) {
  const { data, may, route } = view;
  if (route.name && !data.token) return nothing("There is no such token, or your token may not see it.");
  const base = (data.base ??= data.token ?? { Description: "", Policies: [], Roles: [], Local: false }),
    path = within("/v1/acl/token" + (base.AccessorID ? "/" + base.AccessorID : ""), route.dc);
  const submit = e => {
    e.preventDefault();
    const chosen = name => [...e.target.querySelectorAll(`input[name=${name}]:checked`)].map(i => ({ ID: i.value }));
    const work = async () => {
      if (route.name && data.token.ModifyIndex !== base.ModifyIndex)
        throw new Error("Another client has changed this token. Reload the page, and then change it.");
      const { description, local } = e.target.elements;
      const body = { ...base, Description: description.value, Policies: chosen("policy"), Roles: chosen("role") };
      return ask("PUT", path, { ...body, Local: local ? local.checked : base.Local });
    };
    attempt(view, work, saved => (route.name ? list() : to("token", saved.AccessorID)));
  };
  const remove = async () => {
    if (await confirm("Delete this token?", ["Programs that use it lose their access at once."], "Delete"))
      attempt(view, () => ask("DELETE", path), list());
  };
  const choices = (name, all, has) =>
    all?.length > 0 &&
    h(
      "fieldset",
      {},
      h("legend", {}, { policy: "Policies", role: "Roles" }[name]),
      all.map(p =>
        h(
          "label",
          { class: "line" },
          h("input", { type: "checkbox", name, value: p.ID, checked: (has ?? []).some(b => b.ID === p.ID) }),
          p.Name,
          h("small", {}, p.Description),
        ),
      ),
    );
  return [
    facts({
      Accessor: base.AccessorID && h("span", { class: "mono" }, base.AccessorID),
      Scope: route.name && (base.Local ? "this datacenter" : "all datacenters"),
      Services: (base.ServiceIdentities ?? []).map(s => s.ServiceName).join(", "),
      Nodes: (base.NodeIdentities ?? []).map(n => n.NodeName).join(", "),
      Expires: base.ExpirationTime,
      "Auth method": base.AuthMethod,
    }),
    base.SecretID &&
      h(
        "details",
        {},
        h("summary", {}, "Show the secret"),
        h("pre", { class: "value" }, base.SecretID),
        h(
          "p",
          {},
          button("Use this token here", () => login(base.SecretID)),
        ),
      ),
    h(
      "form",
      { onsubmit: submit },
      h("label", {}, "Description", h("input", { name: "description", value: base.Description, autocomplete: "off" })),
      choices("policy", data.policies, base.Policies),
      choices("role", data.roles, base.Roles),
      !route.name &&
        h("label", { class: "line" }, h("input", { type: "checkbox", name: "local" }), "Only for this datacenter"),
      may("acl", "write") &&
        h(
          "div",
          { class: "row" },
          h("button", { class: "main" }, "Save"),
          link(list(), "Cancel", { class: "button" }),
          base.AccessorID && button("Delete…", remove, "danger"),
        ),
    ),
  ];
}
