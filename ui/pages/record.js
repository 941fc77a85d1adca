// A role, an auth method or a binding rule, as JSON.
import { ask, within } from "../api.js";
import { h, link } from "../dom.js";
import { jsonForm } from "../jsonform.js";
import { to } from "../route.js";
import { own } from "../words.js";

/** What a new record may look like, which list has it, and what its deletion means. */
const kinds = {
  role: {
    view: "roles",
    blank: { Name: "", Description: "", Policies: [{ Name: "global-management" }] },
    loses: "Tokens with this role lose what it permits.",
  },
  "auth-method": {
    view: "auth-methods",
    blank: {
      Name: "sso",
      Type: "oidc",
      MaxTokenTTL: "8h",
      Config: {
        OIDCDiscoveryURL: "https://sso.example",
        OIDCClientID: "concord",
        OIDCClientSecret: "",
        AllowedRedirectURIs: [location.origin + location.pathname],
        ClaimMappings: { email: "email" },
        ListClaimMappings: { groups: "groups" },
      },
    },
    loses: "Logins through it will fail, and the tokens that it issued are revoked immediately.",
  },
  "binding-rule": {
    view: "binding-rules",
    blank: {
      AuthMethod: "sso",
      Description: "",
      Selector: '"operators" in list.groups',
      BindType: "role",
      BindName: "",
    },
    loses: "New logins no longer get the permissions that it grants.",
  },
};

const parts = r => {
  const at = r.name.indexOf("/");
  return at < 0 ? [r.name, ""] : [r.name.slice(0, at), r.name.slice(at + 1)];
};

export const title = r => (parts(r)[1] ? "" : "New ") + parts(r)[0].replace("-", " ");
export const trail = r => [link(to("access", "", { view: kinds[parts(r)[0]]?.view }), "Access")];
/** @param {import("../route.js").Route} r @returns {Record<string, string>} */
export function reads(r) {
  const [kind, name] = parts(r);
  return name ? { now: within(`/v1/acl/${kind}/${encodeURIComponent(name)}`, r.dc) } : {};
}

export function draw(view) {
  const { data, may, route } = view,
    [kind, name] = parts(route),
    what = own(kinds, kind);
  if (!what) return h("p", {}, "There is no such kind of record.");
  const path = within(`/v1/acl/${kind}${name ? "/" + encodeURIComponent(name) : ""}`, route.dc);
  return jsonForm(view, {
    now: data.now,
    blank: !name && what.blank,
    language: "json",
    write: may("acl", "write"),
    list: to("access", "", { view: what.view }),
    save: async record => void (await ask("PUT", path, record)),
    remove: () => ask("DELETE", path),
    loses: what.loses,
  });
}
