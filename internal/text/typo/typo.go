// Package typo finds the word that a user meant to type.
package typo

import (
	"flag"
	"fmt"
	"strings"
)

// Nearest returns the word that is most like the given one, the first of several equals. If no word is like it, it
// returns "".
func Nearest(word string, among []string) string {
	best, least := "", min(len(word)-1, 1+len(word)/3)
	for _, w := range among {
		if d := distance(word, w); d <= least && (d < least || best == "") {
			best, least = w, d
		}
	}
	return best
}

// Slip tells whether one slip of the fingers may have made one word of the other. Capital letters make no difference.
// Anybody can send thousands of words in one request, so the words that are too long or too short cost nothing.
func Slip(a, b string) bool {
	a, b = strings.ToLower(a), strings.ToLower(b)
	return max(len(a)-len(b), len(b)-len(a)) <= 1 && distance(a, b) <= 1
}

// distance is how many bytes must be added, removed, replaced or swapped with their neighbour to turn a into b.
func distance(a, b string) int {
	// The table's row i has the distances from a[:i] to each prefix of b. Only its last three rows are needed.
	width := len(b) + 1
	cells := make([]int, 3*width)
	older, last, row := cells[:width], cells[width:2*width], cells[2*width:]
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			replaced := last[j-1]
			if a[i-1] != b[j-1] {
				replaced++
			}
			row[j] = min(last[j]+1, row[j-1]+1, replaced)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], older[j-2]+1)
			}
		}
		older, last, row = last, row, older
	}
	return last[len(b)]
}

// Flag adds the flag that was probably meant to the error of an unknown one.
func Flag(err error, of *flag.FlagSet) error {
	var name string
	if _, scan := fmt.Sscanf(err.Error(), "flag provided but not defined: -%s", &name); scan != nil {
		return err
	}
	var names []string
	of.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
	if meant := Nearest(name, names); meant != "" {
		return fmt.Errorf("%w. Did you mean -%s?", err, meant)
	}
	return err
}
