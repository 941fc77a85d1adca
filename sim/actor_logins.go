package sim

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

const (
	loginMethod = "visits"
	loginRule   = "20000000-0000-4000-8000-000000000001"
)

// loginClient logs in, and its token ends again: by a logout, or because the auth method is deleted. Once that is
// acknowledged, no server may know the token.
type loginClient struct {
	loop
	key    ed25519.PrivateKey
	secret string // of the token; empty: it has none
	ready  bool   // the auth method and its rule are there
	logins int
}

func loginClients(w *World) []actor {
	if !w.Options.ACLs || w != w.worlds[0] {
		return nil
	}
	x := &loginClient{key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	x.loop = w.newLoop("visitor", "visitor", 10*ms, 300*ms, x.next)
	return []actor{x}
}

func (x *loginClient) next() {
	switch {
	case !x.ready:
		x.prepare()
	case x.secret == "":
		x.login()
	case x.rng.Chance(1, 2):
		x.ask()
	case x.rng.Chance(1, 2):
		x.end(&catalog.Logout{}, x.secret, true)
	case x.rng.Chance(1, 2):
		x.end(&catalog.DeleteAuthMethod{Name: loginMethod}, managementSecret, false)
	default: // the token keeps what the rule gave it
		x.do(&catalog.DeleteBindingRule{ID: loginRule}, managementSecret, x.writeRule)
	}
}

func (x *loginClient) writeRule() {
	x.do(&catalog.WriteBindingRule{Rule: x.rule(), Create: true}, managementSecret, func() {
		x.ready = true
		x.later()
	})
}

func (*loginClient) rule() catalog.BindingRule {
	return catalog.BindingRule{ID: loginRule, AuthMethod: loginMethod, BindType: catalog.BindService, BindName: "visit"}
}

// prepare writes the auth method and its rule.
func (x *loginClient) prepare() {
	der, err := x509.MarshalPKIXPublicKey(x.key.Public())
	if err != nil {
		panic(err)
	}
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	config, err := json.Marshal(map[string]any{"JWTValidationPubKeys": []string{key}})
	if err != nil {
		panic(err)
	}
	method := catalog.AuthMethod{Name: loginMethod, Type: "jwt", Config: catalog.Settings(config)}
	x.do(&catalog.WriteAuthMethod{Method: method}, managementSecret, x.writeRule)
}

// proof is a token that counts for a century.
func (x *loginClient) proof() string {
	part := base64.RawURLEncoding.EncodeToString
	text := part([]byte(`{"alg":"EdDSA"}`)) + "." + part([]byte(`{"nbf":1,"exp":4000000000}`))
	return text + "." + part(ed25519.Sign(x.key, []byte(text)))
}

func (x *loginClient) login() {
	x.logins++
	secret := fmt.Sprintf("21000000-0000-4000-8000-%012d", x.logins)
	proof := &wire.Proof{AuthMethod: loginMethod, Bearer: x.proof(), SecretID: secret,
		AccessorID: fmt.Sprintf("22000000-0000-4000-8000-%012d", x.logins)}
	x.w.askAny(x.rng, &wire.Request{Procedure: &wire.Login{Proof: proof}}, func(resp *wire.Response) {
		switch resp.Code {
		case wire.OK:
			x.secret = secret
			x.w.cover("a client logged in")
		case wire.Denied: // a deletion whose outcome was not known
			x.ready = false
		}
		x.later()
	})
}

// do makes a command with a token, and goes on with then. If the outcome is not known, it goes on later.
func (x *loginClient) do(c catalog.Command, secret string, then func()) {
	x.w.askAny(x.rng, commandBy(secret, c), func(resp *wire.Response) {
		if resp.Code != wire.OK {
			x.later()
			return
		}
		then()
	})
}

// end makes a command that ends the token, and looks whether it has ended.
func (x *loginClient) end(c catalog.Command, by string, stays bool) {
	x.do(c, by, func() {
		x.ready = stays
		x.checkEnded(x.secret, 3)
		x.secret = ""
		x.later()
	})
}

// checkEnded asks some agents for a token that has ended.
func (x *loginClient) checkEnded(secret string, times int) {
	x.read(secret, func(resp *wire.Response) {
		if resp.Code == wire.OK {
			x.w.checks.verify("logins", fmt.Errorf("the token %s was of use after it had ended", secret))
		}
		if times > 1 {
			x.w.After(x.rng.Duration(0, time.Second), x.event, -1, func() { x.checkEnded(secret, times-1) })
		}
	})
}

// ask reads the client's own token. It is there, unless the outcome of an earlier command was not known.
func (x *loginClient) ask() {
	x.read(x.secret, func(resp *wire.Response) {
		if resp.Code == wire.Denied {
			x.secret = ""
		}
		x.later()
	})
}

func (x *loginClient) read(secret string, done func(*wire.Response)) {
	mine := catalog.Fingerprint(secret)
	x.w.askAny(x.rng, &wire.Request{Token: mine, Read: &wire.Read{Query: &catalog.TokensQuery{Secret: mine}}}, done)
}
