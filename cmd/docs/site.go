package main

import (
	"bytes"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
)

// home is the page with the contents. Its headings and lists are also the navigation of all pages.
const home = "docs/README.md"

//go:embed page.html style.css site.js rank.js
var assets embed.FS

var layout = template.Must(template.ParseFS(assets, "page.html"))

// markdown reads pages as GitHub does.
var markdown = goldmark.New(goldmark.WithExtensions(extension.GFM),
	goldmark.WithParserOptions(parser.WithAutoHeadingID()), goldmark.WithRendererOptions(html.WithUnsafe()))

// page is a Markdown file of the repository.
type page struct {
	path, title string
	source      []byte
	tree        ast.Node
	anchors     map[string]bool
}

// site is what is known while all files are built.
type site struct {
	root   fs.FS
	pages  map[string]*page
	extra  map[string]bool // other files that pages link to
	broken []error
	nav    []section
}

// section is a heading of the contents with its links, by the paths of their pages.
type section struct {
	Title string
	Links []link
}

type link struct {
	Title, URL string
	Here       bool
}

// build returns the files of the site by name. Links that lead nowhere are an error.
func build(root fs.FS) (map[string][]byte, error) {
	s := &site{root: root, pages: map[string]*page{}, extra: map[string]bool{}}
	if err := s.read(); err != nil {
		return nil, err
	}
	contents := s.pages[home]
	if contents == nil {
		return nil, fmt.Errorf("there is no %s here: run this in the repository, or name it with -root", home)
	}
	for _, name := range slices.Sorted(maps.Keys(s.pages)) {
		s.resolve(s.pages[name])
	}
	if s.broken != nil {
		return nil, errors.Join(s.broken...)
	}
	s.nav = s.navigation(contents)
	s.addPlayground()
	return s.files()
}

// read parses all pages.
func (s *site) read() error {
	return fs.WalkDir(s.root, ".", func(name string, d fs.DirEntry, err error) error {
		hidden := len(name) > 1 && strings.HasPrefix(path.Base(name), ".") || path.Base(name) == "testdata"
		switch {
		case err != nil:
			return err
		case d.IsDir() && hidden:
			return fs.SkipDir
		case path.Ext(name) != ".md":
			return nil
		}
		source, err := fs.ReadFile(s.root, name)
		if err != nil {
			return err
		}
		if name == errorsPage {
			list, err := allErrors(s.root)
			if err != nil {
				return err
			}
			source = append(source, list...)
		}
		s.pages[name] = parse(name, source)
		return nil
	})
}

// parse reads a page. Its title is its first heading.
func parse(name string, source []byte) *page {
	p := &page{path: name, title: name, source: source, anchors: map[string]bool{}}
	context := parser.NewContext(parser.WithIDs(ids(p.anchors)))
	p.tree = markdown.Parser().Parse(text.NewReader(source), parser.WithContext(context))
	if first, ok := p.tree.FirstChild().(*ast.Heading); ok {
		p.title = plain(first, source)
	}
	return p
}

// files renders everything.
func (s *site) files() (map[string][]byte, error) {
	out := map[string][]byte{}
	for _, name := range []string{"style.css", "site.js", "rank.js"} {
		out[name], _ = assets.ReadFile(name)
	}
	for name := range s.extra {
		content, err := fs.ReadFile(s.root, name)
		if err != nil {
			return nil, err
		}
		out[served(name)] = content
	}
	index := []entry{}
	for _, name := range slices.Sorted(maps.Keys(s.pages)) {
		p := s.pages[name]
		tables := p.tables()
		index = append(index, p.entries(s.weight(p), tables)...)
		content, err := s.render(p, tables)
		if err != nil {
			return nil, err
		}
		out[served(name)] = content
	}
	var err error
	out["search.json"], err = json.Marshal(index)
	return out, err
}

// render returns the HTML of a page.
func (s *site) render(p *page, tables map[ast.Node]*table) ([]byte, error) {
	for _, t := range tables {
		if t.description() <= 0 {
			continue
		}
		if err := t.asList(p.source); err != nil {
			return nil, err
		}
	}
	var body, whole bytes.Buffer
	if err := markdown.Renderer().Render(&body, p.source, p.tree); err != nil {
		return nil, err
	}
	// Markdown has no tables without a head. An empty head says nothing, and screen readers would read it.
	text := strings.ReplaceAll(body.String(), "<th></th>", "<td></td>")
	err := layout.Execute(&whole, map[string]any{"Title": p.title, "Body": template.HTML(text), "Nav": s.around(p),
		"Sections": p.sections(), "Root": strings.Repeat("../", strings.Count(p.path, "/"))})
	return whole.Bytes(), err
}

// around is the navigation as a page shows it, with links relative to the page.
func (s *site) around(p *page) []section {
	up := strings.Repeat("../", strings.Count(p.path, "/"))
	var out []section
	for _, part := range s.nav {
		here := section{Title: part.Title}
		for _, l := range part.Links {
			here.Links = append(here.Links, link{Title: l.Title, URL: up + l.URL, Here: l.URL == served(p.path)})
		}
		out = append(out, here)
	}
	return out
}

// served is the name under which the site has a file of the repository.
func served(name string) string {
	switch folder, file := path.Split(name); {
	case file == "README.md":
		return folder + "index.html"
	case path.Ext(name) == ".md":
		return strings.TrimSuffix(name, ".md") + ".html"
	case slices.Contains([]string{".svg", ".png"}, path.Ext(name)), isPlayground(name):
		return name
	}
	return name + ".txt" // a browser shows it
}
