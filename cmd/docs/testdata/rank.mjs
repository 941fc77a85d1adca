// Searches the manual. The argument is a directory with the site's search.json, and its rank.js as rank.mjs.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

const folder = process.argv[2]
const { rank } = await import(pathToFileURL(folder + '/rank.mjs'))
const index = JSON.parse(readFileSync(folder + '/search.json'))

for (const [query, want] of Object.entries({
  'retry_join': 'configuration.html#retry_join',
  '-retry-join': 'configuration.html#retry_join',
  'retry-join': 'configuration.html#retry_join',
  '--bootstrap-expect=3': 'configuration.html#bootstrap_expect',
  'rpc_hold_timeout': 'configuration.html#performance.rpc_hold_timeout',
  'DeregisterCriticalServiceAfter': 'definitions.html#deregister_critical_service_after',
  'kv put -cas': 'commands.html#kv-put-cas',
  'snapshot restore': 'commands.html#snapshot-restore',
  '/v1/txn': 'api.html#put-v1-txn',
  'two-clusters': 'troubleshooting.html#two-clusters',
  ' no  cluster leader': 'errors.html#no-cluster-leader',
  'Unexpected response code: 500 (No cluster leader)': 'errors.html#no-cluster-leader',
  'dns forwarding': 'guides/dns.html#forward-dns-from-the-hosts-resolver',
})) assert.equal(rank(index, query)[0]?.u, 'docs/' + want, query)
assert.match(rank(index, 'dns')[0].u, /^docs\/guides\/dns/, 'a topic finds its guide')
assert.deepEqual(rank(index, ' '), [])

const error = { u: 'a', p: '', h: '', t: '', w: 0, k: 'Node … is gone', n: ['Node … is gone'], r: true }
assert.deepEqual(rank([error], 'failed: node "web-1" is gone.'), [error])
assert.deepEqual(rank([error], 'is gone: node web-1'), [])

// For speed, each name competes only with the entries that contain its longest word.
const names = new Set(index.filter(entry => entry.r).flatMap(entry => entry.n))
assert.ok(names.size > 1000, `the references have ${names.size} names`)
const texts = index.map(entry => JSON.stringify(entry).toLowerCase())
const bare = name => name.toLowerCase().replace(/^(-[\w-]+)=.*/, '$1')
for (const name of names) {
  const [longest = ''] = bare(name).match(/\w+/g)?.sort((a, b) => b.length - a.length) ?? []
  const [first] = rank(index.filter((_, i) => texts[i].includes(longest)), name)
  assert.ok(first?.r && first.n.map(bare).includes(bare(name)), `${name} finds ${first?.u}`)
}
