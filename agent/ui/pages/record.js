// An auth method or a binding rule, as JSON. Roles have their addresses here too, and their form in role.js.
import { within } from "../api.js";
import { h, link } from "../dom.js";
import { form } from "../form.js";
import { authMethod, bindingRule } from "../kinds.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { own } from "../words.js";
import * as role from "./role.js";

/** What a new record may look like, which list has it, and what its deletion means. */
const kinds = {
  role: { view: "roles" },
  "auth-method": {
    kind: authMethod,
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
    loses: "Logins through it will fail. Its binding rules are deleted, and the tokens that it issued are revoked.",
  },
  "binding-rule": {
    kind: bindingRule,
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

export const title = r =>
  ((parts(r)[1] ? "" : "New ") + parts(r)[0].replace("-", " ")).replace(/^./, first => first.toUpperCase());
export const trail = r => [link(to("access", "", { view: kinds[parts(r)[0]]?.view }), "Access")];
/** @param {import("../route.js").Route} r @returns {Record<string, string>} */
export function reads(r) {
  const [kind, name] = parts(r);
  return {
    ...(name && { now: within(`/v1/acl/${kind}/${encodeURIComponent(name)}`, r.dc) }),
    ...(kind === "role" && role.reads(r)),
  };
}
export const asks = r => (parts(r)[0] === "role" ? role.asks(r) : {});
export const extras = r => (parts(r)[0] === "role" ? role.extras(r) : {});

export function draw(view) {
  const { data, may, route } = view,
    [kind, name] = parts(route),
    what = own(kinds, kind);
  if (!what) return h("p", {}, "There is no such kind of record.");
  if (kind === "role") return role.draw(view, name);
  return form(view, {
    kind: what.kind,
    now: what.kind.content(data.now),
    blank: !name && what.blank,
    missing: nothing("It does not exist any more, or your token may not see it."),
    write: may("acl", "write"),
    list: to("access", "", { view: what.view }),
    loses: () => [what.loses],
  });
}
