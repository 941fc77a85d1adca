package catalog

import "strings"

// A login stores no name in its token. The name follows from the description.

// LoginDescription describes the tokens of auth methods without a TokenNameFormat.
const LoginDescription = "token created via login"

// loginName is what the TokenNameFormat made, or the name of the auth method; empty: no login made the token.
func (t *Token) loginName() string {
	text, _, _ := strings.Cut(t.Description, `: {"`) // the client's Meta follows
	if t.AuthMethod == "" || text == "" || text == LoginDescription {
		return t.AuthMethod
	}
	return text
}

// withLoginName is the token as clients see it.
func (t *Token) withLoginName() *Token {
	if t.Name != "" || t.AuthMethod == "" {
		return t
	}
	shown := *t
	shown.Name = t.loginName()
	return &shown
}

// dropLoginName makes a token that came from an answer one that can be stored.
func (t *Token) dropLoginName() {
	if t.Name == t.loginName() {
		t.Name = ""
	}
}
