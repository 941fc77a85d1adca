// The one way in which records are saved and deleted: in the datacenter that owns them, and only as the user saw them.
import { absent, ask, attempt, settings, within } from "./api.js";
import { confirm } from "./dom.js";
import { discard, draftOf } from "./drafts.js";
import { same } from "./json.js";
import { home } from "./route.js";
import { pause } from "./stream.js";

/**
 * A Kind says how the API stores records.
 * - `shared`: the primary datacenter owns the record, and the others replicate it.
 * - `id` is what identifies a record. It is empty for a new one that gets its ID from the servers.
 * - `read` returns what is stored, with its index. `content` takes the record out of that.
 * - `write` and `erase` get what was stored a moment ago, for a check-and-set. They return false if that fails.
 * @typedef {{noun: string, shared: (record: any) => boolean, id: (record: any) => string,
 *   read: (record: any, dc: string) => Promise<any>, content: (stored: any, record?: any) => any,
 *   write: (record: any, stored: any, dc: string) => Promise<any>,
 *   erase: (record: any, stored: any, dc: string) => Promise<any>, viaAgent?: boolean, exclusive?: string[]}} Kind
 * `exclusive` are fields of which a record has only one.
 * `viaAgent`: an agent sends shared records to its own primary datacenter, whichever the request names.
 * @typedef {import("./app.js").View} View
 */

/** primaryOf is the datacenter from which another one replicates, or itself. @param {string} dc */
async function primaryOf(dc) {
  const status = settings.acls === false ? "/v1/internal/config-replication" : "/v1/acl/replication";
  return (await ask("GET", within(status, dc))).SourceDatacenter || dc;
}

/** ownerOf is the datacenter that has the original of a record. @param {Kind} kind @param {string} dc */
async function ownerOf(kind, record, dc) {
  if (!kind.shared(record) || (dc === home.datacenter && home.datacenters.join() === dc)) return dc;
  const owner = await primaryOf(dc);
  if (kind.viaAgent && dc !== home.datacenter && owner !== (await primaryOf(home.datacenter)))
    throw new Error(`${dc} has another primary datacenter than this agent. Open the UI of an agent in ${dc}.`);
  return owner;
}

/** Conflict says that the record is not what the user saw. `theirs` is what it is. */
class Conflict extends Error {
  constructor(message, theirs) {
    super(message);
    this.theirs = theirs;
  }
}

const tries = 3; // a check-and-set also fails if another part of the same entry changes

/**
 * commit makes a change unless the record differs from what the user saw. It compares contents, because a replica has
 * other indexes than its original.
 * @param {Kind} kind
 * @param {string} dc of the page
 * @param {any} seen nothing: the record is new
 * @param {any} record
 * @param {(stored: any, owner: string) => Promise<any>} change
 */
export async function commit(kind, dc, seen, record, change) {
  const { noun } = kind,
    subject = seen ?? record,
    owner = await ownerOf(kind, subject, dc);
  // A token may create some entries that it may not read. The check-and-set protects them.
  const missing = e => (absent(e) || (!seen && e.status === 403) ? undefined : Promise.reject(e));
  for (let i = 0; i < tries; i++) {
    const stored = kind.id(subject) ? await kind.read(subject, owner).catch(missing) : undefined,
      now = kind.content(stored, subject);
    if (!seen && now) throw new Error(`This ${noun} exists already. Open it to change it.`);
    if (seen && !now) throw new Conflict(`Another client has deleted this ${noun}.`);
    if (!same(now, seen))
      throw new Conflict(`Another client has changed this ${noun} since you began. Look at that change first.`, now);
    const result = await change(stored, owner);
    if (result === false) continue;
    if (owner !== dc && !same(seen, record))
      await replicated(kind, dc, seen, seen ?? (result.ID || result.AccessorID ? result : record));
    return result;
  }
  throw new Error(`Nothing was changed: this ${noun} ${seen ? "keeps changing" : "exists already"}.`);
}

/** replicated waits briefly until a change has reached a datacenter, so that its next page shows the change. */
async function replicated(kind, dc, before, record) {
  for (const end = AbortSignal.timeout(2000); !end.aborted; await pause(100, end)) {
    const stored = await kind.read(record, dc).catch(() => undefined);
    if (!same(kind.content(stored, record), before)) return;
  }
}

/**
 * save writes a record, and goes to another page.
 * @param {View} view
 * @param {Kind} kind
 * @param {() => any} entered returns the record, or throws
 * @param {any} shown the record as the page's datacenter has it
 * @param {(result: any, record: any) => string} next
 */
export function save(view, kind, entered, shown, next) {
  const { route } = view,
    draft = draftOf(route);
  const work = async () => {
    const record = entered(),
      { base } = draft;
    if (base && kind.id(record) !== kind.id(base))
      throw new Error(`This page changes only ${kind.id(base)}. Create a new ${kind.noun} for another name or ID.`);
    const write = (stored, owner) => kind.write(record, stored, owner);
    const result = await commit(kind, route.dc, base, record, write).catch(noting(draft, shown));
    discard(route);
    return next(result, record);
  };
  return attempt(view, work, address => address);
}

/** noting lets a form show a change that has not reached the page's datacenter yet. */
const noting = (draft, replica) => e => {
  if (e instanceof Conflict) draft.theirs = { record: e.theirs, replica };
  throw e;
};

/**
 * remove deletes a record if the user agrees, and goes to another page.
 * @param {View} view
 * @param {Kind} kind
 * @param {any} seen
 * @param {() => any[] | Promise<any[]>} loses says what the deletion means
 * @param {string} next
 * @param {any} [shown] the record as the page's datacenter has it
 */
export async function remove(view, kind, seen, loses, next, shown = seen) {
  const { route } = view,
    erase = (stored, owner) => kind.erase(seen, stored, owner);
  const work = async () => {
    if (!(await confirm(`Delete this ${kind.noun}?`, await loses(), "Delete", route, kind.shared(seen)))) return "";
    await commit(kind, route.dc, seen, undefined, erase).catch(noting(draftOf(route), shown));
    discard(route);
    return next;
  };
  return attempt(view, work, address => address);
}
