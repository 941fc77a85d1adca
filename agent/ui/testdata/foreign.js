// The requests that Consul's own UI makes, from a page of another server. A browser only allows them if the agent does.
"use strict";
const { createServer } = require("node:http");

/** Each has what its answer must have: a field, or a text. */
const requests = [
  ["GET /v1/catalog/datacenters", "dc1"],
  ["GET /v1/operator/autopilot/state?dc=dc1", "Servers"],
  ["GET /v1/internal/ui/catalog-overview?dc=dc1&stale", "Nodes"],
  ["POST /v1/internal/acl/authorize?dc=dc1", "Allow", [{ Resource: "operator", Access: "write" }]],
  ["GET /v1/status/leader?dc=dc1", "127.0.0.1"],
  ["GET /v1/internal/ui/services?dc=dc1&with-peers=true&index=1", "ChecksPassing"],
  ["GET /v1/health/service/shop?dc=dc1&merge-central-config&index=1", "web-1"],
  ["GET /v1/catalog/connect/shop?dc=dc1", "DestinationServiceID"],
  ["GET /v1/internal/ui/service-topology/shop?dc=dc1&kind=&index=1", "Downstreams"],
  ["GET /v1/internal/ui/gateway-services-nodes/edge?dc=dc1", "shop"],
  ["GET /v1/internal/ui/gateway-intentions/edge?dc=dc1", "public"],
  ["GET /v1/discovery-chain/shop?dc=dc1", "StartNode"],
  ["GET /v1/internal/ui/nodes?dc=dc1&with-peers=true", "Services"],
  ["GET /v1/internal/ui/node/web-1?dc=dc1", "Checks"],
  ["GET /v1/coordinate/nodes?dc=dc1", "["], // the first come some seconds after the agents
  ["GET /v1/session/node/dc1-server-1?dc=dc1", "["],
  ["GET /v1/kv/shop/?keys&dc=dc1&separator=%2F", "shop/config"],
  ["PUT /v1/kv/shop/foreign?dc=dc1&flags=0", "true", "value"],
  ["GET /v1/kv/shop/foreign?dc=dc1", "LockIndex"],
  ["DELETE /v1/kv/shop/foreign?dc=dc1", "true"],
  [`GET /v1/connect/intentions?dc=dc1&filter=${encodeURIComponent('DestinationName == "shop"')}`, "SourceNS"],
  [
    "PUT /v1/connect/intentions/exact?source=default%2Fdefault%2Fforeign&destination=default%2Fdefault%2Fshop&dc=dc1",
    "true",
    {
      ...{ SourceName: "foreign", SourceNS: "default", SourcePartition: "default", SourceType: "consul", Meta: {} },
      ...{ DestinationName: "shop", DestinationNS: "default", DestinationPartition: "default", Action: "deny" },
    },
  ],
  ["GET /v1/connect/intentions/exact?source=default%2Fdefault%2Fforeign&destination=default%2Fdefault%2Fshop", "deny"],
  ["DELETE /v1/connect/intentions/exact?source=default%2Fdefault%2Fforeign&destination=default%2Fdefault%2Fshop", ""],
  ["GET /v1/acl/tokens?dc=dc1", "AccessorID"],
  ["GET /v1/acl/token/self?dc=dc1", "SecretID"],
  ["GET /v1/acl/policies?dc=dc1", "global-management"],
  ["GET /v1/acl/roles?dc=dc1", "["],
  ["GET /v1/acl/auth-methods?dc=dc1", "["],
  ["GET /v1/acl/binding-rules?dc=dc1&authmethod=none", "["],
  ["GET /v1/peerings", "["],
  ["GET /v1/internal/ui/exported-services?peer=none", "["],
  ["GET /v1/internal/ui/metrics-proxy/api/v1/query?query=local_cluster%3D%22shop%22", "data"],
];

/**
 * visit opens a page of another server, which makes the requests. It returns what went wrong.
 * @param {import("playwright-core").Page} page
 */
async function visit(page, agent, token) {
  const server = createServer((_, response) =>
    response.setHeader("Content-Type", "text/html").end("<title>UI</title>"),
  );
  await new Promise(done => server.listen(0, "127.0.0.1", done));
  await page.goto("http://127.0.0.1:" + server.address().port);
  const wrong = await page.evaluate(
    async ([requests, agent, token]) => {
      const wrong = [];
      for (const [request, wanted, body] of requests) {
        const [method, path] = request.split(" ");
        const headers = { "X-Consul-Token": token, "Content-Type": "application/json; charset=utf-8" };
        try {
          const answer = await fetch(agent + path, { method, headers, body: body && JSON.stringify(body) });
          const text = await answer.text();
          if (!answer.ok || !text.includes(wanted) || !answer.headers.get("X-Consul-Default-Acl-Policy"))
            wrong.push(`${request}: ${answer.status} ${text.slice(0, 300)}`);
        } catch (e) {
          wrong.push(`${request}: ${e}`);
        }
      }
      return wrong;
    },
    [requests, agent, token],
  );
  server.close().closeAllConnections();
  return wrong;
}

module.exports = { visit };
