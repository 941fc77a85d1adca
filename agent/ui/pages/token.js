// A token with all that it grants. Its secret stays hidden until the user asks for it.
import { ask, attempt, login, within } from "../api.js";
import { button, confirm, facts, h, link } from "../dom.js";
import { choose, input, tick } from "../fields.js";
import { form } from "../form.js";
import { token } from "../kinds.js";
import { nothing } from "../rights.js";
import { to } from "../route.js";
import { commit } from "../save.js";
import { ago } from "../words.js";
import * as granted from "./grants.js";
import { permitted } from "./permitted.js";

export const title = r => (r.name ? "Token" : "New token");
const list = () => to("access", "", { view: "tokens" });
export const trail = () => [link(list(), "Access")];
export const reads = r => ({
  ...granted.reads(r),
  ...(r.name && { now: within("/v1/acl/token/" + encodeURIComponent(r.name), r.dc) }),
});
export const { asks, extras } = granted;

const time = t => t && new Date(t).toLocaleString("en", { dateStyle: "medium", timeStyle: "long", hourCycle: "h23" });

/** @param {import("../app.js").View} view */
export function draw(view) {
  const { data, may, route } = view,
    { now } = data,
    write = may("acl", "write"),
    fixed = route.name ? ["AccessorID", "AuthMethod", "ExpirationTime"] : ["ExpirationTTL"];
  return [
    now &&
      facts({
        Accessor: h("span", { class: "mono" }, now.AccessorID),
        Secret: now.SecretID && now.SecretID !== "<hidden>" && secret(view, now.SecretID),
        Scope: now.Local ? "only " + route.dc : "all datacenters",
        Expires: time(now.ExpirationTime) ?? "never",
        "Last used": now.LastUsedTime && ago(now.LastUsedTime),
        "Auth method": now.AuthMethod && link(to("record", "auth-method/" + now.AuthMethod), now.AuthMethod),
      }),
    form(view, {
      kind: token,
      now: token.content(now),
      blank: !route.name && { Description: "", Local: false },
      missing: nothing("There is no such token, or your token may not see it."),
      write,
      list: list(),
      next: saved => !route.name && to("token", saved.AccessorID),
      known: ["Name", "Description", "Local", "Roles", ...fixed, ...granted.known],
      fields,
      beside: record => permitted(view, record),
      actions: seen => write && !seen.AuthMethod && button("Clone…", () => clone(view, seen)),
      loses:
        route.name !== granted.anonymous &&
        (() => [`Programs that use ${now?.Description || route.name} lose their access at once.`]),
    }),
  ];
}

/** @param {import("../form.js").Fields} f */
function fields(f) {
  const { value: t, view } = f,
    set = text => (text ? (t.ExpirationTTL = text) : delete t.ExpirationTTL),
    hint = "A duration such as 30m or 720h. It cannot be changed later.";
  return [
    input(f, "Description", t, "Description"),
    "Name" in t && input(f, "Name", t, "Name"),
    f.isNew && [
      input(f, "Expires after", t, "ExpirationTTL", {
        placeholder: "never",
        suggest: ["1h", "24h", "168h", "720h"],
        trim: true,
        hint,
        set,
      }),
      tick(f, `Only for this datacenter (${view.route.dc})`, t.Local, on => (t.Local = on)),
    ],
    choose(f, "Roles", view.data.roles ?? [], granted.roleAt, link(to("record", "role", { edit: "new" }), "New role")),
    granted.grants(f),
  ];
}

function secret(view, text) {
  const copy = async () => {
    view.data.copied = false;
    await toClipboard(text);
    view.data.copied = true;
  };
  return h(
    "div",
    { class: "secret" },
    button("Copy the secret", () => attempt(view, copy)),
    h(
      "details",
      {},
      h("summary", {}, "Show the secret"),
      h("pre", { class: "value" }, text),
      button("Use this token here", () => login(text)),
    ),
    h("span", { role: "status", class: "soft" }, view.data.copied && "Copied."),
  );
}

/** toClipboard also works over plain HTTP, where browsers have no navigator.clipboard. @param {string} text */
async function toClipboard(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const put = e => {
    e.clipboardData.setData("text/plain", text);
    e.preventDefault();
  };
  addEventListener("copy", put);
  const done = document.execCommand("copy");
  removeEventListener("copy", put);
  if (!done) throw new Error("The browser does not allow copying. Show the secret, and select it.");
}

/** clone creates a token with the saved permissions of this one. @param {import("../app.js").View} view */
function clone(view, seen) {
  const { route } = view,
    Description = "Clone of " + (seen.Description || seen.AccessorID),
    says = [`This creates "${Description}" with a new secret. It has the saved permissions and expiry of this token.`];
  const work = async () => {
    if (!(await confirm("Clone this token?", says, "Clone", route, token.shared(seen)))) return "";
    const create = (_, dc) => ask("PUT", within(`/v1/acl/token/${seen.AccessorID}/clone`, dc), { Description });
    return to("token", (await commit(token, route.dc, seen, seen, create)).AccessorID, {}, route.dc);
  };
  attempt(view, work, address => address);
}
