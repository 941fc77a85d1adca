// A place in the UI is in the fragment of the address: #/DATACENTER/PAGE/NAME?search=web. So a page can be shared, and
// no server or proxy has to know the names in it.

/** @typedef {{dc: string, page: string, name: string, query: URLSearchParams, hash: string}} Route */

/**
 * datacenter is that of the agent. Pages of another one have its name in their address. `datacenters` are all that the
 * servers know.
 */
export const home = { datacenter: "", datacenters: [""] };

/** others are the nearest other datacenters. A service may be in each. @param {Route} r */
export const others = r => home.datacenters.filter(dc => dc && dc !== r.dc).slice(0, 8);

/** @returns {Route} */
export function current() {
  const [path, query] = split(location.hash.slice(1), "?");
  const [dc, page, ...name] = path.split("/").slice(1);
  return {
    dc: decode(dc ?? "") || home.datacenter,
    page: page || "overview",
    name: decode(name.join("/")),
    query: new URLSearchParams(query),
    hash: location.hash,
  };
}

function split(text, mark) {
  const at = text.indexOf(mark);
  return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}

function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // the user has typed a % into the address
  }
}

/**
 * to is the address of a page, in the present datacenter unless another one is named.
 * @param {string} page
 * @param {string} [name]
 * @param {Record<string, string>} [query]
 * @param {string} [dc]
 */
export function to(page, name, query, dc = current().dc) {
  const more = new URLSearchParams(query).toString();
  return (
    "#/" +
    encodeURIComponent(dc) +
    "/" +
    page +
    (name ? "/" + encodeURIComponent(name).replaceAll("%2F", "/") : "") +
    (more && "?" + more)
  );
}
