package invariants

import (
	"fmt"

	"concord/catalog"
	"concord/catalog/entry"
)

// Entries says that configuration entries do not contradict each other, whatever was written in whichever order. It
// looks at each entry by itself, and so in another way than the product, which follows the chain of a service.
type Entries struct{}

// Hold checks all entries of one moment.
func (Entries) Hold(all []*catalog.ConfigEntry) error {
	found := map[string]entry.Entry{}
	for _, e := range all {
		found[e.Kind+"/"+e.Name] = e.Entry()
	}
	speaks := func(service string) string {
		if d, ok := found["service-defaults/"+service].(*entry.ServiceDefaults); ok && d.Protocol != "" {
			return d.Protocol
		}
		if d, ok := found["proxy-defaults/global"].(*entry.ProxyDefaults); ok && d.Config["protocol"] != nil {
			return fmt.Sprint(d.Config["protocol"])
		}
		return "tcp"
	}
	has := func(service, subset string) bool {
		r, _ := found["service-resolver/"+service].(*entry.ServiceResolver)
		return subset == "" || r != nil && (r.Redirect != nil || r.Subsets[subset] == entry.Subset{OnlyPassing: true})
	}
	for name, e := range found {
		var to []entry.Redirect
		requests := false
		switch e := e.(type) {
		case *entry.ServiceSplitter:
			for _, s := range e.Splits {
				to = append(to, entry.Redirect{Service: s.Service, ServiceSubset: s.ServiceSubset})
			}
			requests = true
		case *entry.ServiceResolver:
			if e.Redirect != nil {
				to = append(to, *e.Redirect)
			}
		case *entry.ServiceIntentions:
			requests = len(e.Sources[0].Permissions) > 0
		}
		own := e.ID().Name
		if requests && speaks(own) == "tcp" {
			return fmt.Errorf("%s looks at requests, and %s speaks TCP", name, own)
		}
		for _, t := range to {
			if speaks(t.Service) != speaks(own) {
				return fmt.Errorf("%s sends connections from %s to %s", name, speaks(own), speaks(t.Service))
			}
			if !has(t.Service, t.ServiceSubset) {
				return fmt.Errorf("%s needs the subset %q, which %s does not have", name, t.ServiceSubset, t.Service)
			}
		}
	}
	return nil
}
