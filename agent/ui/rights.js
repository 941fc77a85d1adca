// What the user's token may do, so that pages offer nothing else.
import { ask, settings, token, within } from "./api.js";
import { empty, link } from "./dom.js";
import { to } from "./route.js";

/** anonymous tells whether ACLs are on, and the user has not logged in. */
export const anonymous = () => settings.acls !== false && !token();

/** nothing is `empty` where ACLs may be the reason. A user without a token hears that first. @param {...any} text */
export const nothing = (...text) =>
  empty(anonymous() && [link(to("access"), "Log in"), " first: without a token, ACLs may hide things. "], text);

/**
 * rights makes the question whether the token has a permission, for one page. An answer that is not there yet is no,
 * and the page is drawn again when it comes. If nobody can say, the page offers everything, and the servers refuse what
 * is not permitted.
 * @param {string} dc
 * @param {boolean} acls
 * @param {() => void} draw
 */
export function rights(dc, acls, draw) {
  /** @type {Map<string, boolean | undefined>} */
  const known = new Map();
  const queues = { named: [], any: [] };
  const send = async asked => {
    const now = asked.splice(0, 64); // the agent takes no more at once
    if (asked.length > 0) queueMicrotask(() => send(asked));
    const path = "/v1/internal/acl/authorize" + (asked === queues.any ? "?any" : ""),
      told = await ask("POST", within(path, dc), now).catch(() => []);
    now.forEach((a, i) => known.set(JSON.stringify(a), told[i]?.Allow ?? true));
    draw();
  };
  /** @type {import("./app.js").May} */
  const may = (Resource, Access, Segment = "") => {
    const what = { Resource, Access, Segment },
      asked = Segment === null ? queues.any : queues.named,
      key = JSON.stringify(what);
    if (acls && !known.has(key)) {
      known.set(key, undefined);
      if (asked.push(what) === 1) queueMicrotask(() => send(asked));
    }
    return !acls || known.get(key) === true;
  };
  /** open tells whether an answer is still to come. */
  const open = () => [...known.values()].includes(undefined);
  return { may, open };
}
