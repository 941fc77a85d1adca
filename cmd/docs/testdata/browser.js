// Uses the site as a person does: with the keyboard, on a phone, in the dark. Its arguments are the addresses of
// the manual, and of the fixed pages that it searches.
const { readFileSync } = require('fs')
const { chromium } = require('playwright-core')
const [site, fixed] = process.argv.slice(2)
const expect = (ok, what) => { if (!ok) throw new Error(what) }

async function main() {
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox'] })
  const screens = { desktop: { viewport: { width: 1200, height: 900 } }, dark: { colorScheme: 'dark' },
    phone: { viewport: { width: 360, height: 700 } } }
  for (const [name, screen] of Object.entries(screens)) {
    const page = await (await browser.newContext(screen)).newPage()
    page.on('pageerror', error => { throw error })
    for (const path of name === 'dark' ? ['/docs/definitions.html#ttl'] : ['/docs/guides/dns.html', '/docs/errors.html', '/docs/definitions.html']) {
      await page.goto(site + path)
      await page.evaluate(readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8'))
      const { violations } = await page.evaluate(() => axe.run())
      const faults = violations.map(fault => `${fault.id}: ${fault.nodes[0].html}`)
      expect(!faults.length, `${name} ${path}: ${faults.join('\n')}`)
      const wider = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)
      expect(wider <= 0, `${name} ${path} is ${wider} pixels wider than the screen`)
    }
    await page.goto(fixed + '/docs/index.html')
    await page.keyboard.press('/')
    await page.keyboard.type('lost majority')
    await page.waitForFunction(() => document.querySelectorAll('#found li').length === 3)
    const hits = await page.locator('#found a').evaluateAll(links => links.map(link => link.hash).join(' '))
    expect(hits === '#a-lost-majority #early #late', `${name}: the search finds ${hits}`)
    await page.keyboard.press('Enter')
    await page.waitForURL(fixed + '/docs/x/second.html#a-lost-majority')
  }
  await reference(await browser.newPage({ viewport: { width: 1366, height: 768 } }))
  await browser.close()
}

// On a laptop, the configuration reference has wide descriptions, and both its sections and the search lead into it.
async function reference(page) {
  await page.goto(site + '/docs/configuration.html')
  const narrowest = await page.locator('dt + dd').evaluateAll(all => Math.min(...all.map(text => text.clientWidth)))
  expect(narrowest > 600 && narrowest < 1366, `a description is ${narrowest} pixels wide`)
  const scrolling = await page.locator('html, table, dl').evaluateAll(all => all.filter(e => e.scrollWidth > e.clientWidth).length)
  expect(!scrolling, `${scrolling} parts scroll sideways`)
  const shows = id => page.waitForFunction(id => {
    const target = document.getElementById(id), { left, top } = target.getBoundingClientRect()
    return target.contains(document.elementFromPoint(left + 20, top + 10))
  }, id)
  await page.getByRole('navigation', { name: 'On this page' }).getByRole('link', { name: 'DNS', exact: true }).click()
  await shows('dns')
  await page.keyboard.press('/')
  await page.keyboard.type('retry_join')
  await page.locator('#found li:first-child a[href$="#retry_join"]').waitFor()
  await page.keyboard.press('Enter')
  await shows('retry_join')
  await page.locator('#found').waitFor({ state: 'hidden' })
}

main().catch(error => { console.error(error); process.exit(1) })
