// The names of tokens for people.
import { ask, within } from "./api.js";

const anonymous = "00000000-0000-0000-0000-000000000002";

/**
 * tokenName is the description of a token, or the beginning of its accessor. The page is drawn again when the
 * description comes.
 * @param {import("./app.js").View} view
 * @param {string} id
 */
export function tokenName(view, id) {
  if (id === anonymous) return "anonymous";
  const names = (view.data.tokenNames ??= { known: new Map(), queue: Promise.resolve() });
  names.view = view; // its data may outlive it
  if (!names.known.has(id) && !names.denied) {
    names.known.set(id, "");
    names.queue = names.queue.then(() => describe(names, id));
  }
  return names.known.get(id) || id.slice(0, 8);
}

/** describe reads one description, also without a leader. That of a deleted token is in the history. */
async function describe(names, id) {
  const { route, end } = names.view,
    get = path => ask("GET", within(path, route.dc), undefined, end),
    name = encodeURIComponent(id);
  if (names.denied) return;
  try {
    const token = await get(`/v1/acl/token/${name}?stale`).catch(async e => {
      if (!/not found|not exist/i.test(e.message)) throw e;
      return (await get("/v1/history?stale&kind=token&limit=1&name=" + name))[0]?.Old;
    });
    names.known.set(id, token?.Description ?? "");
    names.view.draw();
  } catch (e) {
    names.denied = e.status === 401 || e.status === 403;
    if (e.status !== 410) names.known.delete(id); // the next draw asks again
  }
}
