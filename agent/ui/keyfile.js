// Folders of keys as files, in the format of `kv export` and `kv import`.
import { ask, keyPath, respond, within } from "./api.js";
import { confirm, h } from "./dom.js";
import { parse, stringify } from "./json.js";
import { key, mostInTransaction, transact } from "./kinds.js";
import { anonymous } from "./rights.js";
import { base64 } from "./values.js";
import { count } from "./words.js";

/** save has the browser save bytes as a file. @param {BlobPart} content @param {string} name */
export function save(content, name) {
  const url = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  h("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 1000);
}

/** named gives a percent-encoded name the fields that it has in a file. @param {string} escaped */
function named(escaped) {
  try {
    return { key: decodeURIComponent(escaped) };
  } catch {
    const bytes = atob(base64(escaped)).replace(/%(..)/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
    return { key: escaped, key_base64: btoa(bytes) };
  }
}

/** readsAll tells whether the rules let the user read every key in a folder. @param {string} Segment */
async function readsAll(Segment, dc) {
  const asked = [{ Resource: "key", Segment, Access: "read" }];
  return (await ask("POST", within("/v1/internal/acl/authorize?read-all", dc), asked))[0].Allow;
}

/**
 * exportFolder saves all keys of a folder with their values. If ACLs hide some, it asks first.
 * @param {import("./route.js").Route} route of the folder
 */
export async function exportFolder({ name: folder, dc }) {
  const where = { hash: location.hash, dc },
    { body: all, headers } = await respond("GET", within("/v1/kv/" + keyPath(folder) + "?recurse&escaped&exact", dc));
  const hides = headers.has("X-Consul-Results-Filtered-By-ACLs")
    ? "ACLs hide some keys of this folder from your token."
    : anonymous() && !(await readsAll(folder, dc)) && "Without a token, ACLs may hide keys of this folder.";
  if (hides && !(await confirm("Export only a part?", [hides], "Export " + count(all.length, "key"), where))) return;
  const entry = e => ({ ...named(e.Key), flags: e.Flags, value: e.Value ?? "", ...(e.TTL && { ttl: e.TTL }) }),
    content = all.map(entry);
  save(stringify(content, 2), (folder.split("/").at(-2) || "keys") + ".json");
}

const most = 64; // operations of a transaction

/**
 * importFolder writes the keys of a file, if the user agrees. It overwrites no key that has changed since the question.
 * @param {File} file
 * @param {import("./route.js").Route} route of the folder
 */
export async function importFolder(file, route) {
  const { name: folder, dc } = route,
    where = { hash: location.hash, dc },
    content = parse(await file.text());
  if (!Array.isArray(content) || !content.every(e => typeof e?.key === "string" && typeof e.value === "string"))
    throw new Error("This file has no keys. It must be one that was exported here or by kv export.");
  const odd = content.find(e => e.key_base64);
  if (odd) throw new Error(`The name ${odd.key} is not UTF-8. Import this file with kv import.`);
  const entry = e => ({ Key: e.key, Value: e.value, Flags: e.flags ?? 0, ...(e.ttl && { TTL: e.ttl }) }),
    all = [...new Map(content.map(e => [e.key, entry(e)])).values()],
    other = all.find(e => !e.Key.startsWith(folder));
  if (other) throw new Error(`The key ${other.Key} is outside ${folder}. Import the file in another folder.`);
  const stored = await ask("GET", within("/v1/kv/" + keyPath(folder) + "?recurse", dc)).catch(e =>
    e.status === 404 ? [] : Promise.reject(e),
  );
  const there = new Map(stored.map(e => [e.Key, e])),
    replaced = all.filter(e => there.has(e.Key)).length;
  const says = [`This writes ${count(all.length, "key")}. ${replaced} of them exist and will be overwritten.`];
  if (!(await confirm("Import these keys?", says, "Import", where))) return;
  const write = async part => {
    const cas = e => ({ ...e, Verb: "cas", Index: there.get(e.Key)?.ModifyIndex ?? 0 }),
      done = part.length > 1 ? transact(part.map(cas), dc) : key.write(part[0], there.get(part[0].Key), dc);
    if ((await done) === false) throw new Error("Another client has changed one of the other keys meanwhile.");
  };
  for (let done = 0; done < all.length;) {
    let end = done;
    for (let size = 0; end < all.length && end - done < most; end++) {
      size += all[end].Value.length;
      if ((size > mostInTransaction || all[done].TTL || all[end].TTL) && end > done) break;
    }
    await write(all.slice(done, end)).catch(e => {
      throw new Error(`${done} of ${count(all.length, "key")} were written before this error: ${e.message}`);
    });
    done = end;
  }
}
