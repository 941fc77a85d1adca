// The order of the search's hits. The fields of an entry are those of the type entry in text.go.

// A flag may be typed with two dashes, or with its value.
const phraseOf = text => text.toLowerCase().replace(/\s+/g, ' ').trim().replace(/(^| )--?(\w[\w-]*)(=\S*)?/g, '$1-$2')

// Words match as parts of words, so "forward" finds every form of "forwarding".
export const wordsOf = query => phraseOf(query).split(' ').filter(Boolean)
  .map(word => word.replace(/^([a-z]{4,}?)(ing|ion|ed|es|e|s)$/, '$1'))

// quoted returns the length of an error's text if a phrase contains it, as a pasted line of a log does, and else 0.
// In the text, "…" stands for a value.
const quoted = (text, phrase) => {
  const parts = text.split('…'), fixed = parts.join('')
  if (!/\w \w/.test(fixed)) return 0
  let at = 0
  for (const part of parts) {
    if ((at = phrase.indexOf(part, at)) < 0) return 0
    at += part.length
  }
  return fixed.length
}

// named tells how exactly a phrase names an entry. From the best: the row of a reference, a title, a key without its
// section or a flag without its dash, and the row of another table.
const named = (entry, phrase) => {
  const names = entry.n?.map(phraseOf) ?? [], title = phraseOf(entry.h || entry.p)
  if (entry.r && names.some(name => name === phrase || `${title} ${name}` === phrase)) return 4
  if (/^[a-z]+$/.test(phrase)) return 0 // a plain word, such as "dns", more often means the topic
  if (!entry.n) return title === phrase ? 3 : 0
  if (!entry.r) return names.includes(phrase) ? 1 : 0
  return names.some(name => ['.', '-', 'consul_'].some(before => name.endsWith(before + phrase)) ||
    phrase.startsWith('/') && name.endsWith(' ' + phrase)) ? 2 : 0
}

// mentioned is 0 unless the entry has every word. Titles count more than keys, keys more than text, and the whole
// phrase more than its words.
const mentioned = (entry, phrase, words) => {
  const [page, head, key, text] = [entry.p, entry.h, entry.k ?? '', entry.t].map(part => part.toLowerCase())
  const title = entry.k ? '' : head || page
  let sum = 1 + 2 * entry.w
  for (const word of words) {
    const found = [[title, 8], [page, 4], [key, 4], [head, 1], [text, 1]].filter(([part]) => part.includes(word))
    if (!found.length) return 0
    for (const [, points] of found) sum += points
  }
  if (words.every(word => title.includes(word))) sum += 8
  if (title === phrase) sum += 4
  if (words.length > 1) sum += title.includes(phrase) || key.includes(phrase) ? 24 : text.includes(phrase) ? 12 : 0
  return sum
}

// score is compared from left to right. Entries that the phrase names equally well stay in the order of the contents.
const score = (entry, phrase, words) => {
  const exact = named(entry, phrase)
  // The flags of the gossip-only agent are listed with a value. They yield to the agent's flags of the same name.
  if (exact) return [exact, entry.k?.includes('=') ? 0 : 1, entry.w]
  return [0, entry.r ? Math.max(...entry.n.map(name => quoted(phraseOf(name), phrase))) : 0, mentioned(entry, phrase, words)]
}

// rank returns the entries that match a query, the best first.
export const rank = (entries, query) => {
  const phrase = phraseOf(query), words = wordsOf(query)
  if (!phrase) return []
  return entries.map(entry => [score(entry, phrase, words), entry]).filter(([points]) => points.some(Boolean))
    .sort(([a], [b]) => b[0] - a[0] || b[1] - a[1] || b[2] - a[2]).map(([, entry]) => entry)
}
