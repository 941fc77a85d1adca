// Folders of keys as files, in the format of `kv export` and `kv import`.
import { ask, keyPath, within } from "./api.js";
import { confirm, h } from "./dom.js";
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
  save(JSON.stringify(content, null, 2), (folder.split("/").at(-2) || "keys") + ".json");
}

// A transaction takes so many operations, and 512 KiB of text.
const most = 64;
const mostText = 300000;

/**
 * importFolder writes the keys of a file, if the user agrees.
 * @param {File} file
 * @param {string} folder
 * @param {string} dc
 */
export async function importFolder(file, folder, dc) {
  const here = location.hash,
    all = JSON.parse(await file.text());
  if (!Array.isArray(all) || !all.every(e => typeof e?.key === "string" && typeof e.value === "string"))
    throw new Error("This file has no keys. It must be one that was exported here or by kv export.");
  const other = all.find(e => !e.key.startsWith(folder));
  if (other) throw new Error(`The key ${other.key} is outside ${folder}. Import the file in another folder.`);
  const there = await ask("GET", within("/v1/kv/" + keyPath(folder) + "?keys", dc)).catch(e =>
    e.status === 404 ? [] : Promise.reject(e),
  );
  const replaced = all.filter(e => there.includes(e.key)).length;
  const says = `This writes ${count(all.length, "key")}. ${replaced} of them exist and will be overwritten.`;
  if (!(await confirm("Import these keys?", [says], "Import", here))) return;
  for (let done = 0; done < all.length;) {
    let end = done;
    for (let size = 0; end < all.length && end - done < most; end++) {
      size += all[end].value.length;
      if (size > mostText && end > done) break;
    }
    const part = all.slice(done, end);
    await ask(
      "PUT",
      within("/v1/txn", dc),
      part.map(e => ({ KV: { Verb: "set", Key: e.key, Value: e.value, Flags: e.flags ?? 0 } })),
    ).catch(e => {
      throw new Error(`${done} of ${count(all.length, "key")} were written before this error: ${e.message}`);
    });
    done = end;
  }
}
