// The steps of browser.js for upgrades. The test's cluster is new, so the status of an upgraded one is made up.
"use strict";

/** steps get the helpers of browser.js. */
const steps = ({ api, tab, sees, open, look, loginAs, token }) => ({
  async "upgrade: the pages say whether a rollback is possible, and how to end it"() {
    await open("members", "Servers and gossip");
    await loginAs(token);
    const now = await api("GET", "/v1/operator/upgrade?servers-only"),
      path = "**/v1/operator/upgrade?*";
    await sees(`The data has the format of ${now.Format}, so no server can run a release before that.`);
    const pretend = async changes => {
      await tab().unroute(path);
      const json = { ...now, Format: "concord.7", RollbackTo: "concord.7", ...changes };
      await tab().route(path, route => route.fulfill({ json }));
      await tab().reload();
    };
    const [old, ...others] = now.Servers;
    await pretend({ Phase: "upgrading", Servers: [{ ...old, Release: "concord.7" }, ...others] });
    await sees("rolled back to concord.7. To finish it, upgrade all servers, and run concord operator upgrade finish");
    await tab().getByRole("row").filter({ hasText: old.Name }).getByText("concord.7").waitFor();
    await look("upgrade", true);
    await pretend({ Phase: "ready" });
    await open("overview", "Once you no longer need that, run concord operator upgrade finish");
    await tab().unroute(path);
  },
});

module.exports = { steps };
