// The search, and the lists of pages and sections, which are open where there is room for them.
import { rank, wordsOf } from './rank.js'

const root = document.body.dataset.root
const input = document.querySelector('search input')
const found = document.getElementById('found')

for (const [list, width] of [['.contents', '50.01rem'], ['.sections', '75rem']]) {
  const details = document.querySelector(list + ' details'), wide = matchMedia(`(min-width: ${width})`)
  if (!details) continue
  const fit = () => { details.open = wide.matches }
  wide.addEventListener('change', fit)
  fit()
}

// What can be scrolled must be reached with the keyboard.
for (const part of document.querySelectorAll('pre, table')) if (part.scrollWidth > part.clientWidth) part.tabIndex = 0

let index
const load = () => index ??= fetch(root + 'search.json').then(answer => answer.json())

const show = async () => {
  const all = input.value.trim() ? await load() : []
  const words = wordsOf(input.value)
  const best = rank(all, input.value).slice(0, 20)
  found.replaceChildren(...best.map((entry, i) => {
    const item = document.createElement('li')
    item.setAttribute('role', 'option')
    item.id = 'found-' + i
    const link = document.createElement('a')
    link.href = root + entry.u
    link.tabIndex = -1
    const place = entry.h ? `${entry.p}: ${entry.h}` : entry.p
    const part = (tag, textContent) => Object.assign(document.createElement(tag), { textContent })
    link.append(...entry.k ? [part('code', entry.k), ' ', part('span', place)] : [place])
    const at = entry.r ? 0 : Math.max(0, entry.t.toLowerCase().indexOf(words[0]) - 30)
    link.append(part('small', entry.t.slice(at, at + 120)))
    item.append(link)
    return item
  }))
  if (words.length && !best.length) found.textContent = 'Nothing found'
  found.hidden = !words.length
  input.setAttribute('aria-expanded', String(!found.hidden))
  choose(0)
}

let chosen = 0
const choose = i => {
  const items = found.querySelectorAll('li')
  chosen = Math.max(0, Math.min(i, items.length - 1))
  items.forEach((item, n) => item.setAttribute('aria-selected', String(n === chosen)))
  items[chosen]?.scrollIntoView({ block: 'nearest' })
  input.setAttribute('aria-activedescendant', items[chosen]?.id ?? '')
}

const close = () => { input.value = ''; show() }

input.addEventListener('input', show)
found.addEventListener('click', event => { // a hit on this page loads no new page, and the list would cover it
  if (event.target.closest('a') && !event.ctrlKey && !event.metaKey) close()
})
input.addEventListener('keydown', event => {
  if (event.key === 'ArrowDown') choose(chosen + 1)
  else if (event.key === 'ArrowUp') choose(chosen - 1)
  else if (event.key === 'Enter') found.querySelectorAll('a')[chosen]?.click()
  else if (event.key === 'Escape') close()
  else return
  event.preventDefault()
})
addEventListener('keydown', event => {
  if (event.key !== '/' || event.target === input) return
  event.preventDefault()
  input.focus()
})
