package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/ast"
)

// resolve turns the links of a page, which lead to files of the repository, into links to files of the site.
func (s *site) resolve(p *page) {
	_ = ast.Walk(p.tree, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Link:
			n.Destination = []byte(s.target(p, string(n.Destination)))
		case *ast.Image:
			n.Destination = []byte(s.target(p, string(n.Destination)))
		}
		return ast.WalkContinue, nil
	})
}

// target returns where a link leads on the site, and notes links that lead nowhere.
func (s *site) target(p *page, destination string) string {
	u, err := url.Parse(destination)
	if err != nil || u.Scheme != "" || u.Host != "" {
		return destination
	}
	name := p.path
	if u.Path != "" {
		name = path.Join(path.Dir(p.path), u.Path)
	}
	info, err := fs.Stat(s.root, name)
	if err == nil && info.IsDir() {
		name = s.folder(name)
	}
	to := s.pages[name]
	switch {
	case err != nil:
		s.broken = append(s.broken, fmt.Errorf("%s links to %s, which does not exist", p.path, destination))
	case to == nil:
		s.extra[name] = true
	case u.Fragment != "" && !to.anchors[u.Fragment]:
		s.broken = append(s.broken, fmt.Errorf("%s links to %s, and there is no such heading", p.path, destination))
	}
	if u.Path == "" {
		return destination
	}
	out := strings.Repeat("../", strings.Count(p.path, "/")) + served(name)
	if u.Fragment != "" {
		out += "#" + u.Fragment
	}
	return out
}

// folder returns the page about a folder. If it has none, that is the list of its pages.
func (s *site) folder(name string) string {
	about := path.Join(name, "README.md")
	if s.pages[about] == nil {
		s.pages[about] = s.list(name)
	}
	return about
}

// list makes a page with links to those in a folder.
func (s *site) list(folder string) *page {
	var b bytes.Buffer
	fmt.Fprintf(&b, "# %s\n\n", folder)
	for _, name := range slices.Sorted(maps.Keys(s.pages)) {
		if path.Dir(name) == folder {
			fmt.Fprintf(&b, "- [%s](%s)\n", s.pages[name].title, path.Base(name))
		}
	}
	p := parse(path.Join(folder, "README.md"), b.Bytes())
	s.resolve(p)
	return p
}

// ids are the anchors of a page's headings, which are those of GitHub.
type ids map[string]bool

// linkTarget matches the end of a link. Only the text of a link is part of an anchor.
var linkTarget = regexp.MustCompile(`\]\([^)]*\)`)

// Generate makes the anchor of a heading.
func (i ids) Generate(heading []byte, _ ast.NodeKind) []byte {
	base := strings.Map(func(c rune) rune {
		switch {
		case c == ' ':
			return '-'
		case c == '-', c == '_', unicode.IsLetter(c), unicode.IsDigit(c):
			return unicode.ToLower(c)
		}
		return -1
	}, linkTarget.ReplaceAllString(string(heading), ""))
	return []byte(i.unique(base))
}

// unique takes an anchor, and adds a number if the page has it already.
func (i ids) unique(base string) string {
	id := base
	for n := 1; i[id]; n++ {
		id = fmt.Sprintf("%s-%d", base, n)
	}
	i[id] = true
	return id
}

// Put notes an anchor that the text gives itself.
func (i ids) Put(id []byte) { i[string(id)] = true }
