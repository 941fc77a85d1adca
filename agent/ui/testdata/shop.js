// The cluster of a shop, for the tests and the screenshots: a mesh of services, some with problems.
"use strict";

const check = (Name, Status, Output) => ({ Name, Status, Output });
const nodes = ["web-1", "web-2", "web-3", "api-1", "api-2", "db-1", "db-2", "edge-1"];
const address = node => "10.0.3." + (10 + nodes.indexOf(node));

/** instance is what registers a service on a node, with its own checks. */
const instance = (Node, Service, checks, more = {}) => ({
  Node,
  Address: address(Node),
  SkipNodeUpdate: true,
  Service: { Service, ID: Service + "-" + Node, Port: 8080, ...more },
  Checks: checks.map(c => ({ ...c, CheckID: Service + ":" + c.Name, ServiceID: Service + "-" + Node })),
});

/** sidecar is the proxy of a service, which connects it with others. */
const sidecar = (node, service, ...upstreams) =>
  instance(node, service + "-sidecar-proxy", [check("proxy listens", "passing", "TCP connect: success")], {
    Kind: "connect-proxy",
    Port: 21000,
    Proxy: {
      DestinationServiceName: service,
      DestinationServiceID: service + "-" + node,
      Upstreams: upstreams.map((DestinationName, i) => ({ DestinationName, LocalBindPort: 9000 + i })),
    },
  });

const good = check("http", "passing", "HTTP GET http://10.0.3.10:8080/health: 200 OK\nOutput: ready");
const shop = version => ({ Tags: [version, "public"], Meta: { version, team: "storefront" } });
const services = [
  instance(
    "web-1",
    "shop",
    [check("http", "critical", "Get http://10.0.3.10:8080/health: connection refused")],
    shop("v1"),
  ),
  instance("web-2", "shop", [good], shop("v1")),
  instance("web-3", "shop", [good], shop("v2")),
  ...["web-1", "web-2", "web-3"].map(n => sidecar(n, "shop", "catalog", "payments")),
  instance("api-1", "catalog", [good], { Port: 9090, Tags: ["grpc"] }),
  instance("api-2", "catalog", [check("latency", "warning", "p99 is 870 ms, the limit is 500 ms")], {
    Port: 9090,
    Tags: ["grpc"],
  }),
  ...["api-1", "api-2"].map(n => sidecar(n, "catalog", "postgres")),
  instance("api-1", "payments", [good], { Port: 7070, Tags: ["pci"], Meta: { "external-source": "nomad" } }),
  sidecar("api-1", "payments", "postgres"),
  instance("db-1", "postgres", [check("replication", "passing", "primary, 2 replicas")], {
    Port: 5432,
    Tags: ["primary"],
  }),
  instance("db-2", "postgres", [check("replication", "passing", "lag 0.2 s")], { Port: 5432, Tags: ["replica"] }),
  instance("db-1", "pgbouncer", [], { Port: 6432 }),
  instance("edge-1", "edge", [check("listens", "passing", "TCP connect 10.0.3.17:443: success")], {
    Kind: "ingress-gateway",
    Port: 443,
  }),
];

const entries = [
  { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } },
  { Kind: "service-defaults", Name: "postgres", Protocol: "tcp" },
  {
    Kind: "service-resolver",
    Name: "shop",
    DefaultSubset: "v1",
    Subsets: { v1: { Filter: "Service.Meta.version == v1" }, v2: { Filter: "Service.Meta.version == v2" } },
  },
  {
    Kind: "service-splitter",
    Name: "shop",
    Splits: [
      { Weight: 90, ServiceSubset: "v1" },
      { Weight: 10, ServiceSubset: "v2" },
    ],
  },
  {
    Kind: "service-router",
    Name: "shop",
    Routes: [{ Match: { HTTP: { PathPrefix: "/beta" } }, Destination: { Service: "shop", ServiceSubset: "v2" } }],
  },
  {
    Kind: "ingress-gateway",
    Name: "edge",
    Listeners: [{ Port: 443, Protocol: "http", Services: [{ Name: "shop", Hosts: ["shop.example"] }] }],
  },
];

const intentions = [
  ["edge", "shop", { Action: "allow", Description: "The public site" }],
  ["shop", "catalog", { Action: "allow" }],
  ["shop", "payments", { Permissions: [{ Action: "allow", HTTP: { PathPrefix: "/v1/charge", Methods: ["POST"] } }] }],
  ["catalog", "postgres", { Action: "allow" }],
  ["*", "postgres", { Action: "deny", Description: "Only what needs it" }],
];

const config = {
  currency: "EUR",
  payment: { provider: "acme", retries: 3, timeout: "2s" },
  features: ["search", "wishlist"],
};
const keys = {
  "shop/config": JSON.stringify(config),
  "shop/limits.yaml": "requests:\n  per_second: 200\n  burst: 50\nbots: deny\n",
  "shop/feature/search": "on",
  "shop/feature/wishlist": "off",
  "shop/banner": "Free delivery until Sunday",
};

/** fill writes all that. It returns the IDs of the session and the query. */
async function fill(api) {
  for (const node of nodes) {
    const health =
      node === "db-2" ? check("disk", "critical", "/var is 97 % full") : check("disk", "passing", "41 % full");
    await api("PUT", "/v1/catalog/register", {
      Node: node,
      Address: address(node),
      NodeMeta: { rack: "r" + (1 + (node.length % 2)) },
      Checks: [{ ...health, CheckID: "disk" }],
    });
  }
  for (const s of services) await api("PUT", "/v1/catalog/register", s);
  for (const e of entries) await api("PUT", "/v1/config", e);
  for (const [source, destination, what] of intentions)
    await api(
      "PUT",
      `/v1/connect/intentions/exact?source=${encodeURIComponent(source)}&destination=${destination}`,
      what,
    );
  for (const [key, value] of Object.entries(keys)) await api("PUT", "/v1/kv/" + key, value);
  const { ID: session } = await api("PUT", "/v1/session/create", { Name: "leader of shop", TTL: "1h" });
  await api("PUT", "/v1/kv/shop/leader?acquire=" + session, "web-2");
  const { ID: query } = await api("POST", "/v1/query", {
    Name: "nearest-shop",
    Service: { Service: "shop", Failover: { NearestN: 2 } },
  });
  return { session, query };
}

module.exports = { fill, instance, check, config };
