// How the API reads, writes and deletes each kind of record.
import { ask, keyPath, within } from "./api.js";
import { same } from "./json.js";
import { bytesOf } from "./values.js";

/** @typedef {import("./save.js").Kind} Kind */

const ofServers = ["CreateIndex", "ModifyIndex", "CreateTime", "ModifyTime", "LastUsedTime", "Hash"];

/** without leaves out what the servers manage. It looks only at the top level: below it, users choose the names. */
const without =
  (...more) =>
  stored =>
    stored
      ? Object.fromEntries(
          Object.entries(stored).filter(([k, v]) => v !== null && !ofServers.includes(k) && !more.includes(k)),
        )
      : undefined;

/** field reads a field as the servers do, which accept any case. */
export const field = (record, name) =>
  Object.entries(record ?? {}).findLast(([k]) => k.toLowerCase() === name.toLowerCase())?.[1];

const encode = encodeURIComponent;

/** acl is a kind of the ACL API, which has no check-and-set. @returns {Kind} */
function acl(name, idField, shared, content = without()) {
  const id = r => field(r, idField) ?? "",
    path = (r, dc) => within(`/v1/acl/${name}${r ? "/" + encode(id(r)) : ""}`, dc);
  return {
    ...{ noun: name.replace("-", " "), id, shared, content },
    read: (r, dc) => ask("GET", path(r, dc)),
    write: (r, stored, dc) => ask("PUT", path(stored && r, dc), r),
    erase: (r, _, dc) => ask("DELETE", path(r, dc)),
  };
}

export const token = acl("token", "AccessorID", t => !field(t, "Local"), without("SecretID"));
export const policy = acl("policy", "ID", () => true);
export const role = acl("role", "ID", () => true);
export const authMethod = acl("auth-method", "Name", () => false);
export const bindingRule = acl("binding-rule", "ID", () => false);

/** @type {Kind} */
export const query = {
  noun: "query",
  id: q => field(q, "ID") ?? "",
  shared: () => false,
  content: without(),
  read: async (q, dc) => (await ask("GET", within("/v1/query/" + encode(query.id(q)), dc)))[0],
  write: (q, stored, dc) => ask(stored ? "PUT" : "POST", within("/v1/query" + (stored ? "/" + stored.ID : ""), dc), q),
  erase: (q, _, dc) => ask("DELETE", within("/v1/query/" + q.ID, dc)),
};

/** nameOf is the name of a config entry. A kind that has only one entry does not repeat its name. */
export const nameOf = e => field(e, "Name") || field(e, "Kind");

const entryPath = e => `/v1/config/${encode(field(e, "Kind"))}/${encode(nameOf(e))}`;

/** @type {Kind} */
export const entry = {
  noun: "config entry",
  viaAgent: true,
  id: e => (field(e, "Kind") ? field(e, "Kind") + "/" + nameOf(e) : ""),
  shared: e => !["exported-services", "history"].includes(field(e, "Kind")),
  content: without("Status"),
  read: (e, dc) => ask("GET", within(entryPath(e), dc)),
  write: (e, stored, dc) => ask("PUT", within("/v1/config?cas=" + (stored?.ModifyIndex ?? 0), dc), e),
  erase: (e, stored, dc) => ask("DELETE", within(`${entryPath(e)}?cas=${stored.ModifyIndex}`, dc)),
};

/** sameName compares the names of services as the catalog does. */
export const sameName = (a, b) => String(a).toLowerCase() === String(b).toLowerCase();

/** sourceOf finds an intention in its config entry. */
function sourceOf(stored, i) {
  const local = (stored?.Sources ?? []).filter(s => !s.Peer);
  return local.find(s => s.Name === i.SourceName) ?? local.find(s => sameName(s.Name, i.SourceName));
}

/** intentionOf has the fields of an intention that users write. */
export const intentionOf = (SourceName, DestinationName, { Action, Permissions, Description }) => ({
  ...{ SourceName, DestinationName },
  ...(Permissions?.length > 0 ? { Permissions } : { Action }),
  Description: Description ?? "",
});

const entryFor = i => ({ Kind: "service-intentions", Name: i.DestinationName });

/** An intention is a source of a config entry. The rest of that entry stays as it is. @type {Kind} */
export const intention = {
  noun: "intention",
  viaAgent: true,
  id: i => (i.SourceName && i.DestinationName ? i.SourceName + " → " + i.DestinationName : ""),
  shared: () => true,
  exclusive: ["Action", "Permissions"],
  content(stored, i) {
    const source = sourceOf(stored, i);
    return source && intentionOf(source.Name, stored.Name, source);
  },
  read: (i, dc) => entry.read(entryFor(i), dc),
  write(i, stored, dc) {
    const { SourceName, DestinationName, ...fields } = i,
      old = sourceOf(stored, i),
      all = stored?.Sources ?? [];
    if (!SourceName || !DestinationName) throw new Error("An intention needs a SourceName and a DestinationName.");
    const source = { ...old, Action: undefined, Permissions: undefined, Description: "", ...fields, Name: SourceName },
      Sources = old ? all.map(s => (s === old ? source : s)) : [...all, source];
    return entry.write({ ...(entry.content(stored) ?? entryFor(i)), Sources }, stored, dc);
  },
  erase(i, stored, dc) {
    const old = sourceOf(stored, i),
      Sources = stored.Sources.filter(s => s !== old);
    return Sources.length > 0
      ? entry.write({ ...entry.content(stored), Sources }, stored, dc)
      : entry.erase(stored, stored, dc);
  },
};

/** mostInTransaction is how much base64 a transaction takes, with room for names. */
export const mostInTransaction = 300000;

/** transact returns false if a check-and-set among the operations on keys fails. */
export const transact = (operations, dc) =>
  ask(
    "PUT",
    within("/v1/txn", dc),
    operations.map(KV => ({ KV })),
  ).catch(e => (/index is stale/.test(e.message) ? false : Promise.reject(e)));

/** @type {Kind} */
export const key = {
  noun: "key",
  id: k => k.Key,
  shared: () => false,
  content: without(),
  read: async (k, dc) => (await ask("GET", within("/v1/kv/" + keyPath(k.Key), dc)))[0],
  async write({ Key, Value = "", Flags = 0, TTL = "", ...others }, stored, dc) {
    const Index = stored?.ModifyIndex ?? 0,
      ignored = Object.keys(others).find(name => !same(others[name], stored?.[name]));
    if (ignored) throw new Error(`A save cannot write ${ignored}. It writes only Key, Value, Flags and TTL.`);
    if (stored && Value === (stored.Value ?? "") && same(Flags, stored.Flags) && TTL === (stored.TTL ?? ""))
      return true;
    // A transaction takes keys that no URL can have, but its base64 makes a large value too large. It takes no TTL
    // until an upgrade is finished.
    if (!TTL && Value.length <= mostInTransaction) return transact([{ Verb: "cas", Key, Value, Flags, Index }], dc);
    const query = `?cas=${Index}&flags=${encode(Flags)}` + (TTL ? "&ttl=" + encode(TTL) : "");
    return ask("PUT", within("/v1/kv/" + keyPath(Key) + query, dc), bytesOf(Value));
  },
  erase: ({ Key }, stored, dc) => transact([{ Verb: "delete-cas", Key, Index: stored.ModifyIndex }], dc),
};
