package main

import (
	"slices"
	"strings"

	"github.com/yuin/goldmark/ast"
)

// entry is what the search knows of a heading and the text below it, or of a row of a table.
type entry struct {
	URL  string `json:"u"`
	Page string `json:"p"`
	Head string `json:"h"`
	Text string `json:"t"`
	// Weight is greater for pages near the beginning of the contents, and 0 for those that it does not have.
	Weight int `json:"w"`
	// Key is the cell that names a row, and Names are the settings, flags or errors that the row is about.
	Key   string   `json:"k,omitempty"`
	Names []string `json:"n,omitempty"`
	// Reference marks the row that defines these names. Other rows only mention them.
	Reference bool `json:"r,omitempty"`
}

// heading is an item in the list of a page's sections.
type heading struct {
	Title, Anchor string
	Below         []heading
}

// weight tells how early a page comes in the contents.
func (s *site) weight(p *page) int {
	for i, part := range s.nav {
		if slices.ContainsFunc(part.Links, func(l link) bool { return l.URL == served(p.path) }) {
			return len(s.nav) - i
		}
	}
	return 0
}

// entries returns those of a page: one for each section, and one for each row that has an anchor.
func (p *page) entries(weight int, tables map[ast.Node]*table) []entry {
	sections := []entry{{URL: served(p.path), Page: p.title, Weight: weight}}
	var rows []entry
	for _, n := range children(p.tree) {
		last := &sections[len(sections)-1]
		add := func(n ast.Node) { last.Text = strings.TrimSpace(last.Text + " " + plain(n, p.source)) }
		if h, ok := n.(*ast.Heading); ok && h.Level > 1 {
			sections = append(sections, entry{URL: served(p.path) + "#" + anchorOf(h), Page: p.title, Head: plain(h, p.source),
				Weight: weight})
			continue
		}
		t := tables[n]
		if t == nil {
			add(n)
			continue
		}
		for _, r := range t.rows {
			if r.anchor == "" {
				add(r.cells[0].Parent())
				continue
			}
			rows = append(rows, entry{URL: served(p.path) + "#" + r.anchor, Page: p.title, Head: last.Head, Weight: weight,
				Text: t.text(r, p.source), Key: plain(r.cells[t.key], p.source), Names: r.names, Reference: t.isReference()})
		}
	}
	return append(sections, rows...)
}

// text returns a row without its key. The description comes first, because the search shows only the beginning.
func (t *table) text(r row, source []byte) string {
	var parts []string
	for i, cell := range r.cells {
		switch text := plain(cell, source); {
		case i == t.key || text == "":
		case i == t.description():
			parts = slices.Insert(parts, 0, text)
		default:
			parts = append(parts, text)
		}
	}
	return strings.Join(parts, " · ")
}

// sections lists the headings of a page, each with those of the next level. A single heading needs no list.
func (p *page) sections() []heading {
	var all []heading
	for _, n := range children(p.tree) {
		h, ok := n.(*ast.Heading)
		if !ok {
			continue
		}
		switch this := (heading{Title: plain(h, p.source), Anchor: anchorOf(h)}); {
		case h.Level == 2:
			all = append(all, this)
		case h.Level == 3 && all != nil && all[len(all)-1].Title != this.Title:
			all[len(all)-1].Below = append(all[len(all)-1].Below, this)
		}
	}
	if len(all) == 1 && all[0].Below == nil {
		return nil
	}
	return all
}

func anchorOf(h *ast.Heading) string {
	id, _ := h.AttributeString("id")
	anchor, _ := id.([]byte)
	return string(anchor)
}

// plain returns the text in a node, with single spaces.
func plain(n ast.Node, source []byte) string {
	var b strings.Builder
	_ = ast.Walk(n, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		switch n := n.(type) {
		case *ast.Text:
			if entering {
				b.Write(n.Value(source))
				if n.SoftLineBreak() {
					b.WriteByte(' ')
				}
			}
		case *ast.CodeBlock, *ast.FencedCodeBlock:
			if entering {
				b.Write(n.Lines().Value(source))
			}
		}
		if !entering && n.Type() == ast.TypeBlock {
			b.WriteByte(' ')
		}
		return ast.WalkContinue, nil
	})
	return strings.Join(strings.Fields(b.String()), " ")
}

// navigation reads the contents: each heading, and the links below it.
func (s *site) navigation(contents *page) []section {
	var out []section
	_ = ast.Walk(contents.tree, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		switch n := n.(type) {
		case *ast.Heading:
			if entering && n.Level == 2 {
				out = append(out, section{Title: plain(n, contents.source)})
			}
		case *ast.Link:
			if _, item := n.Parent().Parent().(*ast.ListItem); entering && item && out != nil && n.PreviousSibling() == nil {
				last := &out[len(out)-1]
				url := strings.TrimPrefix(string(n.Destination), "../")
				last.Links = append(last.Links, link{Title: plain(n, contents.source), URL: url})
			}
		}
		return ast.WalkContinue, nil
	})
	return out
}
