// An OpenID provider that trusts every browser: whoever comes is of the team "storefront".
"use strict";
const { createServer } = require("node:http");
const { createSign, generateKeyPairSync } = require("node:crypto");

/** provide starts one on a free port. */
async function provide() {
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const text = value => Buffer.from(JSON.stringify(value)).toString("base64url");
  const sign = claims => {
    const body = text({ alg: "RS256", kid: "k" }) + "." + text(claims);
    return body + "." + createSign("RSA-SHA256").update(body).sign(privateKey, "base64url");
  };
  let url, nonce;
  const answers = {
    "/.well-known/openid-configuration": () => ({
      issuer: url,
      jwks_uri: url + "/keys",
      authorization_endpoint: url + "/auth",
      token_endpoint: url + "/token",
      userinfo_endpoint: url + "/user",
    }),
    "/keys": () => ({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "k", alg: "RS256", use: "sig" }] }),
    "/user": () => ({ sub: "ann", team: "storefront" }),
    "/token": () => {
      const now = Math.floor(Date.now() / 1000);
      const claims = { iss: url, aud: "concord", sub: "ann", team: "storefront", iat: now, exp: now + 600, nonce };
      return { access_token: "a", token_type: "Bearer", id_token: sign(claims) };
    },
  };
  const server = createServer((request, response) => {
    const asked = new URL(request.url, url);
    if (asked.pathname === "/auth") {
      nonce = asked.searchParams.get("nonce");
      const back = new URL(asked.searchParams.get("redirect_uri"));
      back.search = new URLSearchParams({ code: "c", state: asked.searchParams.get("state") }).toString();
      response.writeHead(302, { Location: back.href }).end();
      return;
    }
    const answer = answers[asked.pathname];
    response
      .writeHead(answer ? 200 : 404, { "Content-Type": "application/json" })
      .end(answer && JSON.stringify(answer()));
  });
  await new Promise(done => server.listen(0, "127.0.0.1", done));
  url = "http://127.0.0.1:" + server.address().port;
  return { url, close: () => server.close().closeAllConnections() };
}

module.exports = { provide };
