package wire

import (
	"strings"
	"unicode/utf8"

	"concord/catalog"
	"concord/internal/msgpack"
	"concord/internal/text/escape"
)

// Origin says which client made a request. The first agent writes it, and it is forwarded unchanged.
type Origin struct {
	// Agent is the node name of the agent that received the client's request, or that asks for itself. In another
	// datacenter it is NAME.DATACENTER.
	Agent string
	// Address is the client's IP address as that agent sees it, or UnixAddress. Empty: the agent asks for itself, or is
	// of a release that does not tell.
	Address string
	// For is the address of the client whose change of an agent's services that agent writes for itself. It is only for
	// the history: limits and counts treat the request as the agent's own.
	For string
	// UserAgent is what the client says about itself.
	UserAgent string
	// DNS tells that the client made a DNS query.
	DNS bool
	// Remote tells that Agent is in another datacenter, and ends with its name.
	Remote bool
	// Opaque tells that Agent is Consul's, or has no name, so the request may be its own or any client's. The receiver
	// sets it: it is not sent.
	Opaque bool
	// Definitions are those of the checks of a service that the agent deregisters (catalog.EncodeDefinitions). They are
	// only for the history.
	Definitions string
}

// UnixAddress is the Origin.Address of all clients of a Unix socket.
const UnixAddress = "unix"

// Bounds of the parts of an origin, in bytes.
const (
	maxOriginAgent   = 256
	maxOriginAddress = 64
	maxUserAgent     = 128
)

// Bounded returns the origin with texts that are short, and safe to store and to print.
func (o Origin) Bounded() Origin {
	o.Agent, o.Address = Printable(o.Agent, maxOriginAgent), Printable(o.Address, maxOriginAddress)
	o.For, o.UserAgent = Printable(o.For, maxOriginAddress), Printable(o.UserAgent, maxUserAgent)
	if len(o.Definitions) > catalog.MaxDefinitions {
		o.Definitions = ""
	}
	return o
}

// Printable returns at most limit bytes of a text, with "?" for invalid UTF-8 and for control characters.
func Printable(text string, limit int) string {
	plain := len(text) <= limit
	for i := 0; plain && i < len(text); i++ {
		plain = ' ' <= text[i] && text[i] <= '~'
	}
	if plain {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		if r == utf8.RuneError || escape.IsControl(r) {
			r = '?'
		}
		if b.Len()+utf8.RuneLen(r) > limit {
			break
		}
		b.WriteRune(r)
	}
	return b.String()
}

func appendOrigin(p []byte, o *Origin) []byte {
	added := []string{o.For, o.Definitions}
	for len(added) > 0 && added[len(added)-1] == "" {
		added = added[:len(added)-1]
	}
	p = msgpack.AppendString(msgpack.AppendString(msgpack.AppendArray(p, 5+len(added)), o.Agent), o.Address)
	p = msgpack.AppendBool(msgpack.AppendBool(msgpack.AppendString(p, o.UserAgent), o.DNS), o.Remote)
	for _, text := range added {
		p = msgpack.AppendString(p, text)
	}
	return p
}

func readOrigin(r *reader) Origin {
	if r.Nil() {
		return Origin{}
	}
	more := r.Fields(5)
	o := Origin{Agent: r.Str(), Address: r.Str(), UserAgent: r.Str(), DNS: r.Bool(), Remote: r.Bool()}
	if more > 0 {
		o.For, more = r.Str(), more-1
	}
	if more > 0 {
		o.Definitions, more = r.Str(), more-1
	}
	r.Skip(more)
	return o
}
