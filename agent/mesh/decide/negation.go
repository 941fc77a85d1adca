package decide

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Envoy tells whether some value of a header fits an expression, but not whether another value does not. So values that
// do not fit need an expression of their own.

const (
	// maxStates bounds the automata for such expressions, and maxOthers their length.
	maxStates, maxOthers = 200, 20_000
	// end is the number of the place behind a text.
	end = -1
)

// negation is an expression for all texts without a line break that another one does not fit. It is empty if it would
// be too long, or if the other one has letters beyond ASCII: Envoy takes each of their bytes for a letter.
func negation(expression string) string {
	prog, err := syntax.Compile(parse(expression).Simplify())
	if err != nil {
		return ""
	}
	a := automaton{prog: prog, known: map[string]int{}}
	a.number(place{at: []uint32{uint32(prog.Start)}, before: end})
	if !a.divide() {
		return ""
	}
	for n := 0; n < len(a.places); n++ {
		if len(a.places) > maxStates {
			return ""
		}
		a.ways = append(a.ways, a.leave(a.places[n]))
	}
	return a.join()
}

// automaton reads a text one letter after the other.
type automaton struct {
	prog   *syntax.Prog
	looks  bool   // it has conditions for the letters beside a place
	kinds  []rune // the first letters of ranges that it does not tell apart
	places []place
	known  map[string]int   // the numbers of the places
	ways   []map[int]string // for each place: what leads to others
}

// place is where the program may be, and the letter before that.
type place struct {
	at     []uint32
	before rune
}

func (a *automaton) number(p place) int {
	key := string(p.before) + "\x00"
	for _, pc := range p.at {
		key += string(rune(pc)) + "\x00"
	}
	n, ok := a.known[key]
	if !ok {
		n = len(a.places)
		a.known[key], a.places = n, append(a.places, p)
	}
	return n
}

// divide finds the letters that the program does not tell apart. It returns false if that needs more than ASCII.
func (a *automaton) divide() bool {
	a.kinds = []rune{0, '\n', '\n' + 1, utf8.RuneSelf}
	strange := false
	between := func(from, to rune) {
		a.kinds = append(a.kinds, from, to+1)
		capital := from == to && (from == 'ſ' || from == '\u212a') // those of "s" and "k"
		strange = strange || !capital && (from > utf8.RuneSelf || to >= utf8.RuneSelf && to < unicode.MaxRune)
	}
	for i := range a.prog.Inst {
		switch in := &a.prog.Inst[i]; in.Op {
		case syntax.InstEmptyWidth:
			a.looks = true
			for _, word := range []string{"09", "AZ", "__", "az"} {
				between(rune(word[0]), rune(word[1]))
			}
		case syntax.InstRune, syntax.InstRune1:
			for r := 0; r+1 < len(in.Rune); r += 2 {
				between(in.Rune[r], in.Rune[r+1])
			}
			if len(in.Rune) == 1 {
				between(in.Rune[0], in.Rune[0])
				for c := unicode.SimpleFold(in.Rune[0]); c != in.Rune[0]; c = unicode.SimpleFold(c) {
					between(c, c)
				}
			}
		}
	}
	slices.Sort(a.kinds)
	a.kinds = slices.DeleteFunc(slices.Compact(a.kinds), func(c rune) bool { return c > utf8.RuneSelf })
	return !strange
}

// follow returns the instructions for letters that come next, and whether the text may end here.
func (a *automaton) follow(p place, next rune) (letters []uint32, ends bool) {
	seen, given := map[uint32]bool{}, syntax.EmptyOpContext(p.before, next)
	todo := slices.Clone(p.at)
	for len(todo) > 0 {
		pc := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if seen[pc] {
			continue
		}
		seen[pc] = true
		switch in := &a.prog.Inst[pc]; in.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			todo = append(todo, in.Out, in.Arg)
		case syntax.InstCapture, syntax.InstNop:
			todo = append(todo, in.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(in.Arg)&^given == 0 {
				todo = append(todo, in.Out)
			}
		case syntax.InstMatch:
			ends = true
		case syntax.InstFail:
		default:
			letters = append(letters, pc)
		}
	}
	return letters, ends
}

// leave returns what leads from a place to others, and to the end of a text that does not fit.
func (a *automaton) leave(p place) map[int]string {
	to := map[int][]rune{}
	for i, from := range a.kinds {
		if from == '\n' {
			continue
		}
		last := rune(unicode.MaxRune)
		if i+1 < len(a.kinds) {
			last = a.kinds[i+1] - 1
		}
		next := place{before: ' '}
		if a.looks && syntax.IsWordChar(from) {
			next.before = 'a'
		}
		letters, _ := a.follow(p, from)
		for _, pc := range letters {
			if in := &a.prog.Inst[pc]; in.MatchRune(from) && !slices.Contains(next.at, in.Out) {
				next.at = append(next.at, in.Out)
			}
		}
		slices.Sort(next.at)
		n := end // whatever comes, it does not fit
		if len(next.at) > 0 {
			n = a.number(next)
		}
		if had := to[n]; len(had) > 0 && (had[len(had)-1] == from-1 || had[len(had)-1] == '\n'-1 && from == '\n'+1) {
			had[len(had)-1] = last
		} else {
			to[n] = append(had, from, last)
		}
	}
	ways := map[int]string{}
	for n, letters := range to {
		ways[n] = oneOf(letters)
	}
	if other, ok := ways[end]; ok {
		ways[end] = other + ".*"
	}
	if _, ends := a.follow(p, end); !ends {
		add(ways, end, "")
	}
	return ways
}

// oneOf is an expression for a letter in one of the ranges.
func oneOf(ranges []rune) string {
	start, more := "[", ranges[len(ranges)-1] == unicode.MaxRune
	if more { // name those that are left out
		start, ranges = "[^", append([]rune{-1}, ranges[:len(ranges)-1]...)
		for i := range ranges {
			ranges[i] += 1 - 2*rune(i%2)
		}
	}
	var b strings.Builder
	for i := 0; i < len(ranges); i += 2 {
		if ranges[i] <= ranges[i+1] {
			fmt.Fprintf(&b, `\x%02x-\x%02x`, ranges[i], ranges[i+1])
		}
	}
	if b.Len() == 0 {
		return "."
	}
	return start + b.String() + "]"
}

// add adds one more way to a place.
func add(ways map[int]string, to int, way string) {
	if known, ok := ways[to]; ok {
		way = known + "|" + way
	}
	ways[to] = way
}

// join leaves out one place after the other, until only the way from the first one to the end is left.
func (a *automaton) join() string {
	for n := len(a.ways) - 1; ; n-- {
		again := ""
		if loop, ok := a.ways[n][n]; ok {
			again = "(?:" + loop + ")*"
			delete(a.ways[n], n)
		}
		if n == 0 {
			rest, ok := a.ways[0][end]
			if !ok {
				return nothing
			}
			return again + "(?:" + rest + ")"
		}
		for before := range n {
			first, ok := a.ways[before][n]
			if !ok {
				continue
			}
			delete(a.ways[before], n)
			for to, second := range a.ways[n] {
				add(a.ways[before], to, "(?:"+first+")"+again+"(?:"+second+")")
				if len(a.ways[before][to]) > maxOthers {
					return ""
				}
			}
		}
	}
}
