// Uses the web UI in a real browser as a person does. TestInBrowser runs it, with the arguments of harness.js. It asks
// the test to stop and start a server by a line of output.
"use strict";
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer, request } = require("node:http");
const { check, config, fill, instance } = require("./shop.js");
const { provide } = require("./provider.js");
const { visit } = require("./foreign.js");
const history = require("./history.js");
const upgrade = require("./upgrade.js");
const { address, token, desktop, sees, look, run } = require("./harness.js");

async function api(method, path, body, secret = token) {
  const answer = await fetch(address + path, {
    method,
    headers: { "X-Consul-Token": secret },
    body: body && (typeof body === "string" ? body : JSON.stringify(body)),
  });
  const text = await answer.text();
  assert(answer.ok, `${method} ${path}: ${text}`);
  return text && text !== "true" ? JSON.parse(text) : null;
}

let page;
const open = async (place, text) => {
  await page.goto(address + "/ui/#/dc1/" + place);
  await sees(text);
};
const click = (role, name) => page.getByRole(role, { name, exact: true }).first().click();
/** agree clicks in the dialog that says what will happen. */
const agree = async (says, name) => {
  const dialog = page.getByRole("dialog");
  await dialog.getByText(says).waitFor();
  await dialog.getByRole("button", { name }).click();
};
const loginAs = async secret => {
  await page.evaluate(t => sessionStorage.setItem("concord-token", t), secret);
  await page.reload();
};
const read = async key => Buffer.from((await api("GET", "/v1/kv/" + key))[0].Value, "base64").toString();

/** What each page shows of the shop, and the pages in the screenshots. */
const places = {
  overview: "connection refused",
  services: "pgbouncer",
  "services/shop": "shop is degraded",
  "services/shop?view=topology": "some requests",
  "services/catalog?view=topology": "Who may connect",
  "services/shop?view=routing": "90 %",
  "services/edge?view=topology": "Services behind this gateway",
  "services/shop?view=metrics": "now 3, at most 5 in 15 minutes",
  "instance/shop-sidecar-proxy-web-1?node=web-1": "payments",
  nodes: "db-2",
  "nodes/db-2": "97 % full",
  "kv/shop/": "feature/",
  "kv/shop/config": '"currency": "EUR"',
  "kv/shop/leader": "locked",
  "kv/shop/limits.yaml?edit=yes": "No errors found.",
  sessions: "shop/leader",
  queries: "nearest-shop",
  intentions: "Only what needs it",
  "intentions?edit=yes&source=shop&destination=payments": "HTTP permissions",
  config: "service-splitter",
  "config/service-router/shop": "/beta",
  peers: "Establish a peering",
  "access?view=tokens": "Initial Management Token",
  members: "leads in term",
  clients: "Requests/s",
};
const shown = [
  "overview",
  "services",
  "services/catalog?view=topology",
  "services/shop?view=routing",
  "kv/shop/config",
  "members",
];

const steps = {
  async "a client without a token sees why it sees nothing"() {
    await page.goto(address);
    await sees("Log in to see the cluster's health");
    await open("services", "Log in first");
    await open("overview", "lacks permission 'operator:read'");
    await page.getByRole("link", { name: "Log in with a token." }).click();
    await page.getByLabel("Secret ID of your token").fill("wrong");
    // The page waits for the new token's permissions. What was typed into the former page meanwhile would be lost.
    let release;
    const held = new Promise(resolve => (release = resolve));
    await page.route("**/v1/internal/acl/authorize*", route => held.then(() => route.continue()), { times: 1 });
    await page.keyboard.press("Enter");
    await page.locator("#who").getByText("Log out").waitFor();
    assert.equal(await page.getByLabel("Secret ID of your token").count(), 0, "the former user's page is still there");
    release();
    await sees("Your token could not be read");
    await sees("ACL not found");
    await click("button", "Log out");
    await page.getByLabel("Secret ID of your token").fill(token);
    await page.keyboard.press("Enter");
    await sees("global-management");
  },

  async "each page shows what it is for, also on a phone and in the dark"() {
    const { session, query } = await fill(api);
    for (const [place, text] of Object.entries(places)) {
      await open(place, text);
      await look(place, shown.includes(place));
    }
    await open("sessions/" + session, "leader of shop");
    await sees("shop/leader");
    await open("queries/" + query, "nearest-shop");
    await click("button", "Run");
    await sees("shop-web-2");
  },

  async "a row has both tags and reason, and says how a service is connected"() {
    const row = name => page.getByRole("row").filter({ has: page.getByRole("link", { name, exact: true }) });
    await open("services/shop", "shop-web-1");
    assert.match(await row("shop-web-1").innerText(), /v1[^]*connection refused/);
    await open("services", "pgbouncer");
    assert.match(await row("shop").innerText(), /in mesh[^]*v2[^]*connection refused/);
    assert.match(await row("payments").innerText(), /in mesh, from nomad/);
    assert.doesNotMatch(await row("pgbouncer").innerText(), /mesh|from/);
    const height = async name => Math.round((await row(name).boundingBox()).height);
    assert.equal(await height("payments"), await height("pgbouncer"), "a long table needs rows of one height");
    await open("services/catalog?view=topology", "Who may connect");
    const side = name => page.getByRole("region", { name }).innerText();
    assert.match(await side("Downstreams: services that call catalog"), /shop/);
    assert.match(await side("Upstreams: services that catalog calls"), /postgres/);
  },

  async "a verdict is that of DNS, and says what it could not see"() {
    const register = (Node, Status, Service, checks = []) =>
      api("PUT", "/v1/catalog/register", { Node, Address: "10.0.4.1", Check: { Name: "host", Status } }).then(() =>
        api("PUT", "/v1/catalog/register", instance(Node, Service, checks)),
      );
    const busy = check("http", "critical", `HTTP GET http://10.0.4.1/${"long/".repeat(30)}: 503 Busy Output: `);
    await register("n1", "critical", "pay");
    await register("n2", "passing", "pay", [busy]);
    await register("n1", "critical", "api");
    await register("n2", "passing", "api");
    await api("PUT", "/v1/agent/service/register", { Name: "mailer" });
    await api("PUT", "/v1/agent/service/maintenance/mailer?enable=true&reason=new+disk");
    const says = () => page.locator("main").innerText();
    await open("overview", "new disk");
    assert.match(await says(), /pay is down: 0 of 2[^]*api is degraded: 1 of 2[^]*mailer is in maintenance/);
    await page.setViewportSize({ width: 375, height: 700 });
    await open("services", "0 of 2 healthy");
    assert.match(await says(), /pay\s+0 of 2 healthy\s+down\s+api\s+1 of 2 healthy\s+degraded/);
    await open("services/pay", "n2: 503 Busy");
    await page.setViewportSize(desktop);
    const Rules = 'node "n1" { policy = "read" } service_prefix "" { policy = "read" }',
      policy = await api("PUT", "/v1/acl/policy", { Name: "one-node", Rules }),
      weak = await api("PUT", "/v1/acl/token", { Policies: [{ ID: policy.ID }] });
    await loginAs(weak.SecretID);
    await open("overview", "api may be down: 0 of 1 visible");
    await sees("may not read all nodes");
    await loginAs(token);
    for (const Node of ["n1", "n2"]) await api("PUT", "/v1/catalog/deregister", { Node });
    await api("PUT", "/v1/agent/service/deregister/mailer");
  },

  async "the keyboard alone is enough"() {
    await open("overview", "leads");
    await page.reload(); // Tab begins at the top again
    await sees("leads");
    const elements = await page.evaluate(() => created.length);
    assert(elements > 20 && elements < 1000, `the first view builds ${elements} elements`);
    const reached = [];
    for (let i = 0; i < 30; i++) {
      await page.keyboard.press("Tab");
      reached.push(await page.evaluate(() => document.activeElement?.textContent));
      if (reached.at(-1) === "shop") break;
    }
    assert(reached.includes("Services") && reached.includes("shop"), "Tab reaches only " + reached);
    await page.keyboard.press("Enter");
    await sees("shop-web-1");
  },

  async "a change shows at once, and leaves alone what the user types"() {
    await open("services", "pgbouncer");
    await page.keyboard.press("/");
    await page.keyboard.type("sho");
    await page.getByRole("link", { name: "postgres" }).waitFor({ state: "detached" });
    await api("PUT", "/v1/catalog/register", instance("web-1", "shoes", []));
    await page.getByRole("link", { name: "shoes" }).waitFor();
    await page.keyboard.type("e");
    await page.getByRole("link", { name: "shop" }).waitFor({ state: "detached" });
    assert(page.url().endsWith("?search=shoe"), page.url());
  },

  async "no change is overwritten silently, and mistakes are marked"() {
    await open("kv/shop/limits.yaml", "per_second");
    await click("link", "Edit");
    await page.getByRole("textbox", { name: "Value" }).fill("a: 1\nb: c: d");
    await sees("Line 2: mapping values are not allowed in this context");
    assert.equal(await page.locator("li.wrong").innerText(), "2");
    await page.getByRole("textbox", { name: "Value" }).fill("mine: 1");
    await click("link", "Nodes"); // and back: the text is still there
    await sees("db-2");
    await page.goBack();
    await page.getByRole("textbox", { name: "Value" }).waitFor();
    assert.equal(await page.getByRole("textbox", { name: "Value" }).inputValue(), "mine: 1");
    await api("PUT", "/v1/kv/shop/limits.yaml", "theirs: 1");
    await sees("Another client has changed this key.");
    await click("button", "Save");
    await sees("Another client has changed this key since you began.");
    assert.equal(await read("shop/limits.yaml"), "theirs: 1");
    await click("button", "Allow overwriting it");
    await click("button", "Save");
    await page.locator("pre[aria-label=Value]").getByText("mine").waitFor();
    assert.equal(await read("shop/limits.yaml"), "mine: 1");
  },

  async "deleting says what it takes along, and an exported folder comes back"() {
    await open("kv/shop/", "feature/");
    const download = page.waitForEvent("download");
    await click("button", "Export");
    const file = await (await download).path();
    await click("button", "Delete the folder…");
    await sees("This deletes 6 keys");
    await page.keyboard.press("Escape");
    assert.equal((await api("GET", "/v1/kv/shop/?keys")).length, 6);
    await click("button", "Delete the folder…");
    await sees("This deletes 6 keys");
    await page.goBack(); // the dialog is about the page that was left
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await open("kv/shop/", "feature/");
    await click("button", "Delete the folder…");
    await agree("This deletes 6 keys", "Delete 6 keys");
    await sees("There are no keys here");
    await open("kv/shop/", "There are no keys here");
    await page.getByLabel("Import keys from a file").setInputFiles(file);
    await agree("This writes 6 keys. 0 of them exist", "Import");
    await sees("feature/");
    assert.deepEqual(JSON.parse(await read("shop/config")), config);
  },

  async "an intention and a configuration entry change what the mesh does"() {
    await open("services/postgres?view=topology", "Only what needs it");
    assert.equal(await page.getByText("by default").count(), 0, "the wildcard leaves nothing to the default policy");
    await open("services/pgbouncer?view=topology", "denied by default"); // it has no intentions
    await open("services/catalog?view=topology", "denied by default");
    await page.getByRole("link", { name: "allowed →" }).first().click();
    await page.getByLabel("are denied").check();
    await click("button", "Save");
    await sees("Only what needs it");
    await open("services/catalog?view=topology", "denied");
    await open("config/service-splitter/shop", "Splits");
    const text = page.getByLabel("Record, as JSON");
    await text.fill('{"Kind": "service-splitter", "Name": "shop", "Splits": [{"Weight": 70}]}');
    await sees("the sum of all split weights must be 100");
    await text.fill('{"Kind": "service-splitter", "Name": "shop", "Splits": [{"Weight": 100, "ServiceSubset": "v2"}]}');
    await click("button", "Save");
    await open("services/shop?view=routing", "100 %");
    await open("peers", "There are no peers.");
    await page.getByLabel("Your name for it").fill("east");
    await click("button", "Generate token");
    await sees("set ports.grpc_tls"); // it has none, and the page says what to do
  },

  async "the intention of a peer is not edited as a local one"() {
    const Sources = [{ Name: "job", Peer: "east", Action: "allow" }];
    await api("PUT", "/v1/config", { Kind: "service-intentions", Name: "depot", Sources });
    await open("intentions?edit=yes&source=job&destination=depot", "There is no such intention");
    await open("intentions", "depot");
    await click("link", "job of east");
    await page.getByLabel("Record, as JSON").waitFor();
    await api("DELETE", "/v1/config/service-intentions/depot");
  },

  async "a new token may do what its policy says, and is offered no more"() {
    await open("policy", "New policy");
    await page.getByLabel("Name").fill("shop");
    await page.getByLabel("Rules").fill('key_prefix "shop/" {\n  policy = "reed"\n}');
    await sees("Line 2: Invalid key_prefix policy");
    await page.getByLabel("Rules").fill('key_prefix "shop/" { policy = "read" }');
    await click("button", "Save");
    await sees("No token has it.");
    await open("token", "New token");
    await page.getByLabel("Description").fill("for the shop");
    await page.getByLabel("shop", { exact: true }).check();
    await page.getByRole("button", { name: "Save" }).dblclick(); // an impatient user still gets one token
    await page.getByText("Show the secret").waitFor();
    assert.equal((await api("GET", "/v1/acl/tokens")).filter(t => t.Description === "for the shop").length, 1);
    await page.getByText("Show the secret").click();
    await click("button", "Use this token here");
    await open("access", "for the shop");
    await page.getByLabel("Name").fill("shop/config");
    await click("button", "Check");
    await sees("allowed");
    await sees("denied");
    await open("kv/shop/config", "currency");
    await page.getByRole("button", { name: "Download" }).waitFor();
    assert.equal(
      await page
        .getByRole("link", { name: "Edit" })
        .or(page.getByRole("button", { name: "Delete…" }))
        .count(),
      0,
    );
    await open("kv/shop/config?edit=yes", "No errors found.");
    await page.getByLabel("Value", { exact: true }).fill("{}");
    await click("button", "Save");
    await sees("lacks permission 'key:write'");
    await loginAs(token);
  },

  async "a person logs in at a provider, and comes back"() {
    const provider = await provide();
    await api("PUT", "/v1/acl/auth-method", {
      ...{ Name: "sso", Type: "oidc", MaxTokenTTL: "1h" },
      Config: {
        OIDCDiscoveryURL: provider.url,
        OIDCClientID: "concord",
        OIDCClientSecret: "secret",
        AllowedRedirectURIs: [address + "/ui/"],
        ClaimMappings: { team: "team" },
      },
    });
    await api("PUT", "/v1/acl/binding-rule", { AuthMethod: "sso", BindType: "service", BindName: "${value.team}" });
    await open("access", "What may this token do?");
    await page.evaluate(() => delete Crypto.prototype.randomUUID); // as at http://10.0.0.1:8500
    await click("button", "Log out");
    await page.getByLabel("Or an OIDC auth method").fill("sso");
    await click("button", "Log in with OIDC");
    await sees("service storefront");
    assert(page.url().endsWith("/ui/#/dc1/access"), page.url());
    provider.close();
    await loginAs(token);
  },

  async "hostile texts stay texts"() {
    const hostile = "<img src=x onerror=pwned=1><script>pwned=1</script>";
    const evil = instance("evil", "bad", [check(hostile, "critical", hostile)], {
      Tags: [hostile],
      Meta: { evil: hostile },
    });
    await api("PUT", "/v1/catalog/register", { ...evil, Address: "10.0.0.1" });
    await api("PUT", "/v1/kv/" + encodeURIComponent(hostile), hostile);
    await api("PUT", "/v1/session/create", { Name: hostile });
    await api("PUT", "/v1/connect/intentions/exact?source=a&destination=b", { Action: "allow", Description: hostile });
    for (const place of [
      ...[
        "overview",
        "history",
        "services",
        "services/bad",
        "instance/bad-evil?node=evil",
        "nodes/evil",
        "kv",
        "sessions",
        "intentions",
      ],
      "kv/" + encodeURIComponent(hostile).replaceAll("%2F", "/"),
    ]) {
      await open(place, "pwned=1");
      const found = () => [globalThis.pwned, document.querySelectorAll("main img, main script").length].join();
      assert.equal(await page.evaluate(found), ",0", place);
    }
  },

  async "odd names are names like others"() {
    const names = ["constructor", "__proto__", "a//b", "../up/.", "100%", "?q=1#x", "é 🙂"];
    for (const name of names) {
      await api("PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "odd/" + name, Value: btoa("found") } }]);
      await api("PUT", "/v1/catalog/register", instance("web-1", name, [], { Tags: [name] }));
    }
    await open("services?search=__proto__", "__proto__");
    const tags = await page.getByRole("search").innerText();
    assert(tags.includes("constructor") && !/native code|object Object/.test(tags), tags);
    for (const name of names) {
      const place = encodeURIComponent(name).replaceAll("%2F", "/");
      await open("kv/odd/" + place, "found");
      await open("services/" + place, name + "-web-1");
      await open("services/" + place + "?view=topology", "No proxy in the mesh names this service");
    }
  },

  ...history.steps({ api, tab: () => page, sees, open, click, agree, read, look, loginAs, token }),
  ...upgrade.steps({ api, tab: () => page, sees, open, look, loginAs, token }),

  async "Consul's own UI may be served from elsewhere"() {
    assert.deepEqual(await visit(page, address, token), []);
  },

  async "a proxy may serve the agent below a path"() {
    const proxy = createServer((asked, answer) => {
      const { method, headers, url = "" } = asked;
      const passed = request(address + url.replace("/consul/", "/"), { method, headers }, found => {
        answer.writeHead(found.statusCode ?? 502, found.headers);
        found.pipe(answer);
      });
      passed.on("error", () => answer.destroy());
      asked.pipe(passed);
    }).listen(0, "127.0.0.1");
    await once(proxy, "listening");
    const context = await page.context().browser().newContext();
    const other = await context.newPage();
    await other.addInitScript(secret => sessionStorage.setItem("concord-token", secret), token);
    await other.goto(`http://127.0.0.1:${proxy.address().port}/consul/ui/#/dc1/nodes`);
    await other.getByText("dc1-client").first().waitFor();
    await context.close();
    proxy.closeAllConnections();
    proxy.close();
  },

  async "10,000 services stay fluid"() {
    const service = n => ({ ID: "many-" + n, Service: "many-" + String(n).padStart(5, "0") });
    const set = n => ({ Service: { Verb: "set", Node: "web-1", Service: service(n) } });
    for (let i = 0; i < 10000; i += 100)
      await api(
        "PUT",
        "/v1/txn",
        Array.from({ length: 100 }, (_, j) => set(i + j)),
      );
    await open("services", "many-00000");
    assert((await page.locator("tr").count()) < 100, "rows beyond the screen have elements");
    const frames = 50,
      scroll = async frames => {
        for (let i = 0; i < frames; i++) {
          scrollBy(0, 200);
          await new Promise(done => requestAnimationFrame(done));
        }
      };
    // Each frame brings about five rows into view, and the screen with its margins has some forty.
    const built = (await rowsBuilt(() => page.evaluate(scroll, frames))) / frames;
    assert(built > 2 && built < 10, `a frame builds ${built} rows while the user scrolls`);
    await page.keyboard.press("End");
    await page.locator("long-table a").last().click(); // and back: the list is where it was
    await page.getByLabel("Breadcrumb").waitFor();
    await page.goBack();
    await page.waitForFunction(() => scrollY > 100000);
    const found = await rowsBuilt(async () => {
      await page.getByLabel("Search").fill("many-09999");
      await page.getByRole("link", { name: "many-09999" }).waitFor();
    });
    assert(found > 0 && found < 100, `a search builds ${found} rows`);
  },

  async "suspicion and a change of leader reach the page by themselves"() {
    await open("members", "leads in term");
    const says = page.getByText("leads in term"),
      leader = (await says.innerText()).match(/(\S+) leads/)[1];
    const asked = [],
      note = request => asked.push(new URL(request.url()).pathname);
    page.on("request", note);
    console.log("stop " + leader);
    await sees("alive → suspect");
    await sees("suspect → failed");
    await says.filter({ hasNotText: leader }).waitFor();
    page.off("request", note);
    assert(asked.length < 10 && !asked.some(path => /members|autopilot|status/.test(path)), "it asks: " + asked);
    console.log("start " + leader);
  },

  async "a datacenter whose servers do not respond gets a red verdict"() {
    await page.goto(address + "/ui/#/dc9/overview");
    await page.locator(".verdict.critical").getByText("No server responds").waitFor();
    await page.locator("#live.lost").getByText("no servers").waitFor();
    await open("overview", "leads"); // this one's do
    assert.equal(await page.innerText("#live"), "live");
  },

  async "a lost agent shows, and its return"() {
    await open("services?search=postgres", "97 % full");
    const { Config } = await api("GET", "/v1/agent/self");
    console.log("stop " + Config.NodeName);
    await sees("disconnected");
    await sees("97 % full");
    await click("link", "Peers"); // nobody has seen that page lately
    await page.getByRole("heading", { name: "Peers" }).waitFor();
    await page.goBack();
    await sees("97 % full");
    console.log("start " + Config.NodeName);
    await page.locator("#live").getByText("live", { exact: true }).waitFor();
  },

  async "without a leader the pages show what the servers knew last"() {
    const own = (await api("GET", "/v1/agent/self")).Config.NodeName,
      others = ["dc1-server-1", "dc1-server-2", "dc1-server-3"].filter(name => name !== own);
    await open("nodes", "web-2");
    await page.keyboard.press("/");
    await page.keyboard.type("web");
    for (const name of others) console.log("stop " + name);
    await sees("There is no leader");
    await page.keyboard.type("-2"); // the page has begun anew, and the user need not
    await page.waitForURL(url => url.hash.endsWith("?search=web-2"));
    await open("nodes/web-2", "shop-web-2");
    await open("members", "A quorum of these servers must reach each other");
    await sees(others[0]);
    await open("overview", "does not respond");
    for (const name of others) await page.locator(".problems b").getByText(name).waitFor();
    await sees("This is the last known health.");
    assert.equal(await page.innerText("#live.lost"), "no leader");
    await open("members", "A quorum of these servers must reach each other");
    for (const name of others) console.log("start " + name);
    await sees("leads in term");
    await page.getByText("There is no leader").waitFor({ state: "detached" });
  },
};

/** recordElements runs in each page, and lists the tags of the elements that it builds. Unlike time, that does not vary. */
function recordElements() {
  const create = document.createElement;
  globalThis.created = [];
  document.createElement = tag => (created.push(tag), create.call(document, tag));
}

/** rowsBuilt counts the rows of tables that the page builds while f runs. */
async function rowsBuilt(f) {
  const rows = () => page.evaluate(() => created.filter(tag => tag === "tr").length);
  const before = await rows();
  await f();
  return (await rows()) - before;
}

run(steps, tab => {
  page = tab;
  return page.addInitScript(recordElements);
});
