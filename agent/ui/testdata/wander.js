// A user clicks, types and goes back at random, while another client writes. Each save must store what the page showed,
// in the datacenter that the menu showed, and change nothing else. SEED in the environment chooses another walk.
"use strict";
const assert = require("node:assert/strict");
const { user, api, replicated, drawn, open, click, label, text, trySave, pair } = require("./user.js");

let state = Number(process.env.SEED ?? 1);
const below = n => Math.floor(((state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32) * n);
const pick = list => list[below(list.length)];

const ticked = () => user.page.locator("label:has(input[name=policy]:checked)").allInnerTexts();
const names = links => (links ?? []).map(l => l.Name).sort();

/** Each subject has a form with a `field` to type in. `stored` and `shown` describe its record alike. */
async function subjects() {
  const all = [];
  for (const dc of ["dc1", "dc2"]) {
    const path = "/v1/kv/wander?dc=" + dc,
      write = value => api("PUT", path, value);
    await write(dc);
    all.push({
      ...{ place: "kv/wander?edit=yes", dc, field: "Value", write },
      stored: async () => [atob((await api("GET", path))[0].Value)],
      shown: async () => [],
    });
  }
  for (const source of ["alpha", "beta"]) {
    const write = Description => api("PUT", pair(source, "wander"), { Action: "deny", Description });
    await write(source);
    await replicated(pair(source, "wander"));
    all.push({
      ...{ place: `intentions?edit=yes&source=${source}&destination=wander`, field: "Description", write },
      stored: () => api("GET", pair(source, "wander")).then(i => [i.Description, i.Action]),
      shown: async () => [await user.page.locator("input[name=action]:checked").inputValue()],
      click: () => label(pick(["are allowed", "are denied"])).check(),
    });
  }
  for (const name of "abc") await api("PUT", "/v1/acl/policy", { Name: "wander-" + name });
  for (const [kind, page] of [
    ["token", "token"],
    ["role", "record/role"],
  ]) {
    const made = await api("PUT", "/v1/acl/" + kind, { Name: "wander", Description: kind }),
      id = made.AccessorID ?? made.ID,
      path = `/v1/acl/${kind}/${id}`;
    await replicated(path);
    all.push({
      ...{ place: `${page}/${id}`, field: "Description" },
      write: async Description => api("PUT", path, { ...(await api("GET", path)), Description }),
      stored: () => api("GET", path).then(r => [r.Description, names(r.Policies)]),
      shown: async () => [(await ticked()).map(name => name.trim()).sort()],
      click: () => label("wander-" + pick("abc")).click(),
    });
  }
  return all;
}

async function wander() {
  const { page } = user,
    all = await subjects(),
    everything = () => Promise.all(all.map(s => s.stored())),
    typed = new Map(), // by address
    unseen = new Map(), // the subjects of drafts that another client has changed since, by address
    counts = { saved: 0, refused: 0 };
  const visit = () => {
    const s = pick(all);
    return open(`${s.dc ?? pick(["dc1", "dc2"])}/${s.place}`);
  };
  await visit();
  await visit();
  for (let i = 0; i < 160; i++) {
    await drawn();
    const address = page.url().split("#/")[1],
      dc = await label("Datacenter").inputValue(),
      s = all.find(s => address === `${dc}/${s.place}` && (s.dc ?? dc) === dc);
    assert(address.startsWith(dc + "/"), `the menu says ${dc} at ${address}`);
    if (!s) {
      await (below(2) && i > 10 ? page.goBack() : visit());
      continue;
    }
    const field = label(s.field),
      outdate = subject => {
        for (const [at, draft] of typed) if (draft.s === subject) unseen.set(at, subject);
      };
    if (typed.has(address)) assert.equal(await field.inputValue(), typed.get(address).text, "the draft of " + address);
    else assert.doesNotMatch(await field.inputValue(), /^mine(?!.* saved$)/, "another address's draft at " + address);
    const type = async text => {
      await field.fill(text);
      typed.set(address, { s, text });
    };
    const moves = {
      visit,
      back: () => page.goBack(),
      menu: () => label("Datacenter").press(dc === "dc1" ? "ArrowDown" : "ArrowUp"),
      type: () => type("mine " + i),
      click: () => type("mine " + i).then(s.click),
      crowd: () => api("PUT", "/v1/acl/policy", { Name: "crowd-" + i }), // its row comes before the ticked ones
      async theirs() {
        await type("mine " + i);
        const other = pick([s, s, pick(all)]);
        await other.write("theirs " + i);
        outdate(other);
      },
      async save() {
        await type(`mine ${i} saved`);
        await drawn();
        const shown = [await field.inputValue(), ...(await s.shown())],
          before = await everything(),
          refusal = await trySave(),
          expected = refusal ? before : before.with(all.indexOf(s), shown);
        assert.deepEqual(await everything(), expected, `move ${i} at ${address}: ${refusal}`);
        if (unseen.delete(address)) assert(refusal, `move ${i} has replaced an unseen change at ${address}`);
        counts[refusal ? "refused" : "saved"]++;
        if (!refusal) return (typed.delete(address), outdate(s));
        assert.match(refusal, /Another client has changed/);
        assert((await text(".notice .diff")).includes(before[all.indexOf(s)][0]), "the page shows the other change");
        await click("Allow overwriting it");
      },
    };
    await moves[pick([...Object.keys(moves), "save", "save", "click"])]();
  }
  assert(counts.saved > 3 && counts.refused > 0, JSON.stringify(counts));
  console.log("wander: " + JSON.stringify(counts));
}

module.exports = { steps: { "wander: each save stores what the page showed": wander } };
