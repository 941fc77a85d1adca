package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// errorsPage gets a list of all errors of the HTTP API, made from the source of the packages in errorsFrom.
const errorsPage = "docs/errors.md"

var errorsFrom = []string{"agent/api/http", "agent/api/endpoint", "agent/api/call"}

// makers are the functions and types of those packages that make an error, with its status.
var makers = map[string]string{"BadRequest": "400", "notFound": "404", "userError": "500"}

// verb is a place in a text where a value stands.
var verb = regexp.MustCompile(`%[-+#]?[a-z]`)

// allErrors lists the errors as a table.
func allErrors(root fs.FS) ([]byte, error) {
	var files []string
	for _, dir := range errorsFrom {
		some, err := fs.Glob(root, path.Join(dir, "*.go"))
		if err != nil {
			return nil, err
		}
		files = append(files, some...)
	}
	found := map[string]bool{}
	for _, name := range files {
		source, err := fs.ReadFile(root, name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if status, text := errorIn(n); len(text) > 4 {
				text = strings.ReplaceAll(verb.ReplaceAllString(text, "…"), "|", `\|`)
				found[fmt.Sprintf("| %s | `%s` |\n", status, strings.ReplaceAll(text, "`", "'"))] = true
			}
			return true
		})
	}
	var b bytes.Buffer
	b.WriteString("\n## All errors of the HTTP API\n\n| status | text |\n|---|---|\n")
	for _, row := range slices.Sorted(maps.Keys(found)) {
		b.WriteString(row)
	}
	return b.Bytes(), nil
}

// errorIn returns the status and the text of the error that an expression makes; nothing if it makes none.
func errorIn(n ast.Node) (status, text string) {
	var maker ast.Expr
	var arguments []ast.Expr
	switch n := n.(type) {
	case *ast.CallExpr:
		maker, arguments = n.Fun, n.Args
	case *ast.CompositeLit:
		maker, arguments = n.Type, n.Elts
	}
	if len(arguments) == 0 {
		return "", ""
	}
	if nameOf(maker) == "NewError" && len(arguments) == 2 {
		return codes[strings.Replace(nameOf(arguments[0]), "status", "Status", 1)], literal(arguments[1])
	}
	if status = makers[nameOf(maker)]; status == "" {
		return "", ""
	}
	return status, literal(arguments[0])
}

// nameOf returns an identifier without its package; empty: the expression is none.
func nameOf(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	}
	return ""
}

var codes = map[string]string{"StatusBadRequest": "400", "StatusUnauthorized": "401", "StatusForbidden": "403",
	"StatusNotFound": "404", "StatusMethodNotAllowed": "405", "StatusRequestEntityTooLarge": "413",
	"StatusTooManyRequests": "429", "StatusInternalServerError": "500", "StatusNotImplemented": "501",
	"StatusServiceUnavailable": "503"}

// literal is the text of an expression, with "…" for what is only known when the program runs.
func literal(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(x.Value)
		return text
	case *ast.BinaryExpr:
		return literal(x.X) + literal(x.Y)
	case *ast.CallExpr:
		if f, ok := x.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "Sprintf" {
			return literal(x.Args[0])
		}
	}
	return "…"
}
