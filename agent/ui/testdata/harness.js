// What the browser tests share: a page in Chromium, the checks of its layout and accessibility, and the screenshots.
// Each takes the arguments ADDRESS TOKEN [FOLDER]. With a folder, it writes the screenshots there. With ONLY=keyboard
// in the environment, it takes only the steps with such a name.
"use strict";
const { chromium } = require("playwright-core");
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const [address, token, shots] = process.argv.slice(2);

const desktop = { width: 1200, height: 760 };
let page;
const sees = text => page.getByText(text).filter({ visible: true }).first().waitFor();

/** look checks a page on a desktop, and on a phone in the dark. The pages in the screenshots have all colours. */
async function look(place, pictured = false) {
  await page.locator("main[aria-busy=false]").waitFor(); // the last page may have had the same text
  await accessible(place, ["wcag2a", "wcag2aa"]);
  if (shots && pictured) await shot(place);
  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize({ width: 375, height: 700 });
  if (pictured) await accessible(place + " in the dark", ["cat.color"]);
  const [needs, has] = await page.evaluate(() => [document.documentElement.scrollWidth, innerWidth]);
  assert(needs <= has, `${place} needs ${needs} pixels of a telephone's ${has}`);
  if (shots && place === "overview") await shot("overview phone dark");
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize(desktop);
}

/** accessible has axe look for serious faults, if it is installed. */
async function accessible(place, tags) {
  let axe;
  try {
    axe = require("axe-core").source;
  } catch {
    return;
  }
  // It is still there after a change of the fragment.
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(axe);
  const { violations } = await page.evaluate(
    tags => globalThis.axe.run({ runOnly: tags, resultTypes: ["violations"] }),
    tags,
  );
  const serious = violations.filter(v => ["serious", "critical"].includes(v.impact));
  assert.deepEqual(
    serious.map(v => v.id + ": " + v.nodes[0].html),
    [],
    place,
  );
}

/** shot takes a screenshot. Those of the overview and of forms have the whole page. */
async function shot(place) {
  if (place === "overview") await sees("It keeps working if 1 server fails.");
  if (place === "overview" || place.startsWith("form ")) {
    const height = await page.evaluate(() => document.documentElement.scrollHeight);
    await page.setViewportSize({ ...desktop, height });
  }
  await page.screenshot({ path: `${shots}/${place.replace(/\W+/g, "-").replace(/-$/, "")}.png` });
}

/** walk takes the steps. `prepare` gets the page first. */
async function walk(steps, prepare) {
  const executablePath = execFileSync("sh", ["-c", "command -v chromium"]).toString().trim();
  const browser = await chromium.launch({ executablePath });
  try {
    page = await browser.newPage({ viewport: desktop });
    await prepare(page);
    page.setDefaultTimeout(60000); // events come long before, but the machine may be busy
    const faults = [];
    page.on("pageerror", e => faults.push(e.stack));
    page.on("console", m => {
      if (/Content Security|trusted/i.test(m.text())) faults.push(m.text());
    });
    for (const [name, step] of Object.entries(steps)) {
      if (process.env.ONLY && !name.match(process.env.ONLY)) continue;
      const begin = Date.now();
      await step().catch(async e => {
        throw new Error(
          `${name}: ${e.message}\nThe page: ${(await page.innerText("body")).replace(/\s+/g, " ").slice(0, 2000)}`,
        );
      });
      assert.deepEqual(faults, [], name);
      console.log(`${name}: ${Date.now() - begin} ms`);
    }
  } finally {
    await browser.close();
  }
}

const run = (steps, prepare) =>
  walk(steps, prepare).catch(e => {
    console.log(e.message);
    process.exit(1);
  });

module.exports = { address, token, desktop, sees, look, run };
