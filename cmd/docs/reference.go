package main

import (
	"bytes"
	"fmt"
	"html"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark/ast"
	east "github.com/yuin/goldmark/extension/ast"
)

// table is a table of a page. It is a reference if it has a column "description", or the column "text" of errors.
type table struct {
	node    *east.Table
	columns []string
	// key is the column that names a row.
	key  int
	rows []row
}

// row is a row of a table. If its key is code, such as a setting, a flag or an error, it has an anchor and names.
type row struct {
	cells  []ast.Node
	anchor string
	names  []string
}

// aliasColumns have other names of a row's key.
var aliasColumns = []string{"flag", "in the API"}

func (t *table) description() int { return slices.Index(t.columns, "description") }

func (t *table) isReference() bool { return t.description() > 0 || t.key > 0 }

// tables reads the tables of a page, and gives their rows anchors. GitHub has no such anchors, so pages cannot link to
// them, and they yield to those of the headings and of the layout.
func (p *page) tables() map[ast.Node]*table {
	taken := ids{"text": true, "found": true}
	maps.Copy(taken, p.anchors)
	all, section := map[ast.Node]*table{}, ""
	for _, n := range children(p.tree) {
		switch n := n.(type) {
		case *ast.Heading:
			section = anchorOf(n)
		case *east.Table:
			t := &table{node: n}
			for _, cell := range children(n.FirstChild()) {
				t.columns = append(t.columns, plain(cell, p.source))
			}
			t.key = max(0, slices.Index(t.columns, "text"))
			for _, line := range children(n)[1:] {
				r := row{cells: children(line)}
				if r.names = t.names(r, p.source); r.names != nil {
					r.anchor = taken.unique(rowAnchor(section, r.names[0]))
					line.SetAttributeString("id", []byte(r.anchor))
				}
				t.rows = append(t.rows, r)
			}
			all[n] = t
		}
	}
	return all
}

var word = regexp.MustCompile(`\w+(\.\w+)*`)

// names returns the code in the key of a row, and then its aliases. A key that is a sentence names nothing.
func (t *table) names(r row, source []byte) []string {
	var names, prose []string
	for i, cell := range r.cells {
		if i != t.key && (i < t.key || !slices.Contains(aliasColumns, t.columns[i])) {
			continue
		}
		for _, n := range children(cell) {
			if n.Kind() == ast.KindCodeSpan {
				names = append(names, plain(n, source))
			} else {
				prose = append(prose, word.FindAllString(plain(n, source), -1)...)
			}
		}
	}
	if len(prose) > len(names) && !t.isReference() {
		return nil
	}
	return names
}

// rowAnchor keeps a setting as it is written. Many commands have the same flag, so a flag follows its section.
func rowAnchor(section, name string) string {
	const maxWords = 8
	words := word.FindAllString(strings.ToLower(name), maxWords)
	if strings.HasPrefix(name, "-") || words == nil {
		words = slices.Insert(words, 0, section)
	}
	return strings.Join(words, "-")
}

// asList replaces a table that has descriptions by a list. Beside long keys, a column leaves no room for sentences.
func (t *table) asList(source []byte) error {
	var b bytes.Buffer
	b.WriteString("<dl class=\"reference\">\n")
	for _, r := range t.rows {
		cells := make([]string, len(r.cells))
		for i, cell := range r.cells {
			var content bytes.Buffer
			for _, n := range children(cell) {
				if err := markdown.Renderer().Render(&content, source, n); err != nil {
					return err
				}
			}
			cells[i] = content.String()
		}
		t.writeItem(&b, r.anchor, cells)
	}
	b.WriteString("</dl>\n")
	list := ast.NewString(b.Bytes())
	list.SetCode(true) // it is written as it is
	t.node.Parent().ReplaceChild(t.node.Parent(), t.node, list)
	return nil
}

// writeItem writes a key, its description, and then the other cells that are not empty, each with its column's name.
func (t *table) writeItem(b *bytes.Buffer, anchor string, cells []string) {
	if anchor == "" {
		fmt.Fprintf(b, "<div><dt>%s</dt>", cells[t.key])
	} else {
		fmt.Fprintf(b, `<div id="%s"><dt><a href="#%[1]s">%s</a></dt>`, anchor, cells[t.key])
	}
	fmt.Fprintf(b, "<dd>%s</dd>", cells[t.description()])
	var facts []string
	for i, cell := range cells {
		if i != t.key && i != t.description() && cell != "" {
			facts = append(facts, fmt.Sprintf("<span><i>%s:</i> %s</span>", html.EscapeString(t.columns[i]), cell))
		}
	}
	if facts != nil {
		fmt.Fprintf(b, `<dd class="facts">%s</dd>`, strings.Join(facts, " "))
	}
	b.WriteString("</div>\n")
}

func children(n ast.Node) []ast.Node {
	var all []ast.Node
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		all = append(all, child)
	}
	return all
}
