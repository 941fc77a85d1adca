package entry

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// leader has entries as the catalog keeps them, and binds them after each change.
type leader struct {
	listed
	t     *testing.T
	index uint64
}

func (l *leader) forget(kind, name string) {
	l.listed = slices.DeleteFunc(l.listed, func(e Entry) bool { return e.ID().Kind == kind && e.ID().Name == name })
}

func (l *leader) put(e Entry) {
	l.forget(e.ID().Kind, e.ID().Name)
	l.listed = append(l.listed, e)
	slices.SortFunc(l.listed, func(a, b Entry) int { return strings.Compare(a.ID().Name, b.ID().Name) })
}

func (l *leader) bind() {
	for _, e := range Bind(l.listed, time.Time{}) {
		l.put(e)
	}
}

func (l *leader) write(kind, name, fields string) {
	e := accepted(l.t, kind, name, fields)
	l.index++
	e.ID().CreateIndex = l.index
	switch old := l.Entry(kind, name).(type) {
	case *TCPRoute:
		e.(*TCPRoute).CreateIndex, e.(*TCPRoute).Status = old.CreateIndex, old.Status
	case *HTTPRoute:
		e.(*HTTPRoute).CreateIndex, e.(*HTTPRoute).Status = old.CreateIndex, old.Status
	}
	l.put(e)
	l.bind()
}

func (l *leader) pipe(name, listener string) {
	l.write(kindTCPRoute, name, `"Parents":[{"Name":"g","SectionName":"`+listener+`"}],"Services":[{"Name":"`+name+`"}]`)
}

// serves compares the routes of all listeners, written as "LISTENER:ROUTE".
func (l *leader) serves(want ...string) {
	l.t.Helper()
	var got []string
	for _, listener := range l.Entry(kindBound, "g").(*BoundAPIGateway).Listeners {
		for _, r := range listener.Routes {
			got = append(got, listener.Name+":"+r.Name)
		}
	}
	require.Equal(l.t, want, got)
}

// says compares the reasons in the status of an entry.
func (l *leader) says(kind, name, want string) {
	l.t.Helper()
	var status Status
	switch e := l.Entry(kind, name).(type) {
	case *APIGateway:
		status = e.Status
	case *HTTPRoute:
		status = e.Status
	case *TCPRoute:
		status = e.Status
	}
	var got []string
	for _, c := range status.Conditions {
		got = append(got, c.Reason)
	}
	require.Equal(l.t, want, strings.Join(got, " "))
}

const (
	onePipe     = `"Listeners":[{"Name":"l","Port":1,"Protocol":"tcp"}]`
	saysBound   = "Accepted Bound"
	saysUnbound = "Accepted FailedToBind"
	saysBeaten  = "Accepted FailedToBind RouteConflict"
)

func TestATCPPortKeepsItsRoute(t *testing.T) {
	t.Parallel()
	l := &leader{t: t}
	l.write(kindAPIGateway, "g", onePipe)
	l.pipe("older", "elsewhere")
	l.write(kindTCPRoute, "db", `"Parents":[{"Name":"g"},{"Name":"g","SectionName":"l"}],"Services":[{"Name":"db"}]`)
	l.says(kindAPIGateway, "g", "Accepted ResolvedRefs NoConflict")
	for _, name := range []string{"z", "a", "older", "db", "z"} {
		l.pipe(name, "")
		l.serves("l:db")
	}
	l.says(kindAPIGateway, "g", "Accepted ResolvedRefs RouteConflict")
	l.says(kindTCPRoute, "db", saysBound)
	l.says(kindTCPRoute, "older", saysBeaten)
	require.Len(t, l.Entry(kindBound, "g").(*BoundAPIGateway).Services, 1)

	l.forget(kindBound, "g") // as in a snapshot
	l.bind()
	l.serves("l:db")
	l.write(kindAPIGateway, "g", `"Listeners":[{"Name":"m","Port":1,"Protocol":"tcp"},{"Name":"n","Port":1,"Protocol":"tcp"}]`)
	l.pipe("z", "n")
	l.serves("m:db", "n:db")

	l.forget(kindTCPRoute, "db")
	l.bind()
	l.serves("m:older", "n:older")
	l.write(kindAPIGateway, "g", `"Listeners":[{"Name":"m","Port":1,"Protocol":"tcp"},{"Name":"n","Port":2,"Protocol":"tcp"}]`)
	l.serves("m:older", "n:older")
	l.pipe("older", "m")
	l.serves("m:older", "n:z")
	l.pipe("older", "")
	l.forget(kindBound, "g")
	l.bind()
	l.serves("m:older", "n:z")
	l.says(kindTCPRoute, "older", saysBound+" RouteConflict")
}

// Earlier releases bound all routes of a TCP listener, and served the last one.
func TestTheServedRouteSurvivesTheUpgrade(t *testing.T) {
	t.Parallel()
	for _, restored := range []bool{false, true} {
		l := &leader{t: t}
		l.write(kindAPIGateway, "g", onePipe)
		for _, name := range []string{"a", "z", "m"} {
			l.pipe(name, "l")
			l.Entry(kindTCPRoute, name).(*TCPRoute).Status = Status{}
		}
		before := &l.Entry(kindBound, "g").(*BoundAPIGateway).Listeners[0]
		before.Routes, l.Entry(kindBound, "g").(*BoundAPIGateway).Served = nil, nil
		for _, e := range l.All(kindTCPRoute) {
			r := e.(*TCPRoute)
			r.Status = Status{[]Condition{{Type: "Bound", Status: "True", Resource: r.Parents[0]}}}
			before.Routes = append(before.Routes, Reference{Kind: kindTCPRoute, Name: r.Name})
		}
		if restored {
			l.forget(kindBound, "g")
		}
		for range 2 {
			l.bind()
			l.serves("l:z")
			l.says(kindTCPRoute, "a", saysBeaten)
		}
	}
}

func TestWhatIsNotServedIsNotBound(t *testing.T) {
	t.Parallel()
	l := &leader{t: t}
	l.write("service-defaults", "web", `"Protocol":"http"`)
	l.write(kindAPIGateway, "g", `"Listeners":[{"Name":"l","Port":1,"Protocol":"http","Hostname":"*.shop.example"},`+
		`{"Name":"tls","Port":2,"Protocol":"http","TLS":{"Certificates":[{"Kind":"file-system-certificate","Name":"c"}]}}]`)
	route := func(name, listener, hosts, matches, want string) {
		t.Helper()
		l.write(kindHTTPRoute, name, `"Parents":[{"Name":"g","SectionName":"`+listener+`"}],"Hostnames":[`+hosts+
			`],"Rules":[{"Matches":[`+matches+`],"Services":[{"Name":"web"}]}]`)
		l.says(kindHTTPRoute, name, want)
	}
	const root, cart = `{"Path":{"Match":"prefix","Value":"/"},"Query":[]}`, `{"Path":{"Match":"prefix","Value":"/cart"}}`
	route("a", "l", `"other.example"`, "", saysUnbound)
	l.serves()
	route("a", "l", `"other.example","a.SHOP.example"`, "", saysBound)
	route("b", "l", `"a.shop.example"`, root, saysBeaten)
	route("b", "l", `"a.shop.example"`, root+","+cart, saysBound+" RouteConflict")
	route("b", "l", `"a.shop.example"`, cart, saysBound)

	l.Entry(kindHTTPRoute, "b").(*HTTPRoute).Rules[0].Matches[0].Path = PathMatch{Match: "regex", Value: "("}
	l.bind()
	l.says(kindHTTPRoute, "b", saysUnbound)

	route("c", "tls", "", "", saysUnbound)
	l.write(kindFile, "c", `"Certificate":"/c","PrivateKey":"/k"`)
	l.says(kindHTTPRoute, "c", saysBound)
}

const oneDoor = `"Listeners":[{"Name":"l","Port":1,"Protocol":"http"}]`

func withWeb(t *testing.T, listeners string) *leader {
	l := &leader{t: t}
	l.write("service-defaults", "web", `"Protocol":"http"`)
	l.write(kindAPIGateway, "g", listeners)
	return l
}

func (l *leader) routeAt(name, listener, hosts string, paths ...string) {
	matches := `{"Path":{"Match":"prefix","Value":"` + strings.Join(paths, `"}},{"Path":{"Match":"prefix","Value":"`) + `"}}`
	l.write(kindHTTPRoute, name, `"Parents":[{"Name":"g","SectionName":"`+listener+`"}],"Hostnames":[`+hosts+
		`],"Rules":[{"Matches":[`+matches+`],"Services":[{"Name":"web"}]}]`)
}

func (l *leader) route(name string, paths ...string) { l.routeAt(name, "", "", paths...) }

// keeps checks the routes of all listeners and the status of some: now, after another round, and after a restore.
func (l *leader) keeps(kind string, says map[string]string, serves ...string) {
	l.t.Helper()
	for round := range 3 {
		l.serves(serves...)
		for name, want := range says {
			l.says(kind, name, want)
		}
		if round == 1 {
			l.forget(kindBound, "g")
		}
		l.bind()
	}
}

const saysPartly = saysBound + " RouteConflict"

func TestAnEditTakesNoMatch(t *testing.T) {
	t.Parallel()
	t.Run("path", func(t *testing.T) {
		l := withWeb(t, oneDoor)
		l.route("a", "/a")
		l.route("z", "/z")
		l.route("a", "/z")
		l.route("z", "/z", "/more")
		l.keeps(kindHTTPRoute, map[string]string{"a": saysBeaten, "z": saysBound}, "l:z", "l:a")
	})
	t.Run("hostnames", func(t *testing.T) {
		l := withWeb(t, oneDoor)
		l.routeAt("a", "", `"a.example"`, "/")
		l.routeAt("z", "", `"z.example"`, "/")
		l.routeAt("a", "", `"a.example","Z.example"`, "/")
		l.keeps(kindHTTPRoute, map[string]string{"a": saysPartly, "z": saysBound}, "l:z", "l:a")
	})
	t.Run("of a route with a conflict", func(t *testing.T) {
		l := withWeb(t, oneDoor)
		l.route("a", "/a")
		l.route("z", "/z")
		l.route("m", "/m", "/z")
		l.route("a", "/a", "/m")
		l.keeps(kindHTTPRoute, map[string]string{"a": saysPartly, "m": saysPartly, "z": saysBound}, "l:z", "l:m", "l:a")
	})
	t.Run("of each other", func(t *testing.T) {
		l := withWeb(t, oneDoor)
		l.route("a", "/a")
		l.route("z", "/z", "/a")
		l.route("a", "/a", "/z")
		l.says(kindHTTPRoute, "a", saysPartly)
		l.says(kindHTTPRoute, "z", saysPartly)
	})
	t.Run("at another listener of the port", func(t *testing.T) {
		l := withWeb(t, `"Listeners":[{"Name":"l","Port":2,"Protocol":"http"},{"Name":"m","Port":1,"Protocol":"http"}]`)
		l.routeAt("a", "l", "", "/")
		l.routeAt("z", "m", "", "/")
		l.write(kindAPIGateway, "g", `"Listeners":[{"Name":"l","Port":1,"Protocol":"http"},{"Name":"m","Port":1,"Protocol":"http"}]`)
		l.keeps(kindHTTPRoute, map[string]string{"a": saysBeaten, "z": saysBound}, "l:a", "m:z")
	})
}

func TestAnEditTakesNoCertificate(t *testing.T) {
	t.Parallel()
	l := withWeb(t, oneDoor)
	route := func(name, host string) {
		l.write(kindHTTPRoute, name, `"Parents":[{"Name":"g"}],"Hostnames":["`+host+`"],"Rules":[{"Matches":[{"Path":`+
			`{"Match":"prefix","Value":"/`+name+`"}}],"Services":[{"Name":"web","TLS":{"SDS":{"ClusterName":"sds","CertResource":"`+
			name+`"}}}]}]`)
	}
	route("a", "a.example")
	route("z", "z.example")
	route("a", "z.example")
	l.says(kindHTTPRoute, "a", saysPartly)
	l.says(kindHTTPRoute, "z", saysBound)
}

// Earlier releases bound all routes with a match, and served the first name.
func TestTheServedMatchSurvivesTheUpgrade(t *testing.T) {
	t.Parallel()
	l := withWeb(t, oneDoor)
	l.route("z", "/")
	l.route("a", "/")
	for _, e := range l.All(kindHTTPRoute) {
		r := e.(*HTTPRoute)
		r.Status = Status{[]Condition{{Type: "Bound", Status: "True", Resource: r.Parents[0]}}}
	}
	l.put(&BoundAPIGateway{Head: Head{Kind: kindBound, Name: "g"}, Listeners: []BoundListener{{Name: "l",
		Routes: []Reference{{Kind: kindHTTPRoute, Name: "a"}, {Kind: kindHTTPRoute, Name: "z"}}}}})
	l.bind()
	l.keeps(kindHTTPRoute, map[string]string{"a": saysBound, "z": saysBeaten}, "l:a", "l:z")
}

func TestMergedListenersGetTheRouteOfThePort(t *testing.T) {
	t.Parallel()
	const apart = `"Listeners":[{"Name":"l","Port":1,"Protocol":"tcp"},{"Name":"m","Port":2,"Protocol":"tcp"}]`
	for port, want := range map[string][3]string{"1": {"l:db", "db", "scratch"}, "2": {"m:scratch", "scratch", "db"}} {
		l := &leader{t: t}
		l.write(kindAPIGateway, "g", apart)
		l.pipe("db", "l")
		l.pipe("scratch", "m")
		l.write(kindAPIGateway, "g", strings.NewReplacer("1", port, "2", port).Replace(apart))
		l.keeps(kindTCPRoute, map[string]string{want[1]: saysBound, want[2]: saysBeaten}, want[0])
	}
}

func TestAMatchStaysWithItsRoute(t *testing.T) {
	t.Parallel()
	l := withWeb(t, oneDoor)
	route := l.route
	route("z", "/shop")
	route("y", "/other")
	l.serves("l:y", "l:z")
	route("m", "/shop", "/cart")
	route("a", "/cart")
	for range 2 {
		l.serves("l:y", "l:z", "l:m", "l:a")
		l.says(kindHTTPRoute, "z", saysBound)
		l.says(kindHTTPRoute, "m", saysBound+" RouteConflict")
		l.says(kindHTTPRoute, "a", saysBeaten)
		l.bind()
	}
	l.forget(kindBound, "g") // as in a snapshot
	l.bind()
	l.serves("l:y", "l:z", "l:m", "l:a")

	l.forget(kindHTTPRoute, "z")
	l.bind()
	l.serves("l:m", "l:a", "l:y")
}

func TestTheAPIShowsNoDigests(t *testing.T) {
	t.Parallel()
	l := &leader{t: t}
	l.write(kindAPIGateway, "g", onePipe)
	l.pipe("Served", "l")
	bound := l.Entry(kindBound, "g").(*BoundAPIGateway)
	require.NotEmpty(t, bound.Served)
	stored, err := Text(bound)
	require.NoError(t, err)
	bound.Served = nil
	want, err := Text(bound)
	require.NoError(t, err)
	require.Equal(t, want, Shown(stored))
}
