// Logging in through an OpenID provider: the browser goes there, and comes back with a code for a token.
import { ask, login } from "./api.js";

const place = "concord-oidc";
const here = () => location.origin + location.pathname;

/** leaveFor goes to the login page of an auth method's provider. @param {string} AuthMethod */
export async function leaveFor(AuthMethod) {
  // not randomUUID: browsers have that only for https and this machine
  const ClientNonce = Array.from(crypto.getRandomValues(new Uint32Array(4)), n => n.toString(16)).join("-");
  const { AuthURL } = await ask("POST", "/v1/acl/oidc/auth-url", { AuthMethod, RedirectURI: here(), ClientNonce });
  if (!/^https?:/.test(AuthURL)) throw new Error("The auth method returned no login URL.");
  sessionStorage.setItem(place, JSON.stringify({ AuthMethod, ClientNonce, hash: location.hash }));
  location.assign(AuthURL);
}

/** returned exchanges the code for a token, if the browser comes from a provider. */
export async function returned() {
  const found = new URLSearchParams(location.search);
  const began = JSON.parse(sessionStorage.getItem(place) ?? "null");
  if (!began || !found.has("state")) return;
  sessionStorage.removeItem(place);
  history.replaceState(null, "", here() + began.hash);
  const { AuthMethod, ClientNonce } = began;
  try {
    if (found.has("error")) throw new Error(found.get("error_description") || found.get("error") || "");
    const body = { AuthMethod, ClientNonce, State: found.get("state"), Code: found.get("code") };
    login((await ask("POST", "/v1/acl/oidc/callback", body)).SecretID);
  } catch (e) {
    sessionStorage.setItem("concord-login-problem", e.message);
  }
}

/** refusal is why the last login failed, told once. */
export function refusal() {
  const text = sessionStorage.getItem("concord-login-problem") ?? "";
  sessionStorage.removeItem("concord-login-problem");
  return text;
}
