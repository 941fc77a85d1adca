// Package policy reads the rules of ACL policies.
package policy

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/token"

	"concord/catalog/acl"
	"concord/internal/text/hcltext"
)

// MaxRules is the longest text of rules, in bytes. Each server parses it, and keeps the result.
const MaxRules = 512 << 10

// mistake is an error at a place in the rules. Its text does not name the place, as in Consul.
type mistake struct {
	error
	at token.Pos
}

func (m *mistake) Unwrap() error { return m.error }

func wrong(at token.Pos, format string, arguments ...any) error {
	return &mistake{fmt.Errorf(format, arguments...), at}
}

// Place tells in which line and column of the rules an error of Parse is, or 0, 0 if it has no place.
func Place(err error) (line, column int) {
	if m := (*mistake)(nil); errors.As(err, &m) {
		return m.at.Line, m.at.Column
	}
	if m := (*hcltext.Error)(nil); errors.As(err, &m) {
		return m.Pos.Line, m.Pos.Column
	}
	return 0, 0
}

var levels = map[string]acl.Level{"read": acl.MayRead, "list": acl.MayList, "write": acl.MayWrite, "deny": acl.Denied}

// Parse reads rules in HCL or JSON. Words that it does not know have no effect: policies for other editions and later
// releases may have them (https://developer.hashicorp.com/consul/docs/reference/acl/rule).
func Parse(text string) (*acl.Rules, error) {
	return parse(text, hcltext.MaxDepth, compile)
}

// storedDepth is how deeply stored rules may nest the words that have no effect. Earlier releases had no limit.
const storedDepth = 1024

// ParseStored is Parse for rules that a server has accepted. They may have blocks without a name, such as
// key_prefix { policy = "write" }. These count for the given name.
func ParseStored(text, name string) (*acl.Rules, error) {
	return parse(text, storedDepth, func(root *ast.ObjectList) (*acl.Rules, error) {
		for _, item := range root.Items {
			if block, ok := item.Val.(*ast.ObjectType); ok && len(item.Keys) == 1 && hasPolicy(block.List) {
				text := token.Token{Type: token.STRING, Pos: item.Pos(), Text: strconv.Quote(name)}
				item.Keys = append(item.Keys, &ast.ObjectKey{Token: text})
			}
		}
		return compile(root)
	})
}

// hasPolicy tells whether something is the inner part of a block.
func hasPolicy(list *ast.ObjectList) bool {
	return slices.ContainsFunc(list.Filter("policy").Items, func(item *ast.ObjectItem) bool {
		_, isText := item.Val.(*ast.LiteralType)
		return isText
	})
}

func parse(text string, maxDepth int, compile func(*ast.ObjectList) (*acl.Rules, error)) (*acl.Rules, error) {
	if len(text) > MaxRules {
		return nil, fmt.Errorf("Failed to parse ACL rules: they have %d bytes, and %d are allowed", len(text), MaxRules)
	}
	var rules *acl.Rules
	var invalid error
	err := hcltext.Read(text, maxDepth, func(root *ast.ObjectList) error {
		rules, invalid = compile(root)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("Failed to parse ACL rules: %w", err)
	}
	return rules, invalid
}

func compile(root *ast.ObjectList) (*acl.Rules, error) {
	r := acl.NewRules()
	for _, kind := range acl.Scalars {
		l, err := parseScalar(root, kind)
		if err != nil {
			return nil, err
		}
		r.AddScalar(kind, l)
	}
	for _, kind := range acl.Named {
		if err := parseNamed(root, string(kind), kind, r.Add); err != nil {
			return nil, err
		}
		if err := parseNamed(root, string(kind)+"_prefix", kind, r.AddPrefix); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func parseScalar(root *ast.ObjectList, kind acl.Resource) (acl.Level, error) {
	text, at, err := argument(root, string(kind))
	if err != nil || text == "" {
		return acl.Unset, err
	}
	l := levels[strings.ToLower(text)]
	if l == acl.Unset || l == acl.MayList {
		return acl.Unset, wrong(at, "Invalid %s policy: %q", kind, text)
	}
	return l, nil
}

// parseNamed reads the blocks of one word, such as key_prefix.
func parseNamed(root *ast.ObjectList, word string, kind acl.Resource, add func(acl.Resource, string, acl.Rule)) error {
	for _, item := range root.Filter(word).Items {
		if err := parseBlocks(item, word, kind, add); err != nil {
			return err
		}
	}
	return nil
}

// parseBlocks reads a block, or several in one value: key_prefix = { "a" = { .. }, "b" = { .. } }. Programs that write
// JSON put blocks into lists.
func parseBlocks(item *ast.ObjectItem, word string, kind acl.Resource, add func(acl.Resource, string, acl.Rule)) error {
	object, _ := item.Val.(*ast.ObjectType)
	list, _ := item.Val.(*ast.ListType)
	var blocks []*ast.ObjectItem
	switch {
	case object != nil && len(item.Keys) == 1:
		name, _ := item.Keys[0].Token.Value().(string)
		r, err := parseRule(object.List, item.Pos(), word, name, kind)
		if err == nil {
			add(kind, name, r)
		}
		return err
	case object != nil && len(item.Keys) == 0:
		blocks = object.List.Items
	case list != nil && (len(item.Keys) == 0 || len(list.List) > 0):
		for _, one := range list.List {
			blocks = append(blocks, &ast.ObjectItem{Keys: item.Keys, Val: one})
		}
	default:
		return wrong(item.Pos(), `Invalid %s policy: write %s "name" { policy = "read" }`, word, word)
	}
	for _, one := range blocks {
		if err := parseBlocks(one, word, kind, add); err != nil {
			return err
		}
	}
	return nil
}

func parseRule(block *ast.ObjectList, at token.Pos, word, name string, kind acl.Resource) (r acl.Rule, err error) {
	policy, set, err := argument(block, "policy")
	if err != nil {
		return r, err
	}
	if set.IsValid() {
		at = set
	}
	r.Policy = levels[strings.ToLower(policy)]
	if r.Policy == acl.Unset || r.Policy == acl.MayList && kind != acl.Key {
		return r, wrong(at, "Invalid %s policy: %q has the policy %q, which must be %s", word, name, policy, choices(kind))
	}
	if kind != acl.Service {
		return r, nil
	}
	intentions, at, err := argument(block, "intentions")
	if err != nil {
		return r, err
	}
	r.Intentions = levels[strings.ToLower(intentions)]
	if intentions != "" && r.Intentions == acl.Unset || r.Intentions == acl.MayList {
		return r, wrong(at, "Invalid %s intentions policy: %q has %q, which must be %s", word, name, intentions, choices(kind))
	}
	return r, nil
}

func choices(kind acl.Resource) string {
	if kind == acl.Key {
		return "read, list, write or deny"
	}
	return "read, write or deny"
}

// argument returns the text behind a name with its place, empty without one.
func argument(in *ast.ObjectList, name string) (text string, place token.Pos, err error) {
	found := false
	for _, item := range in.Items {
		if key, _ := item.Keys[0].Token.Value().(string); !strings.EqualFold(key, name) {
			continue
		}
		if at := item.Pos(); found {
			return "", at, wrong(at, "Failed to parse ACL rules: The argument %q at %d:%d was already set. "+
				"Each argument can only be defined once", name, at.Line, at.Column)
		}
		value, ok := item.Val.(*ast.LiteralType)
		if !ok {
			at := item.Val.Pos()
			return "", at, wrong(at, "Failed to parse ACL rules: At %d:%d: %s must be a string",
				at.Line, at.Column, name)
		}
		text, place, found = fmt.Sprint(value.Token.Value()), item.Pos(), true
	}
	return text, place, nil
}
