package policy

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/token"

	"concord/catalog/acl"
	"concord/internal/text/hcltext"
	"concord/internal/text/typo"
)

// Warning is about a word of the rules that has no effect. Its Message is short and in ASCII, so it fits into a header.
type Warning struct {
	Line, Column int // 0 in JSON
	Message      string
}

// maxWarnings bounds the warnings about one text.
const maxWarnings = 5

// Ignored warns of the first words that Parse skips, each once.
func Ignored(text string) (all []Warning) {
	_ = hcltext.Read(text, hcltext.MaxDepth, func(root *ast.ObjectList) error { // Parse reports the errors
		for p := range skippedParts(root) {
			message := p.String() + " is ignored: it neither grants nor denies anything"
			if !slices.ContainsFunc(all, func(w Warning) bool { return w.Message == message }) {
				all = append(all, Warning{p.Pos().Line, p.Pos().Column, message})
			}
			if len(all) == maxWarnings {
				break
			}
		}
		return nil
	})
	return all
}

// CheckIgnored returns an error if Parse skips a part of the text that must have been meant to take effect: the part
// says deny, or its word is a slip of a known word. Place tells where the part is. New rules must pass this check, but
// stored rules need not.
func CheckIgnored(text string) (fault error) {
	_ = hcltext.Read(text, storedDepth, func(root *ast.ObjectList) error { // Parse reports the errors
		for p := range skippedParts(root) {
			if fault = p.check(); fault != nil {
				return nil
			}
		}
		// The library stops reading JSON at a missing comma or an extra brace, and reports no error.
		if strings.HasPrefix(strings.TrimSpace(text), "{") && len(denyInJSON.FindAllString(text, -1)) > denials(root) {
			fault = wrong(token.Pos{}, "The JSON has a syntax error, so a deny after that error denies nothing: "+
				"look for a missing comma or an extra brace")
		}
		return nil
	})
	return fault
}

var denyInJSON = regexp.MustCompile(`(?i):\s*"deny"`)

// denials counts the values that say deny.
func denials(in ast.Node) (count int) {
	ast.Walk(in, func(n ast.Node) (ast.Node, bool) {
		if value, ok := n.(*ast.LiteralType); ok && strings.EqualFold(value.Token.Text, `"deny"`) {
			count++
		}
		return n, true
	})
	return count
}

// skipped is a part of the rules that has no effect.
type skipped struct {
	*ast.ObjectItem
	what  string
	known []string // the words that have an effect in its place
}

func (p skipped) String() string {
	return fmt.Sprintf("The unknown %s %+.32q", p.what, wordOf(p.ObjectItem))
}

func (p skipped) check() error {
	word := strings.ToLower(wordOf(p.ObjectItem))
	if i := slices.IndexFunc(p.known, func(known string) bool { return typo.Slip(word, known) }); i >= 0 {
		return wrong(p.Pos(), "%v has no effect: write %q", p, p.known[i])
	}
	if word != "deny" && denials(p.Val) == 0 {
		return nil
	}
	if place := strings.TrimSuffix(word, "_prefix"); place == "namespace" || place == "partition" {
		return wrong(p.Pos(), "%v has a deny that denies nothing, because only Consul Enterprise has %ss: "+
			"move the rule out of the block, or remove it", p, place)
	}
	return wrong(p.Pos(), "%v has a deny that denies nothing: remove it, or write one of %s", p,
		strings.Join(p.known, ", "))
}

// kindWords are the words that begin a rule.
var kindWords = func() (words []string) {
	for _, kind := range acl.Named {
		words = append(words, string(kind), string(kind)+"_prefix")
	}
	for _, kind := range acl.Scalars {
		words = append(words, string(kind))
	}
	return words
}()

// skippedParts yields what compile skips, in the order of the text.
func skippedParts(root *ast.ObjectList) iter.Seq[skipped] {
	return func(yield func(skipped) bool) {
		for _, item := range root.Items {
			parts := []skipped{{item, "kind of rule", kindWords}}
			if isOneOf(item, kindWords) {
				parts = unknownFields(item)
			}
			for _, p := range parts {
				if !yield(p) {
					return
				}
			}
		}
	}
}

func wordOf(item *ast.ObjectItem) string {
	word, _ := item.Keys[0].Token.Value().(string)
	return word
}

func isOneOf(item *ast.ObjectItem, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(wordOf(item), word) })
}

// unknownFields returns what parseRule skips in the blocks of a rule.
func unknownFields(rule *ast.ObjectItem) (fields []skipped) {
	known := []string{"policy"}
	if isOneOf(rule, []string{"service", "service_prefix"}) {
		known = append(known, "intentions")
	}
	ast.Walk(rule.Val, func(n ast.Node) (ast.Node, bool) {
		block, ok := n.(*ast.ObjectList)
		if !ok || !hasPolicy(block) {
			return n, true
		}
		for _, item := range block.Items {
			if !isOneOf(item, known) {
				fields = append(fields, skipped{item, "field", known})
			}
		}
		return n, false
	})
	return fields
}
