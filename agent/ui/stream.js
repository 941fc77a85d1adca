import { above, headers } from "./api.js";
import { parse } from "./json.js";

// The agent sends something every 20 seconds. If nothing comes for this long, the connection is dead.
const silence = 45000;
// Browsers allow six connections to an agent, so a hidden tab gives up its own after a while.
const unseen = 20000;

/**
 * News is an answer of a read, or why there is none.
 * @typedef {{Name: string, Body: any, Status?: number, Error?: string, refused?: boolean}} News
 * `refused`: the stream will never have this read.
 */

const settle = 250; // ms between two changes of a stream, because the user may be typing

/**
 * connect follows the reads of a page, and more reads that depend on what it shows, over one connection. It returns
 * the function that names those further reads. The first call connects.
 * @param {Record<string, string>} reads paths by name
 * @param {(event: News) => void} onEvent
 * @param {(problem: Error | null, status?: number) => void} onState
 * @param {AbortSignal} end
 * @returns {(more: Record<string, string>) => void}
 */
export function connect(reads, onEvent, onState, end) {
  let more, stop, timer, refusal;
  let changed = -Infinity;
  const open = () => {
    const added = refusal ? {} : more;
    if (refusal) for (const Name in more) onEvent({ Name, Body: null, Error: refusal, refused: true });
    const state = (problem, status = 0) => {
      // One read that the agent blocks must not take the whole page along.
      if (![400, 403, 429].includes(status) || Object.keys(added).length === 0) return onState(problem, status);
      refusal = problem.message;
      open();
    };
    if (stop) changed = performance.now();
    stop?.abort();
    stop = new AbortController();
    follow({ ...reads, ...added }, onEvent, state, AbortSignal.any([end, stop.signal]));
  };
  return next => {
    if (JSON.stringify(next) === JSON.stringify(more)) return;
    more = next;
    clearTimeout(timer);
    timer = setTimeout(open, changed + settle - performance.now());
  };
}

/**
 * follow keeps one connection that follows all reads of a page, and comes back after it is lost. EventSource would do
 * that, too, but it cannot send a token.
 * @param {Record<string, string>} reads paths by name
 * @param {(event: News) => void} onEvent
 * @param {(problem: Error | null, status?: number) => void} onState null: the connection is there
 * @param {AbortSignal} end
 */
async function follow(reads, onEvent, onState, end) {
  const body = JSON.stringify({ Reads: Object.entries(reads).map(([Name, Path]) => ({ Name, Path })) });
  let last = "",
    failures = 0;
  while (!end.aborted) {
    await seen(end);
    if (end.aborted) return;
    const connection = new AbortController();
    const stop = () => connection.abort();
    end.addEventListener("abort", stop);
    const leave = whenUnseen(stop);
    try {
      const answer = await fetch(above + "/v1/stream", {
        method: "POST",
        body,
        signal: connection.signal,
        headers: { ...headers(), ...(last && { "Last-Event-ID": last }) },
      });
      if (!answer.ok || !answer.body) {
        onState(new Error((await answer.text()).trim()), answer.status);
      } else {
        onState(null);
        failures = 0;
        await events(answer.body, end, stop, (id, data) => {
          last = id || last;
          onEvent(parse(data));
        });
      }
    } catch {
      if (!end.aborted && !document.hidden) onState(new Error("The agent does not respond."));
    }
    leave();
    end.removeEventListener("abort", stop);
    failures++;
    if (!document.hidden) await pause(Math.min(5000, 300 * 2 ** failures), end);
  }
}

/**
 * events reads server-sent events until the connection ends.
 * @param {ReadableStream<Uint8Array>} body
 * @param {AbortSignal} end
 * @param {() => void} stop ends the connection
 * @param {(id: string, data: string) => void} onEvent
 */
async function events(body, end, stop, onEvent) {
  const reader = body.pipeThrough(/** @type {any} */ (new TextDecoderStream())).getReader();
  let text = "",
    watchdog;
  try {
    for (;;) {
      watchdog = setTimeout(stop, silence);
      const { value, done } = await reader.read();
      clearTimeout(watchdog);
      if (done) return;
      const from = Math.max(0, text.length - 1);
      text += value;
      const began = performance.now();
      for (let at = text.indexOf("\n\n", from); at >= 0; at = text.indexOf("\n\n")) {
        const lines = text.slice(0, at).split("\n");
        text = text.slice(at + 2);
        const field = name => lines.find(l => l.startsWith(name + ": "))?.slice(name.length + 2) ?? "";
        if (field("data")) onEvent(field("id"), field("data"));
      }
      // Large lists that change all the time must not keep the page busy. The agent leaves out what we do not read in
      // time.
      const spent = performance.now() - began;
      if (spent > 10) await pause(Math.min(2000, 10 * spent), end);
    }
  } finally {
    clearTimeout(watchdog);
  }
}

/** seen waits until the page can be seen. @param {AbortSignal} end */
export function seen(end) {
  return new Promise(done => {
    if (!document.hidden) return done(undefined);
    const look = () => {
      if (document.hidden && !end.aborted) return;
      document.removeEventListener("visibilitychange", look);
      done(undefined);
    };
    document.addEventListener("visibilitychange", look);
    end.addEventListener("abort", look, { once: true });
  });
}

/** whenUnseen calls f when the page has been hidden for a while. @param {() => void} f */
function whenUnseen(f) {
  let timer;
  const look = () => {
    clearTimeout(timer);
    if (document.hidden) timer = setTimeout(f, unseen);
  };
  document.addEventListener("visibilitychange", look);
  look();
  return () => {
    clearTimeout(timer);
    document.removeEventListener("visibilitychange", look);
  };
}

/** pause waits, but not longer than the page exists. @param {number} ms @param {AbortSignal} end */
export const pause = (ms, end) =>
  new Promise(done => {
    const stop = () => {
      clearTimeout(timer);
      end.removeEventListener("abort", stop);
      done(undefined);
    };
    const timer = setTimeout(stop, ms);
    end.addEventListener("abort", stop);
  });
