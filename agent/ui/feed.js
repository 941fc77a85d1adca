// Follows the records of the history that a page shows. The page's stream tells when there are new ones, and a short
// request gets them with the headers that say what is missing. So a page holds only one connection.
import { respond, within } from "./api.js";
import { pause, seen } from "./stream.js";

/**
 * A Feed has the newest records of a selection, newest first. `more`: there are older ones. `complete` is the time
 * since which none has expired. `last` is the index up to which it has all; 0: it has to begin anew.
 * `rung` counts the stream's events since the last update. Until the time `polls`, the feed does without the stream.
 * @typedef {{rung: number, polls: number, selection: string, records?: any[], more?: boolean, complete?: string,
 *   filtered?: boolean, last: number, paused?: boolean, problem?: any, stop: AbortController,
 *   end: AbortSignal}} Feed
 */

const most = 300; // records that live updates pile up
const calm = 500; // ms between two updates
const flood = 8; // events between two updates; a stream skips no record, so it would bring the whole backlog
const polling = 10000; // ms

/**
 * feed makes view.data.history follow a selection, until the page ends or asks for another one.
 * @param {import("./app.js").View} view
 * @param {Record<string, string> | false | undefined} wanted parameters of /v1/history
 * @param {AbortSignal} end
 */
export function feed(view, wanted, end) {
  /** @type {Feed | undefined} */
  const old = view.data.history;
  const selection = String(new URLSearchParams(Object.entries(wanted || {}).filter(([, value]) => value))),
    running = old && !old.end.aborted;
  if (!wanted || (running && old.selection === selection)) return;
  old?.stop.abort();
  const stop = new AbortController();
  const next = { selection, last: 0, rung: 0, polls: 0, stop, end: AbortSignal.any([end, stop.signal]) };
  view.data.history = old?.selection === selection ? { ...old, ...next } : next;
  follow(view, view.data.history, running ? 250 : 0); // the user may be typing
}

/**
 * bell is the read by which the stream tells of new records.
 * @param {Feed | undefined} f
 * @returns {Record<string, string>}
 */
export function bell(f, dc) {
  if (!f || f.end.aborted || f.polls > Date.now()) return {};
  const selection = new URLSearchParams(f.selection);
  selection.delete("diff");
  return { history: within("/v1/history?" + selection, dc) };
}

/** ring takes an event of that read. @param {Feed} f @param {import("./stream.js").News} event */
export function ring(f, { Error, refused }) {
  if (++f.rung > flood || Error) f.polls = refused ? Infinity : Date.now() + polling;
}

/** @param {import("./app.js").View} view @param {Feed} f @param {number} wait */
async function follow(view, f, wait) {
  const idle = () => (f.problem || f.polls === Infinity ? 5 * calm : calm / 2);
  for (await pause(wait, f.end); !f.end.aborted; await pause(idle(), f.end)) {
    await seen(f.end);
    if (f.paused || (f.last && !f.rung && !f.polls)) continue;
    // While the history is off, it is not worth a new stream.
    if (f.polls && f.problem) f.polls = Math.max(f.polls, Date.now() + polling);
    if (f.polls < Date.now()) f.polls = 0;
    f.rung = 0;
    try {
      await update(view, f);
      f.problem = undefined;
    } catch (e) {
      f.problem = e;
      f.last = 0;
      if (e.status === 403 || e.status === 410) f.records = undefined;
    }
    view.draw();
    await pause(calm / 2, f.end);
  }
}

/** update reads the new records. @param {import("./app.js").View} view @param {Feed} f */
async function update(view, f) {
  if (f.last && f.records) {
    const news = await read(view, f, `&index=${f.last}&wait=1ms`).catch(e => {
      if (e.status !== 410) throw e;
    });
    if (f.paused) return void f.rung++; // for when updates resume
    // A purge or a restore changes the records that we have.
    if (news && !news.more && !news.records.some(r => r.Kind === "history" || r.Kind === "snapshot")) {
      const all = [...news.records, ...f.records],
        oldest = all[Math.max(most, f.records.length) - 1]?.Index ?? 0,
        records = all.filter(r => r.Index >= oldest),
        more = f.more || records.length < all.length;
      Object.assign(f, news, { records, more, filtered: f.filtered || news.filtered });
      return;
    }
    if (news?.more && f.polls) f.polls = Math.max(f.polls, Date.now() + polling);
  }
  Object.assign(f, await read(view, f, ""));
}

/**
 * older adds the page before the oldest record. Updates pause, or they would push it out.
 * @param {import("./app.js").View} view
 */
export async function older(view) {
  const f = view.data.history,
    had = f.records;
  f.paused = true;
  const { records, more, filtered } = await read(view, f, "&to=" + (had.at(-1).Index - 1));
  if (f.records !== had) return; // it has begun anew, so there would be a gap
  Object.assign(f, { records: [...f.records, ...records], more, filtered: f.filtered || filtered });
}

/** newestFirst gives each record of a response an `id`, because those of a transaction have the same index. */
export function newestFirst(body) {
  let place = 0;
  body.forEach((r, i) => (r.id = r.Index + "." + (place = r.Index === body[i - 1]?.Index ? place + 1 : 0)));
  return body.toReversed();
}

/** read returns a page. */
async function read(view, f, more) {
  const path = within("/v1/history?" + f.selection + more + (view.outage ? "&stale" : ""), view.route.dc),
    { body, headers } = await respond("GET", path, undefined, f.end);
  return {
    records: newestFirst(body),
    more: headers.has("X-Concord-More"),
    complete: headers.get("X-Concord-Complete-Time"),
    filtered: headers.get("X-Consul-Results-Filtered-By-ACLs") === "true",
    last: Number(headers.get("X-Consul-Index")) || 1,
  };
}
