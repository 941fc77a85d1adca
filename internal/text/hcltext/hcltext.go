// Package hcltext is the only caller of the HCL library's parsers. The library has no limit for nesting, so a small
// text can overflow the stack. It also panics at literals that it cannot convert.
package hcltext

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/parser"
	"github.com/hashicorp/hcl/hcl/token"
)

const (
	// MaxDepth is how deeply a new text may nest blocks, labels and lists.
	MaxDepth = 64
	// maxSize is the longest text in bytes. Requests and policies have lower limits of their own.
	maxSize = 64 << 20
	// maxMessage is the longest message of a syntax error. The library repeats its words at each level of nesting.
	maxMessage = 512
)

// Error is an error with a position in the text.
type Error = parser.PosError

// Read parses HCL, or JSON in HCL's dialect, that is nested at most maxDepth deep. It passes the tree to use, and
// returns its error. The tree's methods can panic, so they must not be called after use has returned.
func Read(text string, maxDepth int, use func(root *ast.ObjectList) error) (err error) {
	if len(text) > maxSize {
		return fmt.Errorf("the text has %d bytes, and %d are allowed", len(text), maxSize)
	}
	defer func() {
		if recover() != nil {
			err = explainPanic(text)
		}
	}()
	if err := checkDepth(text, maxDepth); err != nil {
		return err
	}
	file, err := hcl.Parse(text)
	if err != nil {
		return shorten(err)
	}
	root := file.Node.(*ast.ObjectList)
	unquoteKeys(root)
	return use(root)
}

// Decode reads a text into the value that to points at.
func Decode(text string, to any) error {
	return Read(text, MaxDepth, func(root *ast.ObjectList) error { return hcl.DecodeObject(to, root) })
}

// DecodeSpelled is Decode, with each number as the string that was written.
func DecodeSpelled(text string, to any) error {
	return Read(text, MaxDepth, func(root *ast.ObjectList) error {
		ast.Walk(root, func(n ast.Node) (ast.Node, bool) {
			if l, ok := n.(*ast.LiteralType); ok && (l.Token.Type == token.NUMBER || l.Token.Type == token.FLOAT) {
				l.Token.Type, l.Token.Text = token.STRING, strconv.Quote(l.Token.Text)
			}
			return n, true
		})
		return hcl.DecodeObject(to, root)
	})
}

// checkDepth never counts fewer levels than the parser descends: each closing bracket ends at least one level there.
// The exception is a brace in place of a value, which the parser skips.
func checkDepth(text string, maxDepth int) error {
	var outer []int
	depth, keys, previous := 0, 0, token.ILLEGAL
	for t := range tokens(text) {
		switch t.Type {
		case token.COMMENT:
			continue
		case token.ASSIGN:
		case token.IDENT, token.STRING:
			if keys++; previous == token.ASSIGN { // a value
				keys = 0
			}
		case token.LBRACE, token.LBRACK:
			outer = append(outer, depth)
			depth, keys = depth+max(1, keys), 0 // a "b" { is short for a { b {
		case token.RBRACE, token.RBRACK:
			if keys = 0; len(outer) > 0 && previous != token.ASSIGN {
				depth, outer = outer[len(outer)-1], outer[:len(outer)-1]
			}
		default:
			keys = 0
		}
		if depth+max(0, keys-1) > maxDepth {
			return &Error{Pos: t.Pos, Err: fmt.Errorf("blocks and lists are nested more than %d levels deep", maxDepth)}
		}
		previous = t.Type
	}
	return nil
}

// unquoteKeys converts each key once. The library does it at each use, and many items can share one long key.
func unquoteKeys(root *ast.ObjectList) {
	ast.Walk(root, func(n ast.Node) (ast.Node, bool) {
		if key, ok := n.(*ast.ObjectKey); ok && key.Token.Type == token.STRING {
			if name, ok := value(key.Token).(string); ok {
				key.Token.Type, key.Token.Text = token.IDENT, name
			} else {
				key.Token.Type = token.ILLEGAL // an error only if something reads it
			}
		}
		return n, true
	})
}

// value is that of a literal, or nil if the library cannot convert it.
func value(t token.Token) any {
	defer func() { _ = recover() }()
	return t.Value()
}

// explainPanic points at the first literal that the library cannot convert, or else at the last token that it can scan.
func explainPanic(text string) (err *Error) {
	err = &Error{Pos: token.Pos{Line: 1, Column: 1}, Err: errors.New("the text cannot be parsed from here on")}
	defer func() { _ = recover() }()
	for t := range tokens(text) {
		err.Pos = t.Pos
		switch {
		case (t.Type == token.NUMBER || t.Type == token.FLOAT) && value(t) == nil:
			err.Err = fmt.Errorf("the number %.40s is malformed or out of range", t.Text)
			return err
		case t.Type == token.STRING && value(t) == nil:
			err.Err = fmt.Errorf("the string %.40s has an invalid escape sequence or interpolation", t.Text)
			return err
		}
	}
	return err
}

// shorten keeps both ends of a long message: the last words say what is wrong.
func shorten(err error) error {
	if at, ok := err.(*Error); ok {
		return &Error{Pos: at.Pos, Err: shorten(at.Err)}
	}
	text := err.Error()
	if len(text) <= maxMessage {
		return err
	}
	return errors.New(strings.ToValidUTF8(text[:maxMessage/2]+" ... "+text[len(text)-maxMessage/2:], ""))
}
