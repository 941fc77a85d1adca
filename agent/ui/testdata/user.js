// What the steps of forms.js do as a user of the page, and as another client of the API.
"use strict";
const assert = require("node:assert/strict");
const { address, token, sees } = require("./harness.js");

const user = { page: undefined };

/** raw returns the body as text, so that no number is rounded. */
async function raw(method, path, body, secret = token) {
  const text = body === undefined || typeof body === "string" ? body : JSON.stringify(body),
    answer = await fetch(address + path, { method, headers: { "X-Consul-Token": secret }, body: text });
  return { status: answer.status, text: await answer.text() };
}

async function api(...request) {
  const { status, text } = await raw(...request);
  assert.equal(status, 200, `${request[0]} ${request[1]}: ${text}`);
  return JSON.parse(text);
}

/** until waits for a condition that no event announces. */
async function until(what, holds) {
  for (const end = Date.now() + 60000; !(await holds()); await new Promise(done => setTimeout(done, 20)))
    assert(Date.now() < end, "not in time: " + what);
}

const replicated = path =>
  until(
    path + " in dc2",
    async () => (await raw("GET", path + (path.includes("?") ? "&" : "?") + "dc=dc2")).status === 200,
  );

/** drawn waits until the page shows its address, and all that the user has done. */
async function drawn() {
  await user.page.evaluate(() => new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done))));
  await user.page.locator("main[aria-busy=false]").waitFor();
}

async function open(place, text) {
  await user.page.goto(address + "/ui/#/" + place);
  await drawn();
  if (text) await sees(text);
}

const click = (name, role = "button") => user.page.getByRole(role, { name, exact: true }).first().click();
const label = (name, within = user.page) => within.getByLabel(name, { exact: true });
const text = async (selector = "main") => (await user.page.locator(selector).innerText()).replace(/\s+/g, " ");

/** outcome does something, and returns the error that the page shows, or "" once it has gone to another address. */
async function outcome(act) {
  const { page } = user,
    before = page.url();
  await page.evaluate(() => {
    globalThis.refused = "";
    addEventListener("concord-problem", e => (globalThis.refused = e.detail), { once: true });
  });
  await act();
  await page.waitForFunction(before => location.href !== before || globalThis.refused, before);
  await drawn();
  return text("main > p[role=alert]");
}

const trySave = () => outcome(() => click("Save"));
const save = async () => assert.equal(await trySave(), "");

/** agree clicks in the dialog, which must say something. */
async function agree(says, verb) {
  await user.page.getByRole("dialog").waitFor();
  assert.match(await text("dialog"), says);
  await user.page.getByRole("dialog").getByRole("button", { name: verb }).click();
}

const tryDelete = (says, name = "Delete…") => outcome(() => click(name).then(() => agree(says, "Delete")));
const remove = async (says, name) => assert.equal(await tryDelete(says, name), "");

async function loginAs(secret) {
  await user.page.evaluate(t => {
    sessionStorage.setItem("concord-token", t);
    dispatchEvent(new Event("concord-login"));
  }, secret);
  await drawn();
}

async function secretWith(Name, Rules) {
  await api("PUT", "/v1/acl/policy", { Name, Rules });
  return (await api("PUT", "/v1/acl/token", { Policies: [{ Name }] })).SecretID;
}

const pair = (source, destination) => "/v1/connect/intentions/exact?" + new URLSearchParams({ source, destination });

module.exports = {
  ...{ user, raw, api, until, replicated, drawn, open, click, label, text, trySave, save, agree, outcome },
  ...{ tryDelete, remove, loginAs, secretWith, pair },
};
