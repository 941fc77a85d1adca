package wire

import "concord/internal/field"

// Proof is what a client sends to log in. It is secret.
type Proof struct {
	AuthMethod string
	Bearer     string            // a JSON Web Token, unless the method is of type oidc
	Meta       map[string]string // for the description of the token

	// These are for people with a browser (OpenID Connect). The provider sends the browser to RedirectURI with State and
	// Code. Nonce is a secret of the program that began the login.
	RedirectURI, State, Code, Nonce string

	// AccessorID and SecretID are those of the token. The client's agent draws them.
	AccessorID, SecretID string
}

func (p *Proof) Fields(c *field.Coder) {
	c.String(&p.AuthMethod)
	c.String(&p.Bearer)
	c.StringMap(&p.Meta)
	for _, s := range []*string{&p.RedirectURI, &p.State, &p.Code, &p.Nonce, &p.AccessorID, &p.SecretID} {
		c.String(s)
	}
}
