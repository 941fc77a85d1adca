// A record of each kind with all its fields, which the UI must save as it is, protect from other clients, and delete.
"use strict";
const assert = require("node:assert/strict");
const { generateKeyPairSync } = require("node:crypto");
const { sees } = require("./harness.js");
const {
  user,
  raw,
  api,
  until,
  replicated,
  open,
  click,
  label,
  trySave,
  save,
  tryDelete,
  remove,
} = require("./user.js");

// Names that the servers also use for fields of their own, and that JavaScript treats specially.
const Meta = JSON.parse('{"Namespace": "prod", "Partition": "a", "Hash": "b", "ModifyIndex": "c", "__proto__": "d"}');
const Description = " two\r\nlines, <b>é</b> 🙂 ";
const JWT = { Providers: [{ Name: "issuer", VerifyClaims: [{ Path: ["a", "b"], Value: "c" }] }] };
const Permissions = [
  { Action: "deny", HTTP: { PathRegex: "/a.*", Methods: ["PUT", "GET"] }, JWT },
  {
    Action: "allow",
    HTTP: {
      PathExact: "/b",
      Header: [
        { Name: "a", Present: true, Invert: true },
        ...["Exact", "Prefix", "Suffix", "Contains"].map(test => ({ Name: test, [test]: " v", IgnoreCase: true })),
        { Name: "r", Regex: "x+" },
      ],
    },
  },
];
const grants = dc => ({
  Policies: [{ Name: "builtin/global-read-only" }],
  ServiceIdentities: [{ ServiceName: "web", ...(dc && { Datacenters: [dc, "dc9"] }) }],
  NodeIdentities: [{ NodeName: "n", Datacenter: "dc9" }],
  TemplatedPolicies: [
    { TemplateName: "builtin/dns", ...(dc && { Datacenters: [dc] }) },
    { TemplateName: "builtin/api-gateway", TemplateVariables: { Name: "door" } },
  ],
});
const pem = generateKeyPairSync("ec", { namedCurve: "P-256" }).publicKey.export({ type: "spki", format: "pem" });
const method = Name => ({
  ...{ Name, Type: "jwt", DisplayName: "All", Description, MaxTokenTTL: "1h30m", TokenLocality: "local" },
  Config: { JWTValidationPubKeys: [pem], JWTSupportedAlgs: ["ES256"], ClaimMappings: { Namespace: "ns", Hash: "h" } },
});

/** acl creates a record of the ACL API. */
const acl = (kind, page, shared, record) => async dc => {
  const made = await api("PUT", `/v1/acl/${kind}?dc=${dc}`, await record(dc)),
    id = made.AccessorID ?? made.ID ?? made.Name,
    path = `/v1/acl/${kind}/${id}`;
  return {
    path,
    shared,
    place: `${page}/${id}`,
    change: () => api("PUT", `${path}?dc=${dc}`, { ...made, Description: "theirs" }),
  };
};

/** entry creates a config entry from a text, so that its numbers are not rounded. */
const entry = (shared, record) => async dc => {
  const text = JSON.stringify({ ...record(dc), Meta }).replace(/"#([^"]+)"/g, "$1"),
    { Kind, Name = Kind } = JSON.parse(text),
    write = text => api("PUT", "/v1/config?dc=" + dc, text);
  await write(text);
  return {
    path: `/v1/config/${Kind}/${Name}`,
    shared,
    place: `config/${Kind}/${Name}`,
    change: () => write(text.replace('"prod"', '"theirs"')),
  };
};

const key = (name, value) => async dc => {
  const path = "/v1/kv/" + encodeURIComponent(name),
    write = value => api("PUT", `${path}?dc=${dc}&flags=3304740253564472344`, value);
  await write(value);
  const place = "kv/" + encodeURIComponent(name);
  return { path, place: place + "?edit=yes", deleteAt: place + "?view=value", change: () => write("theirs") };
};

/** Each kind creates a record for a datacenter's page. `change` is what another client does to it. */
const kinds = {
  key: key("all/key", '\ufeff{"a": 1.0,\r\n"a": 2,\n"2": 12345678901234567890,\r"1": 0}\r\n'),
  "key with an odd name": key("all//100% ?#/", "v"),
  "large key": key("all/large", "é".repeat(200000)),
  async query(dc) {
    const record = {
        ...{ Name: "all", Token: "5d7ad5b6-0000-4b5c-9b29-5c1c4a1f6f52", DNS: { TTL: "10s" } },
        Template: { Type: "name_prefix_match", Regexp: "^all(.*)$", RemoveEmptyTags: true },
        Service: {
          ...{ Service: "web", OnlyPassing: true, IgnoreCheckIDs: ["a"], Near: "_agent", Tags: ["t"], Connect: true },
          ...{ NodeMeta: Meta, ServiceMeta: Meta, Failover: { NearestN: 2, Datacenters: ["dc9"] } },
        },
      },
      { ID } = await api("POST", "/v1/query?dc=" + dc, record),
      path = "/v1/query/" + ID;
    const change = () => raw("PUT", `${path}?dc=${dc}`, { ...record, Name: "theirs" });
    return { path, place: `queries/${ID}?edit=yes`, deleteAt: "queries/" + ID, change };
  },
  policy: acl("policy", "policy", true, () => ({
    ...{ Name: "all", Description, Datacenters: ["dc9", "dc2"] },
    Rules: '# a\r\nkey "a" {\n\tpolicy = "read"\r\n}',
  })),
  role: acl("role", "record/role", true, dc => ({ Name: "all", Description, ...grants(dc) })),
  token: acl("token", "token", true, async dc => ({
    ...{ Name: "all", Description, ExpirationTTL: "2h", ...grants(dc) },
    Roles: [{ ID: (await api("PUT", "/v1/acl/role", { Name: "of-token-" + dc })).ID }],
  })),
  "local token": acl("token", "token", false, () => ({ Description, Local: true, ...grants() })),
  "auth method": acl("auth-method", "record/auth-method", false, () => method("all")),
  "binding rule": acl("binding-rule", "record/binding-rule", false, async dc => ({
    AuthMethod: (await api("PUT", "/v1/acl/auth-method?dc=" + dc, method("of-rule"))).Name,
    ...{ Description, Selector: "value.ns == prod", BindType: "templated-policy", BindName: "builtin/service" },
    BindVars: { Name: "${value.h}" },
  })),
  "service defaults": entry(true, () => ({
    Kind: "service-defaults",
    Name: "all",
    Protocol: "http",
    MaxInboundConnections: "#9007199254740993",
  })),
  "proxy defaults": entry(true, () => ({
    ...{ Kind: "proxy-defaults", Name: "global" },
    Config: { a: "#1.0", b: "#12345678901234567890", c: null, Hash: { Namespace: [null, "#1e3"] } },
  })),
  mesh: entry(true, () => ({ Kind: "mesh", TransparentProxy: { MeshDestinationsOnly: true } })),
  router: entry(true, () => ({
    ...{ Kind: "service-router", Name: "all-http" },
    Routes: [
      {
        Match: { HTTP: { PathPrefix: "/a" } },
        Destination: { RequestHeaders: { Set: { Namespace: "a", Hash: "b" } } },
      },
    ],
  })),
  "exported services": entry(false, () => ({
    ...{ Kind: "exported-services", Name: "default" },
    Services: [{ Name: "web", Consumers: [{ Peer: "east" }] }],
  })),
  async intention() {
    const write = Description =>
      api("PUT", "/v1/config", {
        ...{ Kind: "service-intentions", Name: "all-http", Meta, JWT },
        Sources: [
          { Name: "a", Peer: "east", Action: "deny" },
          { Name: "a", Permissions, Description },
          { Name: "*", Action: "deny" },
        ],
      });
    await write(Description);
    const path = "/v1/config/service-intentions/all-http",
      place = "intentions?edit=yes&source=a&destination=all-http";
    const gone = async () => {
      const left = await api("GET", path);
      assert.deepEqual([left.Sources.map(s => s.Peer ?? s.Name), left.Meta, left.JWT], [["east", "*"], Meta, JWT]);
      await api("DELETE", path);
      await until("its deletion in dc2", async () => (await raw("GET", path + "?dc=dc2")).status === 404);
    };
    return { path, place, shared: true, change: () => write("theirs"), gone };
  },
  async "legacy intention"(dc) {
    const record = { SourceName: "a", DestinationName: "old-" + dc, Action: "allow", Description, Meta },
      { ID } = await api("POST", "/v1/connect/intentions", record);
    const change = () => raw("PUT", "/v1/connect/intentions/" + ID, { ...record, Description: "theirs" });
    return {
      path: "/v1/config/service-intentions/old-" + dc,
      place: "intentions?edit=yes&source=a&destination=old-" + dc,
      shared: true,
      change,
    };
  },
};

async function check(dc, { path, place, deleteAt = place, shared, change, gone }) {
  const read = () => raw("GET", `${path}?dc=${shared ? "dc1" : dc}`),
    stored = async () => (await read()).text.replace(/"(ModifyIndex":\d+|ModifyTime":"[^"]*")/g, ""),
    where = shared ? /changes all datacenters/ : new RegExp("changes the datacenter " + dc);
  if (shared) await replicated(path);
  const before = await stored();
  await open(`${dc}/${place}`, "Saving changes");
  await save();
  assert.equal(await stored(), before, "after a save");

  await open(`${dc}/${place}`, "Saving changes");
  if (await user.page.getByRole("button", { name: "Edit as JSON" }).count()) {
    for (const name of ["Edit as JSON", "Back to the form", "Edit as JSON"]) await click(name);
    await label("Record, as JSON").waitFor();
    await save();
    assert.equal(await stored(), before, "after a save as JSON");
    await open(`${dc}/${place}`, "Saving changes");
  }
  await change();
  const theirs = await stored();
  assert.notEqual(theirs, before);
  assert.match(await trySave(), /Another client has changed/);
  assert.equal(await stored(), theirs, "after a refused save");
  if (deleteAt === place) {
    assert.match(await tryDelete(where), /Another client has changed/);
    assert.equal(await stored(), theirs, "after a refused deletion");
    await click("Load the current version");
  } else await open(`${dc}/${deleteAt}`, "theirs");
  await remove(where);
  if (gone) await gone();
  else assert.match(String((await read()).status), /40[34]/);
}

const steps = {};
for (const dc of ["dc1", "dc2"])
  steps[`records: each kind is saved as it is, and deleted, on a page of ${dc}`] = async () => {
    await api("PUT", "/v1/config", { Kind: "service-defaults", Name: "all-http", Protocol: "http" });
    await api("PUT", "/v1/config", {
      Kind: "jwt-provider",
      Name: "issuer",
      JSONWebKeySet: { Local: { Filename: "k" } },
    });
    for (const [name, create] of Object.entries(kinds))
      await create(dc)
        .then(record => check(dc, record))
        .catch(e => Promise.reject(new Error(`${name}: ${e.message.slice(0, 3000)}`)));
  };

steps["records: a new one replaces none, and a form renames none"] = async () => {
  await api("PUT", "/v1/acl/auth-method", method("taken"));
  await api("PUT", "/v1/config", { Kind: "service-defaults", Name: "taken", Protocol: "http" });
  for (const [place, record, says] of [
    ["record/auth-method?edit=new", { ...method("taken"), Description: "mine" }, /exists already/],
    ["config/service-defaults?edit=new", { kind: "service-defaults", name: "TAKEN" }, /exists already/],
    [
      "config/service-defaults/taken",
      { Kind: "service-defaults", Name: "other" },
      /changes only service-defaults.taken/,
    ],
  ]) {
    await open("dc1/" + place);
    await label("Record, as JSON").fill(JSON.stringify(record));
    assert.match(await trySave(), says);
    await click("Cancel", "link");
  }
  assert.equal((await api("GET", "/v1/acl/auth-method/taken")).Description, Description);
  assert.equal((await api("GET", "/v1/config/service-defaults/taken")).Protocol, "http");

  await open("dc1/record/auth-method/taken"); // a save must not bring back what another client has deleted
  await label("Record, as JSON").fill(JSON.stringify(method("taken")));
  await api("DELETE", "/v1/acl/auth-method/taken");
  await sees("Another client has deleted this auth method.");
  assert.match(await trySave(), /has deleted/);
  await click("Discard my changes");
  await sees("It does not exist any more");
};

module.exports = { steps };
