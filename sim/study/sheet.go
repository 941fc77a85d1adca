package study

import (
	"encoding/csv"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// sheet is the layout of a file of latencies: which cell belongs to which regions, and what the file says besides.
type sheet struct {
	regions []string
	places  map[string]int    // of the regions, by their spelling
	cells   map[[2]int]string // from a region to a region; a blank cell is left out
	header  []string          // what the header says, apart from the regions
	notes   []string          // titles, footnotes, and then comments

	pairs     bool  // it has a row for each pair of regions
	unlabeled bool  // its rows do not start with their regions
	short     error // about a row that lacks cells, as only those of a triangle may
}

var (
	punctuation = regexp.MustCompile(`[^\pL\pN]`)
	blankCell   = regexp.MustCompile(`^([-–—]*|None|(?i:n/?a|#n/a|nan|null|x))$`)
	ruler       = regexp.MustCompile(`(?m)^[ |+:=-]*[-=]{2}[ |+:=-]*$`)
	comment     = regexp.MustCompile(`(?m)^#.*`)
	nestedLists = regexp.MustCompile(`^\s*(array\()?\[\s*\[`)
	listEnds    = regexp.MustCompile(`array\(|\[|\][,)]?`)
	wholeNumber = regexp.MustCompile(`^\d+$`)
	bracketed   = regexp.MustCompile(`^(.+?) *([(\[].*[)\]])$`)
	fromColumn  = regexp.MustCompile(`(?i)^(from|source|src|origin|sender)([ _-]?region)?$`)
	unitColumn  = regexp.MustCompile(`(?i)^units?$`)
	toColumn    = regexp.MustCompile(`(?i)^(to|destination|dest|dst|target|receiver)([ _-]?region)?$`)
)

// spelling is equal for "US East" and "us-east".
func spelling(region string) string {
	return punctuation.ReplaceAllString(strings.ToLower(norm.NFC.String(region)), "")
}

func isBlank(cell string) bool { return blankCell.MatchString(cell) }

// isText tells whether a cell is neither a latency nor a sign for a missing one.
func isText(cell string) bool { return !isBlank(cell) && !isLatency(cell) }

func filled(row []string) []string {
	return slices.DeleteFunc(slices.Clone(row), func(cell string) bool { return cell == "" })
}

func each(cells []string, ok func(string) bool) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return !ok(cell) })
}

func hasName(names []string, name string) bool {
	wanted := spelling(name)
	return slices.ContainsFunc(names, func(n string) bool { return spelling(n) == wanted })
}

// readSheet finds the table of a file, as people, spreadsheets, NumPy, pandas, R and Markdown write it.
func readSheet(text string) (*sheet, error) {
	s := &sheet{places: map[string]int{}, cells: map[[2]int]string{}}
	if nestedLists.MatchString(text) {
		text = listEnds.ReplaceAllString(text, "\n")
	}
	rows := s.cutTitles(splitRows(ruler.ReplaceAllString(text, "")))
	rows, lone := s.cutNotes(rows)
	s.notes = append(s.notes, comment.FindAllString(text, -1)...)
	if len(rows) == 0 || len(rows)+len(lone) < 2 || len(filled(rows[0])) < 2 && isText(rows[0][0]) {
		return nil, errors.New("the file has no matrix: write a header such as from,a,b and a row for each region")
	}
	head, body := rows[0], slices.Concat(rows[1:], lone)
	if len(head) == len(body) && len(body[0]) == len(head)+1 && hasName(head, body[0][0]) {
		head = slices.Insert(head, 0, "") // R and pandas print no corner
	}
	switch {
	case !slices.ContainsFunc(head, isText) && !numbersRegions(head, body):
		if counts(head) && len(body) == len(head) {
			return s, s.readUnlabeled(head, body)
		}
		return s, s.readUnlabeled(nil, rows)
	case hasName(head[1:], body[0][0]) && !hasPairs(rows):
		return s, s.readGrid(head, body)
	case hasPairs(rows[1:]) || slices.ContainsFunc(head, toColumn.MatchString):
		return s, s.readPairs(rows)
	case !isText(body[0][0]):
		return s, s.readUnlabeled(head, body)
	}
	return s, s.readGrid(head, body)
}

// splitRows uses the separator that gives the most latencies. Spaces separate only if nothing else does.
func splitRows(text string) (best [][]string) {
	most := 0
	for _, separator := range "\t;|, " {
		if separator == ' ' && most > 0 {
			break
		}
		r := csv.NewReader(strings.NewReader(text))
		r.Comma, r.Comment, r.FieldsPerRecord, r.LazyQuotes = separator, '#', -1, true
		r.TrimLeadingSpace = separator != '\t'
		rows, _ := r.ReadAll() // lazy quotes leave no error
		latencies := 0
		for _, row := range rows {
			for i := range row {
				if row[i] = strings.Trim(strings.TrimSpace(row[i]), "*`"); len(row) > 1 && isLatency(row[i]) {
					latencies++
				}
			}
		}
		if latencies > most {
			best, most = rows, latencies
		}
	}
	return slices.DeleteFunc(best, func(row []string) bool { return strings.Trim(strings.Join(row, ""), "-") == "" })
}

// cutTitles takes the rows above the header as notes. A title may contain the separator.
func (s *sheet) cutTitles(rows [][]string) [][]string {
	start := -1
	for i, row := range rows {
		if len(filled(row)) < 2 {
			continue
		}
		named := start >= 0 && hasName(filled(rows[start]), filled(row)[0])
		if start >= 0 && (named || namesPairs(rows[start]) || isUnits(row) || slices.ContainsFunc(row, isLatency)) {
			break
		}
		start = i
	}
	// A lower triangle without names starts with a single 0.
	if start > 0 && !slices.ContainsFunc(slices.Concat(rows[start-1:start+1]...), isText) &&
		len(filled(rows[start])) == 2 {
		start--
	}
	for _, row := range rows[:max(start, 0)] {
		s.note(row)
	}
	return rows[max(start, 0):]
}

// namesPairs tells whether a row is the header of a list of pairs.
func namesPairs(row []string) bool {
	return slices.ContainsFunc(row, fromColumn.MatchString) && slices.ContainsFunc(row, toColumn.MatchString)
}

// isUnits tells whether a row has the same unit below each region.
func isUnits(row []string) bool {
	cells := slices.Compact(filled(row[1:]))
	return len(cells) == 1 && isText(cells[0]) && says(cells[0])
}

func (s *sheet) note(row []string) {
	s.notes = append(s.notes, strings.Join(slices.Compact(filled(row)), " "))
}

// cutNotes removes the notes below the header, and empty columns. It sets rows apart that only name a region.
func (s *sheet) cutNotes(rows [][]string) (table, lone [][]string) {
	used := map[int]bool{}
	for i, row := range rows {
		cells := filled(row)
		switch named := i > 0 && hasName(filled(rows[0]), cells[0]); {
		case i == 0, namesPairs(rows[0]) && len(row) == len(rows[0]) && len(cells) > 1:
		case len(cells) == 1 && named:
			lone = append(lone, cells)
			continue
		case len(cells) == 1 && (isText(cells[0]) || slices.ContainsFunc(rows[0], isText)),
			!named && !slices.ContainsFunc(row, isLatency) && (i == 1 || !hasPairs(rows[1:2])):
			s.note(row)
			continue
		}
		for column, cell := range row {
			used[column] = used[column] || cell != ""
		}
		table = append(table, row)
	}
	for i, row := range table {
		table[i] = nil
		for column, cell := range row {
			if used[column] {
				table[i] = append(table[i], cell)
			}
		}
	}
	return table, lone
}

// counts tells whether cells are the whole numbers from 0 or 1 on.
func counts(cells []string) bool {
	first := slices.Index([]string{"0", "1"}, cells[0])
	for i, cell := range cells {
		if cell != strconv.Itoa(first+i) {
			return false
		}
	}
	return true
}

// numbersRegions tells whether a first row of numbers is a header. If its corner is blank, it may also be the first row
// of a matrix without names, but then the whole diagonal is blank.
func numbersRegions(head []string, body [][]string) bool {
	startsRow := func(name string, row []string) bool { return name == row[0] }
	if len(head) > 2 && counts(head) && slices.EqualFunc(head[1:], body, startsRow) {
		return true // the corner is counted too, and the rows have the same numbers
	}
	if len(head) < 2 || !isBlank(head[0]) || !each(head[1:], wholeNumber.MatchString) {
		return false
	}
	for i, row := range body {
		if i+1 < len(row) && !isBlank(row[i+1]) {
			return true
		}
	}
	return counts(head[1:])
}

// hasPairs tells whether each row starts with two names.
func hasPairs(rows [][]string) bool {
	return !slices.ContainsFunc(rows, func(row []string) bool { return len(row) < 3 || isLatency(row[1]) }) &&
		slices.ContainsFunc(rows, func(row []string) bool { return isText(row[1]) && isLatency(row[len(row)-1]) })
}

// place returns the index of a region, which it adds if it is new.
func (s *sheet) place(region string) int {
	i, known := s.places[spelling(region)]
	if !known {
		i, s.regions = len(s.regions), append(s.regions, region)
		s.places[spelling(region)] = i
	}
	return i
}

// setRegions refuses a name that occurs twice.
func (s *sheet) setRegions(names []string) error {
	for i, name := range names {
		if s.place(name) != i {
			return fmt.Errorf("the header has the region %q twice", name)
		}
	}
	return nil
}

func (s *sheet) setRow(from int, cells []string) error {
	if len(cells) != len(s.regions) {
		s.short = fmt.Errorf("row %q has %d latencies for %d regions", s.regions[from], len(cells), len(s.regions))
	}
	if len(cells) > len(s.regions) {
		return s.short
	}
	for to, cell := range cells {
		if !isBlank(cell) {
			s.cells[[2]int{from, to}] = cell
		}
	}
	return nil
}

// readGrid reads a header that names the regions after a corner, and rows that start with a region.
func (s *sheet) readGrid(head []string, body [][]string) error {
	s.header = head[:1]
	labels := map[string]bool{}
	for _, row := range body {
		labels[spelling(row[0])] = true
	}
	names := slices.Clone(head[1:])
	for i, name := range names {
		if m := bracketed.FindStringSubmatch(name); m != nil && !labels[spelling(name)] && says(m[2]) {
			names[i], s.header = m[1], append(slices.Clip(s.header), m[2])
		}
	}
	if err := s.setRegions(names); err != nil {
		return err
	}
	seen := make([]bool, len(names))
	for _, row := range body {
		from, known := s.places[spelling(row[0])]
		switch {
		case len(row) == 1 && (!known || seen[from]): // a heading between the rows
			s.note(row)
			continue
		case !known:
			return fmt.Errorf("a row starts with %q, which is none of the header's regions %q", row[0], names)
		case seen[from]:
			return fmt.Errorf("region %q has two rows", row[0])
		}
		seen[from] = true
		if err := s.setRow(from, row[1:]); err != nil {
			return err
		}
	}
	if i := slices.Index(seen, false); i >= 0 {
		return fmt.Errorf("region %q has no row of its own", names[i])
	}
	return nil
}

// readUnlabeled reads rows that have only latencies. The regions get numbers, unless there is a name for each column.
func (s *sheet) readUnlabeled(names []string, rows [][]string) error {
	if title := strings.Join(names, " "); says(title) {
		s.notes, names = append(s.notes, title), nil
	}
	for i := len(names); names == nil && i < len(rows); i++ {
		s.place(strconv.Itoa(i + 1))
	}
	if err := s.setRegions(names); err != nil {
		return err
	}
	s.unlabeled = true
	width := len(slices.MaxFunc(rows, func(a, b []string) int { return len(a) - len(b) }))
	if width != len(rows) || width != len(s.regions) {
		return fmt.Errorf("%d rows of %d latencies are no matrix of %d regions: %s", len(rows), width, len(s.regions),
			labelRows)
	}
	for from, row := range rows {
		if err := s.setRow(from, row); err != nil {
			return err
		}
	}
	return nil
}

const labelRows = "write a header such as from,a,b, and start each row with its region"

// readPairs reads a row for each pair of regions, such as a,b,60. The header is optional.
func (s *sheet) readPairs(rows [][]string) error {
	head := []string{"from", "to", "latency"}
	if !slices.ContainsFunc(rows[0], isLatency) {
		head, rows = rows[0], rows[1:]
	}
	from, to := slices.IndexFunc(head, fromColumn.MatchString), slices.IndexFunc(head, toColumn.MatchString)
	if from < 0 || to < 0 {
		from, to = 0, 1
	}
	var others []int
	for i, name := range head {
		if i != from && i != to && (name != "" || i > 0) { // pandas writes an index without a name
			others = append(others, i)
		}
	}
	if len(others) > 1 {
		others = slices.DeleteFunc(others, func(i int) bool { return !says(head[i]) && spelling(head[i]) != "latency" })
	}
	if len(others) != 1 || slices.ContainsFunc(head, unitColumn.MatchString) {
		return fmt.Errorf("the header is %q: keep three columns, such as from,to,ms", head)
	}
	s.pairs, s.header = true, []string{head[others[0]]}
	for _, row := range rows {
		if len(row) != len(head) || row[from] == "" || row[to] == "" {
			return fmt.Errorf("the row %q needs two regions and one latency", row)
		}
		pair := [2]int{s.place(row[from]), s.place(row[to])}
		if _, twice := s.cells[pair]; twice {
			return fmt.Errorf("two rows go from %q to %q: keep one", row[from], row[to])
		}
		if cell := row[others[0]]; !isBlank(cell) {
			s.cells[pair] = cell
		}
	}
	if len(s.cells) == 0 {
		return errors.New("the file has no latencies: write rows such as a,b,35")
	}
	return nil
}
