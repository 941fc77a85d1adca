// What tokens and roles have in common: policies, identities and templated policies.
import { within } from "../api.js";
import { h, link } from "../dom.js";
import { add, choose, datacenters, group, input, items, select } from "../fields.js";
import { field } from "../kinds.js";
import { home, to } from "../route.js";

export const reads = r => ({ policies: within("/v1/acl/policies", r.dc), roles: within("/v1/acl/roles", r.dc) });
export const anonymous = "00000000-0000-0000-0000-000000000002";
export const asks = r => ({ templates: within("/v1/acl/templated-policies", r.dc) });
// An expanded token names the default policy.
export const extras = r => ({ defaults: within(`/v1/acl/token/${anonymous}?expanded`, r.dc) });
export const known = ["Policies", "ServiceIdentities", "NodeIdentities", "TemplatedPolicies"];

export const policyAt = id => to("policy", id);
export const roleAt = id => to("record", "role/" + id);

/** @param {import("../form.js").Fields} f */
export function grants(f) {
  const { value, view } = f,
    { dc } = view.route,
    limit = item =>
      (item.Datacenters?.length > 0 || (home.datacenters.length > 1 && !value.Local)) && datacenters(f, item),
    some = known.slice(1).some(name => value[name]?.length > 0),
    names = path => (f.write && view.watch(within(path, dc)).body) || [];
  const service = s => [
    input(f, "Service", s, "ServiceName", {
      required: true,
      trim: true,
      suggest: Object.keys(names("/v1/catalog/services")),
    }),
    limit(s),
  ];
  const node = n => [
    input(f, "Node", n, "NodeName", { required: true, trim: true }),
    input(f, "Datacenter of the node", n, "Datacenter", { required: true, trim: true }),
  ];
  return [
    choose(f, "Policies", view.data.policies ?? [], policyAt, link(to("policy", "", { edit: "new" }), "New policy")),
    (f.write || some) &&
      group(
        "Identities and templated policies",
        !some &&
          h("p", { class: "soft" }, "Built-in rules for a service, an agent or a known program. They need no policy."),
        items(f, "Service identity", value, "ServiceIdentities", service),
        items(f, "Node identity", value, "NodeIdentities", node),
        items(f, "Templated policy", value, "TemplatedPolicies", t => [templated(f, t), limit(t)]),
        h(
          "div",
          { class: "row" },
          add(f, "Add service identity", value, "ServiceIdentities", () => ({ ServiceName: "" })),
          add(f, "Add node identity", value, "NodeIdentities", () => ({ NodeName: "", Datacenter: dc })),
          add(f, "Add templated policy", value, "TemplatedPolicies", () => ({ TemplateName: "" })),
        ),
      ),
  ];
}

/** @param {import("../form.js").Fields} f */
function templated(f, t) {
  const all = f.view.data.templates ?? {},
    template = all[t.TemplateName],
    name = field(t.TemplateVariables, "name");
  const change = TemplateName => {
    t.TemplateName = TemplateName;
    delete t.TemplateID;
    if (!all[TemplateName]?.Schema) delete t.TemplateVariables;
  };
  const set = name => (t.TemplateVariables = { name });
  return [
    select(f, "Template", Object.fromEntries(Object.keys(all).map(n => [n, n])), t.TemplateName ?? "", change, true),
    (template?.Schema || name) && input(f, "For", { name }, "name", { required: true, trim: true, set }),
    template && h("p", { class: "soft" }, template.Description),
  ];
}
