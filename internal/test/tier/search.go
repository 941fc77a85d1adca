//go:build search

package tier

// Search tells whether the tests are built with the tag search.
const Search = true
