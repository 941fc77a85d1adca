// Folders of keys as files, in the format of `kv export` and `kv import`.
import { ask, keyPath, within } from "./api.js";
import { confirm, h } from "./dom.js";
import { parse, stringify } from "./json.js";
import { key, mostInTransaction, transact } from "./kinds.js";
import { count } from "./words.js";

/** save has the browser save bytes as a file. @param {BlobPart} content @param {string} name */
export function save(content, name) {
  const url = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  h("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 1000);
}

/** exportFolder saves all keys of a folder with their values. @param {string} folder @param {string} dc */
export async function exportFolder(folder, dc) {
  const all = await ask("GET", within("/v1/kv/" + keyPath(folder) + "?recurse", dc));
  const content = all.map(e => ({ key: e.Key, flags: e.Flags, value: e.Value ?? "" }));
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
  const all = [...new Map(content.map(e => [e.key, { Key: e.key, Value: e.value, Flags: e.flags ?? 0 }])).values()],
    other = all.find(e => !e.Key.startsWith(folder));
  if (other) throw new Error(`The key ${other.Key} is outside ${folder}. Import the file in another folder.`);
  const stored = await ask("GET", within("/v1/kv/" + keyPath(folder) + "?recurse", dc)).catch(e =>
    e.status === 404 ? [] : Promise.reject(e),
  );
  const there = new Map(stored.map(e => [e.Key, e])),
    replaced = all.filter(e => there.has(e.Key)).length;
  const says = [
    `This writes ${count(all.length, "key")}. ${replaced} of them exist and will be overwritten.`,
    replaced > 0 && "A key that is overwritten loses its TTL, if it has one.",
  ];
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
      if (size > mostInTransaction && end > done) break;
    }
    await write(all.slice(done, end)).catch(e => {
      throw new Error(`${done} of ${count(all.length, "key")} were written before this error: ${e.message}`);
    });
    done = end;
  }
}
