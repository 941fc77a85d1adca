package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"

	"concord/catalog/acl"
	"concord/internal/text/hcltext"
)

// Warning is about a word of the rules that has no effect. Its Message is short and in ASCII, so it fits into a header.
type Warning struct {
	Line, Column int // 0 in JSON
	Message      string
}

// maxWarnings bounds the warnings about one text.
const maxWarnings = 5

// Ignored warns of the first words that Parse skips, each once. Most are misspelt, and a misspelt deny denies nothing.
func Ignored(text string) (all []Warning) {
	warn := func(item *ast.ObjectItem, what string) {
		if len(all) == maxWarnings {
			return
		}
		message := fmt.Sprintf("The unknown %s %+.32q is ignored: it neither grants nor denies anything", what, wordOf(item))
		if !slices.ContainsFunc(all, func(w Warning) bool { return w.Message == message }) {
			all = append(all, Warning{item.Pos().Line, item.Pos().Column, message})
		}
	}
	_ = hcltext.Read(text, hcltext.MaxDepth, func(root *ast.ObjectList) error { // Parse reports the errors
		for _, item := range root.Items {
			if kind := kindOf(wordOf(item)); kind == "" {
				warn(item, "kind of rule")
			} else {
				for _, field := range unknownFields(item.Val, kind) {
					warn(field, "field")
				}
			}
		}
		return nil
	})
	return all
}

func wordOf(item *ast.ObjectItem) string {
	word, _ := item.Keys[0].Token.Value().(string)
	return word
}

// kindOf returns the resource that a word has rules for; empty: none.
func kindOf(word string) acl.Resource {
	for _, kind := range slices.Concat(acl.Named, acl.Scalars) {
		if strings.EqualFold(word, string(kind)) ||
			slices.Contains(acl.Named, kind) && strings.EqualFold(word, string(kind)+"_prefix") {
			return kind
		}
	}
	return ""
}

// unknownFields returns what parseRule skips in the blocks of a kind.
func unknownFields(blocks ast.Node, kind acl.Resource) (fields []*ast.ObjectItem) {
	ast.Walk(blocks, func(n ast.Node) (ast.Node, bool) {
		block, ok := n.(*ast.ObjectList)
		if !ok || !hasPolicy(block) {
			return n, true
		}
		for _, item := range block.Items {
			word := wordOf(item)
			if !strings.EqualFold(word, "policy") && (kind != acl.Service || !strings.EqualFold(word, "intentions")) {
				fields = append(fields, item)
			}
		}
		return n, false
	})
	return fields
}
