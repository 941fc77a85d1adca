package judges

import (
	"cmp"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"concord/catalog/entry"
)

// reading is how a service understands a request.
type reading struct {
	method, path string
	capitals     bool // it tells capitals in paths apart
	last         bool // of several headers with one name, the last one counts
	empty        bool // a header that is missing counts as an empty one
	canonical    bool // it splits lists at commas, and reads a host without capitals, final dot and port
	*request
}

// single is the number of readings of a request with a path that all services read alike.
const single = 8

// readings are all the ways in which services may understand a request whose first line has that target. Some decode
// all of the path, some cut off parameters before or after that, and some merge slashes. For some, two slashes begin
// the name of a host.
func (r *request) readings(target string) (all []reading) {
	if u, err := url.Parse(target); err == nil && u.Scheme != "" {
		target = u.RequestURI()
	}
	target, _, _ = strings.Cut(target, "?")
	starts := []string{target}
	if behind := otherHost.ReplaceAllString(target, ""); behind != target {
		starts = append(starts, cmp.Or(behind, "/"))
	}
	seen, ways := map[string]bool{}, single
	if r.Host != bareHost(r.Host) || slices.ContainsFunc(r.Headers, func(h [2]string) bool {
		return strings.Contains(h[1], ",")
	}) {
		ways *= 2
	}
	for way := range 32 * len(starts) {
		p := starts[way/32]
		if way&1 != 0 {
			p = parameters.ReplaceAllString(p, "")
		}
		if way&2 != 0 {
			p = decode(anyCode, p)
		} else {
			p = decode(encoded, p)
		}
		if way&4 != 0 {
			p = parameters.ReplaceAllString(p, "")
		}
		if way&8 != 0 {
			p = strings.ReplaceAll(p, `\`, "/")
		}
		if way&16 != 0 {
			end := strings.HasSuffix(p, "/") || strings.HasSuffix(p, "/.") || strings.HasSuffix(p, "/..")
			if p = path.Clean("/" + p); end && p != "/" {
				p += "/"
			}
		}
		if seen[p] {
			continue
		}
		seen[p] = true
		for way := range ways {
			all = append(all, reading{method: strings.ToUpper(r.Method), path: p, capitals: way&1 != 0, last: way&2 != 0,
				empty: way&4 != 0, canonical: way&8 != 0, request: r})
		}
	}
	return all
}

func bareHost(host string) string {
	name, _, _ := strings.Cut(host, ":")
	return strings.TrimSuffix(strings.ToLower(name), ".")
}

var (
	otherHost  = regexp.MustCompile("^//+[^/]*")
	parameters = regexp.MustCompile(";[^/]*")
	// encoded is a character other than a slash.
	encoded = regexp.MustCompile("%(?:[013-46-9a-fA-F][0-9a-fA-F]|2[0-9a-eA-E]|5[0-9abd-fABD-F])")
	anyCode = regexp.MustCompile("%[0-9a-fA-F]{2}")
)

func decode(what *regexp.Regexp, text string) string {
	return what.ReplaceAllStringFunc(text, func(code string) string {
		plain, _ := url.PathUnescape(code)
		return plain
	})
}

// plain tells whether all services understand a request in the same way.
func (r *request) plain() bool {
	names := map[string]bool{}
	for _, h := range r.Headers {
		name := strings.ToLower(h[0])
		if names[name] || name == "connection" {
			return false
		}
		names[name] = true
	}
	return (r.Target[0] == '/' || strings.HasPrefix(r.Target, "http://api/")) && len(r.readings(r.Target)) == single &&
		len(r.Tokens) < 2 && r.Method == strings.ToUpper(r.Method) &&
		!strings.ContainsAny(r.Target, `%\`) && r.Target == strings.ToLower(r.Target)
}

// permits tells whether the service may get a request, for one reading of it.
func (l *law) permits(c *caller, r *reading) bool {
	in, jwt := l.about(c)
	switch {
	case c.service == "":
		return false
	case in == nil:
		return l.Open
	case l.Protocol != "http":
		return in.Action == "allow" && !jwt.Asks()
	case len(in.Permissions) == 0:
		return in.Action == "allow" && l.content(jwt, r)
	}
	for _, p := range in.Permissions {
		if r.fits(p.HTTP) {
			return p.Action == "allow" && l.content(p.JWT, r) && l.content(jwt, r)
		}
	}
	return l.Open && l.content(jwt, r)
}

// about finds the intention that decides: the most precise destination counts first, then the most precise source.
func (l *law) about(c *caller) (*entry.Source, *entry.JWTRequirement) {
	for _, to := range []*entry.ServiceIntentions{l.Intentions, l.ToAll} {
		for _, name := range []string{c.service, "*"} {
			if to == nil {
				continue
			}
			var same []*entry.Source
			for _, s := range to.Sources {
				if strings.EqualFold(s.Name, name) && s.Peer == c.peer {
					same = append(same, s)
				}
			}
			if len(same) > 0 {
				return strictest(same), to.JWT
			}
		}
	}
	return nil, nil
}

// strictest is what intentions for one service say together, whose names differ in capitals only.
func strictest(same []*entry.Source) *entry.Source {
	all := entry.Source{Action: "allow"}
	slices.SortFunc(same, func(a, b *entry.Source) int { return strings.Compare(b.Name, a.Name) })
	for i, s := range same {
		if s.Action == "deny" {
			return s
		}
		if i > 0 && len(all.Permissions) > 0 && len(s.Permissions) > 0 { // only the first one in the alphabet allows anything
			all.Permissions = slices.DeleteFunc(all.Permissions, func(p *entry.Permission) bool { return p.Action == "allow" })
		}
		if all.Permissions = append(all.Permissions, s.Permissions...); len(all.Permissions) > 0 {
			all.Action = ""
		}
	}
	return &all
}

func (r *reading) fits(h *entry.HTTPPermission) bool {
	exact, prefix, at := decode(encoded, h.PathExact), decode(encoded, h.PathPrefix), r.path
	expression := decode(encoded, h.PathRegex)
	if !r.capitals {
		exact, prefix, at = strings.ToLower(exact), strings.ToLower(prefix), strings.ToLower(at)
		expression = "(?i)" + expression
	}
	if exact != "" && at != exact || !strings.HasPrefix(at, prefix) || h.PathRegex != "" && !whole(expression, at) ||
		len(h.Methods) > 0 && !slices.Contains(h.Methods, r.method) {
		return false
	}
	return !slices.ContainsFunc(h.Header, func(want entry.HeaderPermission) bool { return !r.has(&want) })
}

func whole(expression, text string) bool {
	re, known := compiled.Load(expression)
	if !known {
		re, _ = compiled.LoadOrStore(expression, regexp.MustCompile("^(?:"+expression+")$"))
	}
	return re.(*regexp.Regexp).MatchString(text)
}

var compiled sync.Map // expressions

// values are those of a header. A condition that searches a line, or has a comma itself, is about all of the line.
func (r *reading) values(want *entry.HeaderPermission) (all []string) {
	if host := cmp.Or(r.Host, "api"); want.Name == "Host" || want.Name == ":authority" {
		if r.canonical {
			host = bareHost(host)
		}
		return []string{host}
	}
	split := r.canonical && want.Contains == "" && !strings.Contains(want.Exact+want.Prefix+want.Suffix, ",")
	for _, h := range r.Headers {
		switch {
		case !strings.EqualFold(h[0], want.Name):
		case split:
			for element := range strings.SplitSeq(h[1], ",") {
				all = append(all, strings.Trim(element, " \t"))
			}
		default:
			all = append(all, h[1])
		}
	}
	return all
}

func (r *reading) has(want *entry.HeaderPermission) bool {
	values := r.values(want)
	if slices.ContainsFunc(r.Headers, func(h [2]string) bool {
		return h[0] == "Connection" && strings.EqualFold(h[1], want.Name)
	}) {
		values = nil
	}
	for _, t := range r.Tokens {
		if strings.EqualFold(t.Header, want.Name) {
			values = append(values, "")
		}
	}
	if want.Present {
		return len(values) > 0 != want.Invert
	}
	if len(values) == 0 {
		if !want.Invert || !r.empty {
			return false
		}
		values = []string{""}
	}
	fits := func(value string) bool {
		w := *want
		if w.IgnoreCase {
			for _, text := range []*string{&value, &w.Exact, &w.Prefix, &w.Suffix, &w.Contains} {
				*text = strings.ToLower(*text)
			}
		}
		return (w.Exact == "" || value == w.Exact) && strings.HasPrefix(value, w.Prefix) &&
			strings.HasSuffix(value, w.Suffix) && strings.Contains(value, w.Contains) && (w.Regex == "" || whole(w.Regex, value))
	}
	if r.last {
		slices.Reverse(values)
	}
	return fits(values[0]) != want.Invert
}

// content tells whether a request has the tokens that are asked for.
func (l *law) content(j *entry.JWTRequirement, r *reading) bool {
	return !j.Asks() || slices.ContainsFunc(j.Providers, func(s *entry.JWTSource) bool {
		i := slices.IndexFunc(l.Providers, func(p *entry.JWTProvider) bool { return strings.EqualFold(p.Name, s.Name) })
		if i < 0 || slices.Contains(l.Hidden, s.Name) {
			return false
		}
		p, found := l.Providers[i], 0
		for i, t := range r.Tokens {
			if !t.at(p) {
				continue
			}
			again := (t.Cookie != "" || t.Query != "") && slices.ContainsFunc(r.Tokens[:i], func(first token) bool {
				return first.Cookie == t.Cookie && first.Query == t.Query
			})
			found++
			if again || !t.valid(p) || slices.ContainsFunc(s.VerifyClaims, func(c *entry.JWTClaim) bool { return !t.says(c) }) {
				return false
			}
		}
		return found > 0
	})
}

// at tells whether a token is where the provider's tokens are.
func (t *token) at(p *entry.JWTProvider) bool {
	if len(p.Locations) == 0 {
		return strings.EqualFold(t.Header, "Authorization") && t.Prefix == "Bearer " || t.Query == "access_token"
	}
	return slices.ContainsFunc(p.Locations, func(l *entry.JWTLocation) bool {
		return l.Header != nil && strings.EqualFold(l.Header.Name, t.Header) && l.Header.ValuePrefix == t.Prefix ||
			l.QueryParam != nil && l.QueryParam.Name == t.Query || l.Cookie != nil && l.Cookie.Name == t.Cookie
	})
}

func (t *token) valid(p *entry.JWTProvider) bool {
	now := float64(time.Now().Unix())
	c := *copied(&t.Claims)
	exp, hasEnd := c["exp"]
	end, isNumber := exp.(float64)
	begin, _ := c["nbf"].(float64)
	right := func(audience string) bool { return contains(c["aud"], audience) }
	return p.JSONWebKeySet.Local.JWKS == keySet(t.Key).Local.JWKS && (p.Issuer == "" || p.Issuer == c["iss"]) &&
		(!hasEnd || isNumber && end > now) && begin <= now &&
		(len(p.Audiences) == 0 || slices.ContainsFunc(p.Audiences, right))
}

func (t *token) says(c *entry.JWTClaim) bool {
	at := any(*copied(&t.Claims))
	for _, name := range c.Path {
		fields, _ := at.(map[string]any)
		at = fields[name]
	}
	return contains(at, c.Value)
}

// contains tells whether a value is a text, or a list that has it.
func contains(v any, text string) bool {
	list, ok := v.([]any)
	if !ok {
		list = []any{v}
	}
	return slices.ContainsFunc(list, func(one any) bool { return bare(one) == bare(text) })
}

// bare leaves out what does not matter in the name of an audience.
func bare(v any) any {
	text, ok := v.(string)
	if !ok {
		return v
	}
	_, after, found := strings.Cut(text, "://")
	if !found {
		after = text
	}
	return strings.TrimSuffix(after, "/")
}
