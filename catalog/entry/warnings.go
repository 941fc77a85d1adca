package entry

import "slices"

// Warnings name the settings of a valid entry that do not do what their author may expect.
func Warnings(e Entry) (all []string) {
	if why := Idle(e); why != "" {
		all = append(all, why)
	}
	if limit, ok := e.(*RequestLimit); ok {
		limit.eachRate(func(category, name string, rate *float64) {
			if *rate == 0 {
				all = append(all, name+" = 0 means no limit. Only in Overrides does 0 reject all requests.")
			} else if slices.Contains(idleCategories, category) {
				all = append(all, name+" has no effect, because no request counts in that category.")
			}
		})
	}
	return append(all, IdleFields(e)...)
}

// IdleFields has a sentence for each field of a mesh entry that is set, and that no proxy acts on.
func IdleFields(e Entry) []string {
	var w idleFields
	switch e := e.(type) {
	case *ProxyDefaults:
		w.extensions(e.EnvoyExtensions)
		w.policy("FailoverPolicy", e.FailoverPolicy)
	case *ServiceDefaults:
		w.extensions(e.EnvoyExtensions)
	case *ServiceRouter:
		for _, r := range e.Routes {
			if d := r.Destination; d != nil {
				w.tenancy("Routes.Destination", d.Namespace, d.Partition)
			}
		}
	case *ServiceSplitter:
		for _, s := range e.Splits {
			w.tenancy("Splits", s.Namespace, s.Partition)
		}
	case *ServiceResolver:
		for _, subset := range sortedKeys(e.Failover) {
			f := e.Failover[subset]
			w.tenancy("Failover", f.Namespace, "")
			w.policy("Failover.Policy", f.Policy)
			for _, t := range f.Targets {
				w.tenancy("Failover.Targets", t.Namespace, t.Partition)
			}
		}
	case *ExportedServices:
		for _, s := range e.Services {
			for _, c := range s.Consumers {
				w.tenancy("Services.Consumers", "", c.Partition)
			}
		}
	case *TerminatingGateway:
		for _, s := range e.Services {
			w.add(s.SNI != "" && s.CAFile == "", "Services.SNI", "the gateway uses TLS only with a CAFile")
		}
	case *APIGateway:
		for _, l := range e.Listeners {
			for _, c := range l.TLS.Certificates {
				w.add(c.SectionName != "", "Listeners.TLS.Certificates.SectionName", "a certificate has no sections")
			}
		}
	}
	return w
}

type idleFields []string

func (w *idleFields) add(set bool, field, why string) {
	if text := field + " has no effect, because " + why + "."; set && !slices.Contains(*w, text) {
		*w = append(*w, text)
	}
}

func (w *idleFields) tenancy(in, namespace, partition string) {
	w.add(namespace != "" && namespace != tenant, in+".Namespace", `all services are in the namespace "default"`)
	w.add(partition != "" && partition != tenant, in+".Partition", `all services are in the partition "default"`)
}

func (w *idleFields) policy(field string, p *FailoverPolicy) {
	w.add(p != nil && (p.Mode == "order-by-locality" || len(p.Regions) > 0), field,
		"proxies try the targets in the order of their list")
}

func (w *idleFields) extensions(all []EnvoyExtension) {
	const why = "the extension applies with every version"
	for _, x := range all {
		w.add(x.ConsulVersion != "", "EnvoyExtensions.ConsulVersion", why)
		w.add(x.EnvoyVersion != "", "EnvoyExtensions.EnvoyVersion", why)
	}
}
