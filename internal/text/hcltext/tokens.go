package hcltext

import (
	"iter"
	"strings"

	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"
	jsonscanner "github.com/hashicorp/hcl/json/scanner"
	jsontoken "github.com/hashicorp/hcl/json/token"
)

// tokens yields what the library's parser will see. It uses the library's scanners, so that both agree on where
// strings and comments end. Like the parsers, it goes on after an error.
func tokens(text string) iter.Seq[token.Token] {
	return func(yield func(token.Token) bool) {
		scan := scanHCL
		if strings.HasPrefix(strings.TrimSpace(text), "{") {
			scan = scanJSON
		}
		next := scan(text)
		for zeros := strings.Count(text, "\x00"); zeros >= 0; { // the scanners report EOF at each zero byte, too
			if t := next(); t.Type == token.EOF {
				zeros--
			} else if !yield(t) {
				return
			}
		}
	}
}

func scanHCL(text string) func() token.Token {
	s := scanner.New([]byte(strings.ReplaceAll(text, "\r\n", "\n")))
	s.Error = func(token.Pos, string) {}
	return s.Scan
}

// jsonTypes are the HCL tokens that correspond to those of JSON. All others count as illegal.
var jsonTypes = map[jsontoken.Type]token.Type{
	jsontoken.EOF: token.EOF, jsontoken.COLON: token.ASSIGN,
	jsontoken.LBRACE: token.LBRACE, jsontoken.RBRACE: token.RBRACE,
	jsontoken.LBRACK: token.LBRACK, jsontoken.RBRACK: token.RBRACK,
	jsontoken.STRING: token.STRING, jsontoken.NUMBER: token.NUMBER, jsontoken.FLOAT: token.FLOAT,
}

func scanJSON(text string) func() token.Token {
	s := jsonscanner.New([]byte(text))
	s.Error = func(jsontoken.Pos, string) {}
	return func() token.Token {
		t := s.Scan()
		return token.Token{Type: jsonTypes[t.Type], Pos: token.Pos(t.Pos), Text: t.Text, JSON: true}
	}
}
