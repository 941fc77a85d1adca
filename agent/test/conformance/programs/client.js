// Uses the agent at HOST:PORT through the npm client for Consul.
const assert = require("assert");
const Consul = require("consul");

const [host, port] = process.argv[2].split(":");
const consul = new Consul({ host, port });

// until waits for the first change of a watch that is good.
function until(options, good) {
  return new Promise((resolve, reject) => {
    const watch = consul.watch(options);
    watch.on("change", (data) => {
      if (!good(data)) return;
      watch.end();
      resolve(data);
    });
    watch.on("error", reject);
  });
}

async function keys() {
  assert(await consul.kv.set("js/a", "hello"));
  const found = await consul.kv.get("js/a");
  assert.strictEqual(found.Value, "hello");
  assert(!(await consul.kv.set({ key: "js/a", value: "late", cas: "1" })));
  const changed = until({ method: consul.kv.get, options: { key: "js/a" }, backoffMax: 1000 }, (d) => d.Value === "new");
  assert(await consul.kv.set("js/a", "new"));
  await changed;
  assert.deepStrictEqual(await consul.kv.keys("js/"), ["js/a"]);
  const done = await consul.transaction.create([
    { KV: { Verb: "set", Key: "js/b", Value: Buffer.from("b").toString("base64") } },
    { KV: { Verb: "get", Key: "js/a" } },
  ]);
  assert.strictEqual(done.Results.length, 2);
  await consul.kv.del({ key: "js/", recurse: true });
  assert.strictEqual(await consul.kv.get("js/a"), undefined);
}

async function locks() {
  const session = await consul.session.create({ name: "js", ttl: "10s", lockdelay: "1ms" });
  assert(await consul.kv.set({ key: "js/lock", value: "mine", acquire: session.ID }));
  assert.strictEqual((await consul.session.renew(session.ID))[0].Name, "js");
  assert.strictEqual((await consul.session.get(session.ID)).ID, session.ID);
  assert(await consul.kv.set({ key: "js/lock", value: "", release: session.ID }));
  await consul.session.destroy(session.ID);
}

async function services() {
  const up = until({ method: consul.health.service, options: { service: "js", passing: true } }, (d) => d.length === 1);
  await consul.agent.service.register({ name: "js", id: "js-1", port: 3000, tags: ["node"], check: { ttl: "60s", notes: "x" } });
  await consul.agent.check.pass("service:js-1");
  assert.deepStrictEqual((await up)[0].Service.Tags, ["node"]);
  assert((await consul.agent.service.list())["js-1"]);
  assert((await consul.catalog.service.list()).js);
  assert((await consul.catalog.node.list()).length >= 1);
  await consul.agent.service.maintenance({ id: "js-1", enable: true, reason: "a test" });
  await until({ method: consul.health.service, options: { service: "js", passing: true } }, (d) => d.length === 0);
  await consul.agent.service.deregister("js-1");
  await consul.event.fire("js", "payload");
  assert((await consul.event.list("js")).some((e) => e.Payload === "payload"));
  assert(await consul.status.leader());
}

keys().then(locks).then(services).then(
  () => console.log("fine"),
  (err) => {
    console.error(err);
    process.exit(1);
  },
);
