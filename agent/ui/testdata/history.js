// The steps of browser.js for the history: what has changed, who did it, and undo.
"use strict";
const assert = require("node:assert/strict");
const { check, instance } = require("./shop.js");

/** steps get the helpers of browser.js. `look` checks a page on a desktop and a phone. */
const steps = ({ api, tab, sees, open, click, agree, read, look, loginAs, token }) => {
  const row = text => tab().locator(".timeline > li").filter({ hasText: text }).first();
  const press = (text, name) => row(text).getByRole("button", { name }).click();
  const set = (Key, value) => ({ KV: { Verb: "set", Key, Value: Buffer.from(value, "latin1").toString("base64") } });
  const write = (key, value) => api("PUT", "/v1/txn", [set(key, value)]);
  const tokenWith = async (Name, Rules) => {
    await api("PUT", "/v1/acl/policy", { Name, Rules });
    return api("PUT", "/v1/acl/token", { Description: Name, Policies: [{ Name }] });
  };
  const lines = async mark => tab().locator(`.timeline > li:first-child .diff ${mark}`).allInnerTexts();
  return {
    async "history: the overview says who has deleted a tree, and two clicks undo that"() {
      await api("PUT", "/v1/config", { Kind: "history" });
      await open("overview", "Datacenter dc1");
      await loginAs(token);
      const job = await tokenWith("cleanup-job", 'key_prefix "night/" { policy = "write" }');
      for (let i = 0; i < 150; i += 50)
        await api(
          "PUT",
          "/v1/txn",
          Array.from({ length: 50 }, (_, j) => set("night/" + (i + j), "old")),
        );
      await api("DELETE", "/v1/kv/night/?recurse", undefined, job.SecretID);
      await api("DELETE", "/v1/acl/token/" + job.AccessorID);
      await write("night/7", "newer");
      await open("overview", "Latest changes");
      await row("Deleted 150 keys under night/").getByText("by token cleanup-job from 127.0.0.1 via agent").waitFor();
      await press("Deleted 150 keys", "Undo…");
      await sees("This brings back 149 keys, in one write. Skipped: 1 key");
      await look("history undo", true);
      assert.equal((await api("GET", "/v1/kv/night/?keys")).length, 1);
      await write("night/8", "meanwhile");
      await agree("night/0", "Undo");
      await sees(/Another client was faster.*night\/8.*nothing was reverted/);
      await press("Deleted 150 keys", "Undo…");
      await agree("night/0", "Undo");
      await sees("Reverted 148 keys under night/");
      assert.deepEqual([await read("night/149"), await read("night/7")], ["old", "newer"]);
    },

    async "history: the timeline has filters, older pages and old values, and follows changes"() {
      await click("link", "History");
      await tab().getByRole("heading", { name: "History", level: 1 }).waitFor(); // the overview has the same row
      await row("Deleted 150 keys").getByText("Keys", { exact: true }).click();
      await sees("and 50 more");
      await row("Deleted 150 keys").getByText("Keys", { exact: true }).click();
      await api("PUT", "/v1/config", { Kind: "service-defaults", Name: "till", Protocol: "grpc" });
      await api("PUT", "/v1/config", { Kind: "service-defaults", Name: "till", Protocol: "tcp" });
      await row("Changed config entry service-defaults/till").getByText("Diff").click();
      await sees(/- +"Protocol": "grpc"/);
      await api("PUT", "/v1/catalog/register", instance("till-1", "till", [check("http", "critical", "paper jam")]));
      await sees("paper jam");
      await tab().getByLabel("Kind").selectOption("key");
      await tab().getByLabel("Name begins with").pressSequentially("night/");
      await tab().waitForURL(url => url.hash.endsWith("search=night%2F"));
      await click("button", "Show older changes");
      await row("Created key night/0").waitFor();
      await sees("The history is complete since");
      await tab().getByLabel(/^Token/).selectOption({ label: "cleanup-job" });
      await tab().waitForFunction(() => document.querySelectorAll(".timeline > li").length === 1);
      await open("nodes/till-1", "for under a minute");
      await click("link", "History of this node");
      await sees("Created service till");
      await open("services/till", "critical for under a minute");
      await click("link", "History of this service");
      await sees("Changed config entry service-defaults/till");
      assert.equal(await row("night/").count(), 0);
      await look("history", true);
    },

    async "history: a busy key buries no deletion, and the overview names its client"() {
      const job = await tokenWith("batch-job", 'key_prefix "jobs/" { policy = "write" }');
      await write("buried/a", "treasure");
      await api("DELETE", "/v1/kv/buried/?recurse");
      for (let i = 0; i < 32; i++) await api("PUT", "/v1/kv/jobs/state", "v" + i, job.SecretID);
      await api("PUT", "/v1/kv/jobs/large", "v".repeat(400000), job.SecretID);
      await Promise.all(Array.from({ length: 40 }, () => api("GET", "/v1/kv/jobs/large", undefined, job.SecretID)));
      await open("overview", /One client makes \d+ % of the load.* with the token batch-job/);
      await row("jobs/state").getByRole("button", { name: "at least 29 times" }).waitFor();
      await sees("Earlier deletions of keys");
      await look("overview flooded");
      await press("Deleted 1 key under buried/", "Undo…");
      await agree("buried/a", "Undo");
      await sees("Reverted 1 key under buried/");
      await open("clients", "token batch-job");
      await sees("token Initial Management Token");
      await open("history", "32 times");
      await press("jobs/state", "32 times");
      await row("Created key jobs/state").waitFor();
      await tab().getByLabel("Show").selectOption("deletions");
      await tab().locator(".timeline > li:first-child").filter({ hasText: "Deleted 1 key under buried/" }).waitFor();
    },

    async "history: a key has versions with diffs, also after its deletion"() {
      for (const retries of [3, 30]) await write("till/config", JSON.stringify({ currency: "EUR", retries }));
      await open("kv/till/config", "From the previous version");
      assert.deepEqual([await lines("del"), await lines("ins")], [['-   "retries": 3'], ['+   "retries": 30']]);
      await look("history key", true);
      await write("till/config", "\xff\xfe");
      await sees("A value is not text, so there is no diff. Before: 31 bytes. After: 2 bytes.");
      for (const word of ["a", "b"]) await write("till/config", (word + "\n").repeat(100000));
      await sees("The diff is too large to show in full. Before: 200,000 bytes.");
      const hostile = "<img src=x onerror=pwned=1>";
      await write("till/config", hostile);
      await api("DELETE", "/v1/kv/till/?recurse");
      await sees("There is no such key");
      await press("Deleted 1 key under till/", "Restore previous…");
      await agree("+ " + hostile, "Restore");
      await sees("Done: brought back 1 key.");
      assert.equal(await read("till/config"), hostile);
      assert.equal(await tab().locator("main img").count(), 0);
    },

    async "history: the page of a key has the whole count of a deleted tree"() {
      await loginAs(token);
      await api("PUT", "/v1/txn", ["a", "b", "c"].map(name => set("whole/" + name, "v")));
      await api("DELETE", "/v1/kv/whole/?recurse");
      await open("kv/whole/a", "Deleted 3 keys under whole/");
    },

    async "history: an intention that was overwritten is found and undone"() {
      const allow = Action =>
        api("PUT", "/v1/config", { Kind: "service-intentions", Name: "ledger", Sources: [{ Name: "*", Action }] });
      for (const action of ["deny", "allow"]) await allow(action);
      await open("intentions", "ledger");
      await tab().locator("main").getByRole("link", { name: "History" }).click();
      await sees("all services → ledger: deny becomes allow");
      await sees(/\+ +"Action": "allow"/);
      await look("history intention", true);
      await press("deny becomes allow", "Undo…");
      await sees("all services → ledger: allow becomes deny");
      await look("history intention undo");
      await agree("This reverts the config entry", "Undo");
      await sees("Done: reverted the config entry service-intentions/ledger.");
      assert.equal((await api("GET", "/v1/config/service-intentions/ledger")).Sources[0].Action, "deny");
      await open("intentions?edit=yes&source=*&destination=ledger", "are denied");
      await click("link", "History of the intentions to ledger");
      await press("deny becomes allow", "Undo…");
      await sees(/has changed/);
      await api("DELETE", "/v1/config/service-intentions/ledger");
    },

    async "history: a deleted policy comes back for its tokens"() {
      const Rules = 'key_prefix "ledger/" {\n  policy = "write"\n}\n',
        owner = await tokenWith("ledger-owner", Rules),
        job = await api("PUT", "/v1/acl/token", { Description: "ledger-job", Policies: owner.Policies });
      await api("DELETE", "/v1/acl/policy/" + owner.Policies[0].ID);
      await api("PUT", "/v1/acl/token/" + job.AccessorID, { Description: "ledger-job" });
      await open("access?view=policies", "global-management");
      await tab().locator("main").getByRole("link", { name: "History" }).click();
      await sees('- key_prefix "ledger/" {');
      await press("Deleted policy ledger-owner", "Undo…");
      await tab().getByRole("dialog").getByRole("link", { name: "ledger-job" }).waitFor();
      await look("history policy undo", true);
      await agree("the tokens that had it work again", "Undo");
      await sees("Done: brought back the policy ledger-owner.");
      await api("PUT", "/v1/kv/ledger/a", "1", owner.SecretID);
      await row("Created policy ledger-owner").getByRole("link", { name: "ledger-owner" }).click();
      await click("link", "History of this policy");
      await sees("Deleted policy ledger-owner");
    },

    async "history: verdicts know flapping and the loss of the last instance"() {
      const secret = { Name: "ping", HTTP: "http://127.0.0.1:1/", Header: { Key: ["secret"] }, Interval: "1h" };
      const Checks = [{ Name: "heartbeat", TTL: "1h", Status: "passing" }, secret];
      await api("PUT", "/v1/agent/service/register", { Name: "refunds", Checks });
      await open("services/refunds", "refunds is down");
      await api("PUT", "/v1/agent/service/deregister/refunds");
      await sees("refunds lost its last instance under a minute ago");
      await click("link", "See who deregistered it, and its definition");
      await sees('This lacks 1 check that only its agent knew: "ping" (http');
      await look("history definition");
      await api("PUT", "/v1/agent/service/register", JSON.parse(await tab().locator("pre.value").innerText()).Service);
      await open("services/refunds", "refunds has 1 of 1 instances healthy");
      await api("PUT", "/v1/agent/service/deregister/refunds");
      await api("PUT", "/v1/catalog/register", { Node: "flap-1", Address: "10.0.5.1" });
      for (let i = 0; i < 7; i++) {
        const checks = [check("http", i % 2 ? "critical" : "passing", "503")];
        await api("PUT", "/v1/catalog/register", instance("flap-1", "cart", checks));
      }
      await open("services/cart", "cart is flapping: 1 of 1 instances healthy");
      await open("overview", "The check cart:http on flap-1 has changed its status 6 times");
      await sees("refunds lost its last instance");
      await look("overview flapping");
      await api("PUT", "/v1/catalog/deregister", { Node: "flap-1" });
      await open("services/never", "This service has no instance.");
    },

    async "history: a token's description cannot reverse the origin of a change"() {
      for (const [i, Description] of ["job\u202e", "\u2069job\u202e"].entries()) {
        const job = await api("PUT", "/v1/acl/token", { Description, Policies: [{ Name: "global-management" }] });
        await api("PUT", "/v1/kv/reversed/" + i, "a", job.SecretID);
        await open("history", "reversed/" + i);
        await row("reversed/" + i).getByText(Description).waitFor();
        const [f, m] = await row("reversed/" + i).evaluate(li => {
          const text = [...li.querySelector("div > .soft").childNodes].find(n => n.data?.startsWith("from "));
          return [0, 3].map(at => {
            const letter = new Range();
            letter.setStart(text, at);
            letter.setEnd(text, at + 1);
            return letter.getBoundingClientRect().left;
          });
        });
        assert.ok(f < m, "the word 'from' is written from right to left");
      }
    },

    async "history: a restore says why it is refused"() {
      for (const value of ["first", "second"]) await write("till/lock", value);
      await open("kv/till/lock", "From the previous version");
      await press("Changed key", "Restore previous…");
      await sees("This changes 1 key");
      await write("till/lock", "third");
      await tab().getByLabel("Value").getByText("third").waitFor();
      await agree("+ first", "Restore");
      await sees("Another client has changed this key meanwhile.");
      const { ID } = await api("PUT", "/v1/session/create", {});
      await api("PUT", "/v1/kv/till/lock?acquire=" + ID, "held");
      await press("Locked key", "Restore previous…");
      await sees(/A lock is in the way.*locked by session/);
      await api("DELETE", "/v1/history?name=till/lock");
      await press("Locked key", "Restore previous…");
      await sees(/The history does not have what this needs.*purged/);
      await loginAs((await tokenWith("till-reader", 'key_prefix "till/" { policy = "read" }')).SecretID);
      await sees("The old value was purged.");
      await open("kv/till/config", "Restoring needs key:write for this key.");
      await open("history", "ACLs hide some changes from your token.");
      await sees("Seeing who did it needs operator:read.");
      assert.equal(await tab().getByRole("button", { name: "Undo…" }).count(), 0);
      await loginAs(token);
      await api("PUT", "/v1/config", { Kind: "history", Enabled: false });
      await sees("History is off in this datacenter.");
      await api("PUT", "/v1/config", { Kind: "history" });
      await tab().reload();
      await sees("Enabled history");
    },
  };
};

module.exports = { steps };
