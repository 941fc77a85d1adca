package report

import "strings"

// section is a part of the results. The text and the page show the same sections.
type section struct {
	Heading string
	// Head and Rows are a table.
	Head, Rows [][]string
	// Items are a list below the table, and Lines follow the list.
	Items, Lines []string
}

// table returns a section whose first rows name the columns.
func table(heading string, rows [][]string, heads int) section {
	return section{Heading: heading, Head: rows[:heads:heads], Rows: rows[heads:]}
}

func (s section) String() string {
	var lines []string
	if s.Heading != "" {
		lines = append(lines, s.Heading+":")
	}
	if s.Head != nil {
		lines = append(lines, align(append(s.Head, s.Rows...)))
	}
	for _, text := range s.Items {
		lines = append(lines, item(text))
	}
	return strings.Join(append(lines, s.Lines...), "\n")
}
