// Uses the forms of the web UI in two datacenters. TestFormsInBrowser runs it, with the arguments of harness.js.
"use strict";
const assert = require("node:assert/strict");
const { address, token, sees, look, run } = require("./harness.js");
const { user, raw, api, until, replicated, drawn, open, click, label, text, trySave, save } = require("./user.js");
const { agree, outcome, remove, loginAs, secretWith, pair } = require("./user.js");

let page;
const register = (Service, more) =>
  api("PUT", "/v1/catalog/register", { Node: "n", Address: "10.0.0.1", Service, ...more });
const group = name => page.getByRole("group", { name, exact: true });
const value = async key => (await raw("GET", "/v1/kv/" + key + "?raw")).text;

/** sum waits until the page says what a token or role may do, and returns the rows. */
async function sum() {
  await drawn();
  await page.locator(".beside[aria-busy=false]").waitFor();
  return (await page.locator(".beside li").allInnerTexts()).map(row => row.replace(/\s+/g, " ").trim());
}

const steps = {
  async "a new operator gives an application a token and one path, and revokes both"() {
    for (const Service of ["shop", "payments"]) await register({ Service });
    const inMain = name => page.locator("main").getByRole("link", { name, exact: true }).click();
    await click("Access", "link");
    await inMain("Policies");
    await inMain("New policy");
    await label("Name").fill("shop-config");
    await label("Description").fill("The shop's settings, without its secrets");
    assert.equal(await label("Rules").inputValue(), "");
    await label("Rules").fill(
      'key_prefix "shop/" {\n  policy = "write"\n}\nkey_prefix "shop/secrets/" {\n  policy = "deny"\n}\n',
    );
    await save();
    await sees("No token has it.");
    const policy = page.url();

    await inMain("Access");
    await inMain("Roles");
    await inMain("New role");
    await label("Name").fill("storefront");
    assert.deepEqual(await sum(), []);
    await label("Search policies").fill("shop settings");
    await label("shop-config").check();
    await label("Search policies").fill("");
    await click("Add service identity");
    await label("Service").fill("shop");
    await save();
    await look("form role");

    await inMain("Access");
    await inMain("Tokens");
    await inMain("New token");
    await label("Description").fill("The shop in production");
    await label("Expires after").fill("720h");
    await label("storefront").check();
    await click("Add templated policy");
    await label("Template").selectOption("builtin/dns");
    assert.deepEqual((await sum()).slice(0, 2), [
      "write keys shop/… shop-config by role storefront",
      "deny keys shop/secrets/… shop-config by role storefront",
    ]);
    await look("form token", true);
    await save();
    await click("Copy the secret");
    await sees("Copied.");
    await look("form token saved");
    const secret = await page.evaluate(() => navigator.clipboard.readText()),
      writes = async () => (await raw("PUT", "/v1/kv/shop/a", "1", secret)).status,
      { CreateTime, ExpirationTime } = await api("GET", "/v1/acl/token/self", undefined, secret);
    assert.equal(await writes(), 200);
    assert.equal(Date.parse(ExpirationTime) - Date.parse(CreateTime), 720 * 3600e3);
    await page.goto(policy);
    await sees("1 token and 1 role have it.");
    await look("form policy", true);

    await click("Intentions", "link");
    await inMain("New intention");
    await page.getByLabel("Source:").fill("sho");
    await page.locator("datalist option[value=shop]").first().waitFor({ state: "attached" });
    await page.getByLabel("Source:").fill("shop");
    await page.getByLabel("Destination:").fill("payments");
    await label("depend on each request (HTTP)").check();
    await label("Path").fill("/v1/charge");
    await label("POST").check();
    assert.match(await trySave(), /protocol/);
    await click("Set it to HTTP…");
    await agree(/service-defaults.payments.*all datacenters/, "Set the protocol");
    await page.getByText("is TCP").waitFor({ state: "detached" });
    await click("Add permission");
    await label("Action", group("Permission 2")).selectOption("deny");
    await label("If the path", group("Permission 2")).selectOption("");
    await group("Permission 2").getByRole("button", { name: "Add header" }).click();
    await label("Header name").fill("x-debug");
    await label("Test").selectOption("Present");
    await click("Move up");
    await drawn();
    await look("form intention", true);
    await save();
    assert.deepEqual((await api("GET", pair("shop", "payments"))).Permissions, [
      { Action: "deny", HTTP: { Header: [{ Name: "x-debug", Present: true }] } },
      { Action: "allow", HTTP: { PathPrefix: "/v1/charge", Methods: ["POST"] } },
    ]);

    await inMain("shop");
    await remove(/shop → payments.*all datacenters/);
    assert.equal((await raw("GET", pair("shop", "payments"))).status, 404);
    await click("Access", "link");
    await inMain("Tokens");
    await label("Search").fill("storefront builtin/dns");
    await inMain("The shop in production");
    await remove(/The shop in production lose their access/);
    assert.equal(await writes(), 403);
  },

  ...require("./records.js").steps,

  async "the menu and the dialog name the datacenter of the address"() {
    for (const dc of ["dc1", "dc2"]) await api("PUT", "/v1/kv/both?dc=" + dc, dc);
    await open("dc1/kv", "New key");
    for (const [key, dc] of [
      ["ArrowDown", "dc2"],
      ["ArrowUp", "dc1"],
    ]) {
      await label("Datacenter").press(key); // selectOption would set the state of all options
      await page.waitForURL(new RegExp(dc));
    }
    await page.goBack();
    await page.locator('main a[href="#/dc2/kv/both"]').click();
    assert.equal(await label("Datacenter").inputValue(), "dc2");
    await remove(/changes the datacenter dc2/);
    assert.equal(await value("both"), "dc1");
  },

  async "a proxy may drop Host, and one that also drops the UI's header gets advice about the proxy, not tokens"() {
    let dropped = "host";
    const viaProxy = async route => {
      const headers = { ...route.request().headers(), origin: "http://proxy.example" };
      delete headers[dropped];
      await route.fulfill({ response: await route.fetch({ headers }) });
    };
    await open("dc1/services");
    await page.route("**/v1/kv/proxied", viaProxy);
    assert.equal(await page.evaluate(`import("./api.js").then(m => m.ask("DELETE", "/v1/kv/proxied"))`), true);
    dropped = "x-concord-fields";
    await page.route("**/v1/stream", viaProxy);
    await page.reload();
    await sees("A reverse proxy must pass on Host");
    assert.equal(await page.getByRole("link", { name: /^Log in with/ }).count(), 0);
    await page.unrouteAll({ behavior: "wait" });
    await page.reload();
  },

  async "a new intention replaces none, and one of Kubernetes says so"() {
    const Sources = [{ Name: "web", Action: "deny", Description: "reviewed" }];
    await api("PUT", "/v1/config", {
      Kind: "service-intentions",
      Name: "pay",
      Sources,
      Meta: { "external-source": "kubernetes" },
    });
    await open("dc1/intentions?edit=new&source=Web&destination=PAY", "There is such an intention.");
    assert.match(await trySave(), /exists already/);
    assert.equal((await api("GET", pair("web", "pay"))).Description, "reviewed");
    await click("Open it", "link");
    await sees("Kubernetes manages this intention");
    await label("Description").fill("mine");
    await api("PUT", pair("job", "pay"), { Action: "allow" }); // another source of the entry is no conflict
    await save();
    assert.deepEqual(
      (await api("GET", "/v1/config/service-intentions/pay")).Sources.map(s => s.Description),
      ["mine", undefined],
    );
    await sees("managed by Kubernetes");
  },

  async "an accepted conflict keeps the other client's changes to other fields"() {
    const role = await api("PUT", "/v1/acl/role", { Name: "shared", Policies: [{ Name: "global-management" }] });
    await open("dc1/record/role/" + role.ID);
    await label("Description").fill("mine");
    await api("PUT", "/v1/acl/role/" + role.ID, { Name: "shared" });
    await sees("Another client has changed this role.");
    await look("form conflict");
    await click("Allow overwriting it");
    await save();
    const { Description, Policies } = await api("GET", "/v1/acl/role/" + role.ID);
    assert.deepEqual([Description, Policies], ["mine", undefined]);
  },

  async "a policy and a role list all who have them"() {
    const { ID } = await api("PUT", "/v1/acl/policy", { Name: "agents" }),
      role = await api("PUT", "/v1/acl/role", { Name: "agent", Policies: [{ ID }] }),
      Roles = [{ ID: role.ID }];
    await replicated("/v1/acl/role/" + role.ID);
    for (let i = 0; i < 20; i++) await api("PUT", "/v1/acl/token", { Roles, Policies: i === 0 ? [{ ID }] : [] });
    await api("PUT", "/v1/acl/token?dc=dc2", { Roles, Local: true, Description: "far" });
    for (const [place, says] of [
      ["policy/" + ID, "21 tokens and 1 role have it."],
      ["record/role/" + role.ID, "21 tokens have it."],
    ]) {
      await open("dc1/" + place, says);
      await sees("far, in dc2");
      await click("Delete…");
      await agree(new RegExp(says), "Cancel");
    }
  },

  async "a reader sees all that a token has, and what that permits in sum"() {
    const Rules =
        '{"key": {"a \\"b\\"": {"policy": "write"}}, "operator": "read", "node_prefix": {"": {"policy": "deny"}}}',
      policies = [
        { Name: "json", Rules },
        { Name: "far", Rules: 'acl = "write"', Datacenters: ["dc2"] },
        { Name: "void" },
      ],
      [, far, empty] = await Promise.all(policies.map(p => api("PUT", "/v1/acl/policy", p))),
      mixed = await api("PUT", "/v1/acl/token", {
        Policies: policies.map(({ Name }) => ({ Name })),
        TemplatedPolicies: [{ TemplateName: "builtin/api-gateway", TemplateVariables: { Name: "door" } }],
      });
    await loginAs(await secretWith("auditor", 'acl = "read"'));
    await open("dc1/token/" + mixed.AccessorID, "Not valid in dc1");
    assert.deepEqual(await sum(), [
      'write key a \\"b\\" json',
      "read mesh builtin/api-gateway door",
      "deny all nodes json",
      "read operator json",
      "read all services builtin/api-gateway door",
      "write service door builtin/api-gateway door",
    ]);
    assert.doesNotMatch(await text(), /Save|Copy the secret|Clone|Delete/);
    await look("form token read");
    await open("dc1/policy/" + far.ID);
    assert.deepEqual([await label("dc2").isChecked(), await label("all datacenters").isChecked()], [true, false]);
    await open("dc1/policy/" + empty.ID, "It has no rules, so it grants nothing.");
    await loginAs(token);
    for (const [TemplateName, { Template, Schema }] of Object.entries(await api("GET", "/v1/acl/templated-policies"))) {
      await open("dc1/token");
      await click("Add templated policy");
      await label("Template").selectOption(TemplateName);
      if (Schema) await label("For").fill("x");
      assert.equal((await sum()).length, Template.split("=").length - 1, TemplateName);
      await click("Cancel", "link");
    }
  },

  async "a token is cloned in a secondary datacenter, and its secret is copied over plain HTTP"() {
    const original = await api("PUT", "/v1/acl/token", {
      Description: "one",
      ServiceIdentities: [{ ServiceName: "a" }],
    });
    await replicated("/v1/acl/token/" + original.AccessorID);
    await open("dc2/token/" + original.AccessorID);
    assert.equal(await outcome(() => click("Clone…").then(() => agree(/all datacenters/, "Clone"))), "");
    await page.evaluate(() => {
      globalThis.board = navigator.clipboard;
      Object.defineProperty(navigator, "clipboard", { value: undefined });
    });
    await click("Copy the secret");
    await sees("Copied.");
    const clone = await api("GET", "/v1/acl/token/self", undefined, await page.evaluate(() => board.readText()));
    assert.deepEqual([clone.Description, clone.ServiceIdentities], ["Clone of one", original.ServiceIdentities]);
  },

  async "a narrow token is offered what it may create"() {
    const rules =
      'service_prefix "team-" { policy = "read" intentions = "write" } key_prefix "team/" { policy = "write" }';
    await loginAs(await secretWith("team", rules));
    await open("dc1/kv", "New key");
    await open("dc1/queries");
    assert.doesNotMatch(await text(), /New query/);
    await open("dc1/intentions");
    await click("New intention", "link");
    await page.getByLabel("Source:").fill("web");
    await page.getByLabel("Destination:").fill("other");
    assert.match(await trySave(), /Permission denied/);
    await page.getByLabel("Destination:").fill("team-db");
    await save();
    await click("web", "link");
    await remove(/web → team-db/);
    await loginAs(token);
  },

  async "a key keeps what the user has not touched"() {
    for (const [before, typed, after] of [
      ["a\r\nb\nc", "a\nb\nc!", "a\r\nb\nc!"],
      ["a\r\nb\nc\rd", "0\na\nb\nc\ne", "0\r\na\r\nb\nc\re"],
      ["a\r\nb\r\n", "a\nnew\nb\n", "a\r\nnew\r\nb\r\n"],
      ["a\rb\nc", "a\n\nc", "a\r\rc"],
    ]) {
      await api("PUT", "/v1/kv/ends", before);
      await open("dc1/kv/ends?edit=yes");
      await label("Value").fill(typed);
      await save();
      assert.equal(await value("ends"), after);
    }
    const json = '{"2":1.0,"1":[],"1":{"s":"a,\\"{"},"n":12345678901234567890}',
      indented = '{\n  "2": 1.0,\n  "1": [],\n  "1": {\n    "s": "a,\\"{"\n  },\n  "n": 12345678901234567890\n}';
    await api("PUT", "/v1/kv/exact/json?flags=18446744073709551615", json);
    await open("dc1/kv/exact/json", "18446744073709551615");
    assert.equal(await label("Value").innerText(), indented);
    await click("Edit", "link");
    await click("Indent");
    await save();
    await api("PUT", "/v1/kv/exact/large", "v".repeat(400000));
    const stored = async () => (await raw("GET", "/v1/kv/exact/?recurse")).text.match(/"Flags":\d+|"Value":"[^"]*"/g),
      before = await stored();
    assert.deepEqual(before.slice(0, 2), ['"Flags":18446744073709551615', `"Value":"${btoa(indented)}"`]);
    await open("dc1/kv/exact/");
    const download = page.waitForEvent("download");
    await click("Export");
    const exported = await (await download).path();
    await api("DELETE", "/v1/kv/exact/json");
    await label("Import keys from a file").setInputFiles(exported);
    await agree(/1 of them exist.*datacenter dc1/, "Import");
    await page.getByRole("link", { name: "json" }).waitFor();
    assert.deepEqual(await stored(), before);
  },

  async "a key keeps its TTL in a save, an export and an import"() {
    const ttls = async () => (await api("GET", "/v1/kv/lease/?recurse")).map(e => [e.Key, e.Flags, e.TTL]);
    await api("PUT", "/v1/kv/lease/a?ttl=1h", "1");
    await api("PUT", "/v1/kv/lease/b%25", "1");
    await open("dc1/kv/lease/a", "1h0m0s");
    await open("dc1/kv/lease/a?edit=yes");
    await label("Value").fill("2");
    await save();
    assert.equal(await value("lease/a"), "2");
    const before = await ttls();
    assert.equal(before[0][2], "1h0m0s");
    await open("dc1/kv/lease/");
    const download = page.waitForEvent("download");
    await click("Export");
    const exported = await (await download).path();
    await api("PUT", "/v1/kv/lease/a", "stays");
    await api("DELETE", "/v1/kv/lease/b%25");
    await page.getByRole("link", { name: "b%" }).waitFor({ state: "detached" });
    await label("Import keys from a file").setInputFiles(exported);
    await agree(/1 of them exist/, "Import");
    await page.getByRole("link", { name: "b%" }).waitFor();
    assert.deepEqual(await ttls(), before);
  },

  async "an export asks first if ACLs hide keys"() {
    await api("PUT", "/v1/kv/half/open", "1");
    await api("PUT", "/v1/kv/half/secret", "2");
    await loginAs(await secretWith("half", 'key "half/open" { policy = "read" }'));
    await open("dc1/kv/half/");
    const download = page.waitForEvent("download");
    await click("Export");
    await agree(/ACLs hide some keys/, "Export 1 key");
    await download;
    await loginAs(token);
  },

  async "a key as JSON is refused if a save would ignore a part of it"() {
    await api("PUT", "/v1/kv/typed", "kept");
    await open("dc1/kv/typed?edit=yes");
    await click("Edit as JSON");
    for (const [name, v] of Object.entries({ value: "bmV3", ttl: "5s", Session: "mine", LockIndex: 7 })) {
      await label("Record, as JSON").fill(JSON.stringify({ Key: "typed", [name]: v }));
      assert.match(await trySave(), new RegExp("cannot write " + name));
    }
    await click("Cancel", "link");
    assert.equal(await value("typed"), "kept");
  },

  async "an accepted conflict keeps the user's decision on an intention"() {
    await api("PUT", "/v1/config", { Kind: "service-defaults", Name: "bank", Protocol: "http" });
    await api("PUT", pair("web", "bank"), { Action: "allow" });
    await open("dc1/intentions?edit=yes&source=web&destination=bank");
    await label("are denied").check();
    const Permissions = [{ Action: "allow", HTTP: { PathPrefix: "/" } }];
    await api("PUT", pair("web", "bank"), { Permissions, Description: "theirs" });
    await click("Allow overwriting it");
    await save();
    const stored = await api("GET", pair("web", "bank"));
    assert.deepEqual([stored.Action, stored.Permissions, stored.Description], ["deny", undefined, "theirs"]);
  },

  async "a dialog says what else a deletion removes"() {
    const JWT = { Providers: [{ Name: "gate" }] },
      Sources = ["a", "b"].map(Name => ({ Name, Action: "allow" }));
    await api("PUT", "/v1/config", { Kind: "jwt-provider", Name: "gate", JSONWebKeySet: { Local: { Filename: "k" } } });
    await api("PUT", "/v1/config", { Kind: "service-defaults", Name: "safe", Protocol: "http" });
    await api("PUT", "/v1/config", { Kind: "service-intentions", Name: "safe", JWT, Sources });
    await open("dc1/intentions?edit=yes&source=a&destination=safe");
    await remove(/^(?!.*JWT)/);
    await open("dc1/intentions?edit=yes&source=b&destination=safe");
    await remove(/no longer need a JWT/);

    await api("PUT", "/v1/config", { Kind: "rate-limit", Name: "global", Config: { WriteRate: 100000 } });
    await open("dc1/config/rate-limit/global");
    await remove(/The servers stop/);
    await loginAs(await secretWith("historian", 'operator = "write" mesh = "read"'));
    await open("dc1/config/history/global");
    await click("Delete…");
    await agree(/deletes all its records/, "Cancel");
    await loginAs(token);
  },

  async "a folder shows its own value, and is deleted as it was listed"() {
    await api("PUT", "/v1/kv/hollow/", "inside");
    await open("dc1/kv/hollow/", "inside");
    const late = async () => {
      await click("Delete the folder…");
      await page.getByRole("dialog").waitFor();
      await api("PUT", "/v1/kv/hollow/deep/late", "1");
      await agree(/deletes 1 key/, "Delete");
    };
    assert.match(await outcome(late), /has created hollow.deep.late/);
    await page.getByLabel("Search in").selectOption("yes");
    await page.getByRole("link", { name: "deep/late" }).waitFor();
    await api("DELETE", "/v1/kv/hollow/deep/late");
    await remove(/deletes 1 key/, "Delete the folder…");
    assert.equal((await raw("GET", "/v1/kv/hollow/")).status, 404);
  },

  async "a page shows the datacenter that is meant"() {
    const Upstreams = ["store", "ledger"].map((DestinationName, i) => ({
      DestinationName,
      Datacenter: "dc2",
      LocalBindPort: 9000 + i,
    }));
    for (const Service of ["front", "store"]) await register({ Service });
    await register({
      Kind: "connect-proxy",
      Service: "front-proxy",
      Port: 1,
      Proxy: { DestinationServiceName: "front", Upstreams },
    });
    for (const s of ["store", "ledger"])
      await register({ Service: s }, { Datacenter: "dc2", Check: { Name: s, ServiceID: s, Status: "critical" } });
    await open("dc1/services/front?view=topology", "in dc2, 0 of 1 healthy");
    await until("both are down", async () => /store down in dc2.*ledger down in dc2/.test(await text(".map")));
    await click("store", "link");
    await sees("calls it in dc2");
    await open("dc1/services/store?view=topology", "No proxy in the mesh names this service");
    await api("PUT", "/v1/config", {
      Kind: "service-resolver",
      Name: "store",
      Failover: { "*": { Datacenters: ["dc2"] } },
    });
    for (const place of ["services/store?view=routing", "instance/front-proxy?node=n"]) {
      await open("dc1/" + place);
      await page.locator('main a[href="#/dc2/services/store"]').waitFor();
    }
    await open("dc2/members", "cannot see the LAN pool of dc2");
    assert.match(await text("long-table"), /^1 member.*dc2-server/);
  },

  async "a page with history holds one connection, also if the stream refuses the history"() {
    const waiting = new Set(),
      listeners = {
        request: r => waiting.add(r),
        requestfinished: r => waiting.delete(r),
        requestfailed: r => waiting.delete(r),
      };
    for (const [event, listener] of Object.entries(listeners)) page.on(event, listener);
    await api("PUT", "/v1/kv/live", "1");
    await open("dc1/kv/live", "Created key");
    await api("PUT", "/v1/kv/live", "2");
    await sees("Changed key");
    const paths = () => [...waiting].map(r => new URL(r.url()).pathname).join();
    let quiet = Date.now();
    await until("only the stream is left", () => {
      if (paths() !== "/v1/stream") quiet = Date.now();
      return Date.now() - quiet > 1500; // longer than any pause between two polls
    });
    for (const [event, listener] of Object.entries(listeners)) page.off(event, listener);

    await page.route("**/v1/stream", r =>
      r.request().postData().includes("history") ? r.fulfill({ status: 429, body: "full" }) : r.fallback(),
    );
    await open("dc1/kv/polled", "There is no such key");
    await api("PUT", "/v1/kv/polled", "1");
    await sees("Created key");
    await page.unroute("**/v1/stream");
  },

  ...require("./wander.js").steps,
};

run(steps, async tab => {
  user.page = page = tab;
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.goto(address + "/ui/#/dc1/access");
  await page.getByLabel("Secret ID of your token").fill(token);
  await click("Log in");
  await sees("global-management");
});
