// The HTTP API of the agent that serves this page.
import { parse, stringify } from "./json.js";

/** A Refusal is an answer that is an error. */
export class Refusal extends Error {
  /** @param {number} status @param {string} text */
  constructor(status, text) {
    super(reasons(text) || (status === 404 ? "Not found." : "The agent responded with status " + status + "."));
    this.status = status;
  }
}

/** reasons is the text of an error. That of a transaction has one for each operation. @param {string} text */
function reasons(text) {
  try {
    return JSON.parse(text)
      .Errors.map(e => e.What)
      .join("; ");
  } catch {
    return text.trim();
  }
}

/** absent tells whether an error says that a record does not exist. For a token, its status is 403. */
export const absent = e => e.status === 404 || (e.status === 403 && /does not exist/.test(e.message));

/** tokenHelps tells whether another token may end a refusal. The agent also answers 403 to a page of another origin. */
export const tokenHelps = e => e.status === 403 && !e.message.includes("Access-Control-Allow-Origin");

const place = "concord-token";

/** token is the secret of the user's ACL token. It lives as long as this tab. */
export const token = () => sessionStorage.getItem(place) ?? "";

/** login makes the pages use a token, or none with an empty text. @param {string} secret */
export function login(secret) {
  if (secret) sessionStorage.setItem(place, secret);
  else sessionStorage.removeItem(place);
  dispatchEvent(new Event("concord-login"));
}

/**
 * headers asks for all fields, and has the token if there is one. Behind a proxy that changes Host, the agent also
 * tells by X-Concord-Fields that a write comes from this page: a page of another site cannot send that header.
 * @returns {Record<string, string>}
 */
export const headers = () => ({ "X-Concord-Fields": "all", ...(token() && { "X-Consul-Token": token() }) });

/** within adds the datacenter to a path. @param {string} path @param {string} dc */
export const within = (path, dc) =>
  !dc ? path : path + (path.includes("?") ? "&" : "?") + "dc=" + encodeURIComponent(dc);

/**
 * keyPath encodes the name of a key or folder for a path. Browsers and servers shorten paths such as a/../b, unless the
 * slashes are encoded, too.
 * @param {string} key
 */
export const keyPath = key => {
  const encoded = encodeURIComponent(key);
  return /(^|\/)[./]/.test(key) ? encoded : encoded.replaceAll("%2F", "/");
};

/** settings are what the agent says of itself in the page. */
export const settings = JSON.parse(document.querySelector("meta[name=settings]")?.getAttribute("content") || "{}");

/** above is the path below which a proxy serves the agent: /consul if this page is at /consul/ui/. */
const folder = new URL(".", document.baseURI).pathname;
export const above = folder.endsWith(settings.path) ? folder.slice(0, -settings.path.length) : "";

/**
 * ask sends a request and returns the decoded answer. It throws a Refusal, or an Error if no agent answers.
 * @param {string} method
 * @param {string} path
 * @param {any} [body] is sent as JSON, a text or bytes as they are
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
export const ask = async (method, path, body, signal) => (await respond(method, path, body, signal)).body;

/** respond is `ask` for those who need the headers, too. @returns {Promise<{body: any, headers: Headers}>} */
export async function respond(method, path, body, signal) {
  const limit = AbortSignal.timeout(30000);
  let answer;
  try {
    answer = await fetch(above + path, {
      method,
      headers: headers(),
      cache: "no-store", // or a browser keeps old values on its disk, and the status 410 for ever
      body: typeof body === "string" || body instanceof Uint8Array ? /** @type {any} */ (body) : stringify(body),
      signal: signal ? AbortSignal.any([signal, limit]) : limit,
    });
  } catch (e) {
    if (signal?.aborted) throw e;
    throw new Error("The agent does not respond.");
  }
  const text = await answer.text();
  if (!answer.ok) throw new Refusal(answer.status, text);
  try {
    return { body: text ? parse(text) : null, headers: answer.headers };
  } catch {
    return { body: text, headers: answer.headers };
  }
}

/**
 * attempt carries out what the user wants, and shows why if that fails. Until then, other clicks do nothing: a second
 * one on "Save" must not create a second thing.
 * @param {import("./app.js").View} view
 * @param {() => Promise<any>} work
 * @param {string | ((result: any) => string)} [next] the address of the page that follows, unless the user has gone on
 */
export async function attempt(view, work, next) {
  if (view.busy) return;
  const here = location.hash,
    title = document.querySelector("h1")?.textContent;
  view.busy = true;
  try {
    const result = await work();
    const address = typeof next === "function" ? next(result) : next;
    view.problem = "";
    if (address && here === location.hash) location.hash = address;
  } catch (e) {
    // The page that is shown by now reports it, so that no refusal goes unseen.
    dispatchEvent(
      new CustomEvent("concord-problem", { detail: here === location.hash ? e.message : `${title}: ${e.message}` }),
    );
  }
  view.busy = false;
  view.draw();
}
