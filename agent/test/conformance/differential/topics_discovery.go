package differential

import (
	"slices"
	"strings"
)

// managed is a request at the sequence's own agent, which no ACL refuses.
func (d *drawer) managed(method, path string, body any, params ...string) operation {
	o := operation{verb: method, target: path, params: params, at: d.home, token: "management"}
	if body != nil {
		o.body = encode(body)
	}
	return o
}

// hostName draws an address that is a name. The agents have no recursors, so they look up only their own names.
func (d *drawer) hostName() string {
	return d.word(`a.example.com b.example.com dc1-client.node.dc1.consul dc2-client.node.dc2.consul
		consul.service.consul nobody.node.consul`)
}

// hostNames registers two instances with host names, and looks them up. Only a prepared query with an order says
// which of them becomes the CNAME, so the service itself is asked for SRV alone.
func hostNames(d *drawer) (drawn []operation) {
	for _, node := range []string{"host1", "host2"} {
		drawn = append(drawn, d.managed("PUT", "catalog/register", object{"Node": node, "Address": d.hostName(),
			"Service": d.with(object{"Service": "hosted", "Port": 80 + len(drawn)}, "Address", d.hostName())}))
	}
	near, datacenter := d.word("host1 host2"), d.word("dc1 dc2")
	query := object{"Name": near, "Service": object{"Service": "hosted", "Near": near,
		"Failover": object{"Datacenters": []string{"dc1", "dc2"}}}}
	question := one(d, "hosted.service.consul SRV", near+".node.consul A", near+".query.consul A", near+".query.consul A",
		near+".query."+datacenter+".consul SRV")
	return append(drawn, d.managed("POST", "query", query, "dc="+datacenter),
		operation{verb: lookup, target: question, at: d.home})
}

// failovers looks up a prepared query that fails over, also to the datacenter that asks.
func failovers(d *drawer) []operation {
	keeper, other, _ := strings.Cut(d.word("dc1:dc2 dc2:dc1"), ":")
	name := "in-" + other
	register := d.managed("PUT", "catalog/register", object{"Node": "spare", "Address": d.address(),
		"Service": object{"Service": name, "Port": 80}})
	register.at = other + "-client" // see the difference catalog-write-dc
	return []operation{register,
		d.managed("POST", "query", object{"Name": name, "Service": object{"Service": name,
			"Failover": object{"Datacenters": []string{other}}}}, "dc="+keeper),
		{verb: lookup, target: name + ".query." + keeper + ".consul " + d.word("A SRV SRV"), at: d.home}}
}

// aliases registers an alias check of another node, whose check may have the same ID. Concord polls the target, so the
// alias is deregistered before the target changes.
func aliases(d *drawer) []operation {
	id := d.word("pay pay checkout")
	target := object{"Node": aliasedNode, "Address": "192.0.2.7", "Service": object{"Service": "pay"}, "Checks": []object{
		{"CheckID": "service:pay", "Name": "up", "ServiceID": "pay", "Status": d.status(), "Output": "text"},
		{"CheckID": "disk", "Name": "disk", "Status": one(d, "passing", d.status())}}}
	alias := object{"AliasNode": aliasedNode, "AliasService": one(d, "pay", "pay", "pay", "", "other")}
	return []operation{d.managed("PUT", "catalog/register", target),
		d.managed("PUT", "agent/service/register", object{"Name": id, "Check": alias}),
		d.managed("GET", "agent/checks", nil), {verb: lookup, target: id + ".service.consul A", at: d.home},
		d.managed("PUT", "agent/service/deregister/"+id, nil)}
}

// secondRegistrations registers a service or a check, may update the check, and registers it again, changed or not.
func secondRegistrations(d *drawer) []operation {
	check := func() object {
		return d.with(object{"Name": "again", "TTL": d.word("1h 2h")}, "Status", d.status(), "Notes", "note",
			"DeregisterCriticalServiceAfter", "1h")
	}
	id, register := "again", func() operation { return d.managed("PUT", "agent/check/register", check()) }
	if !d.oneIn(3) {
		id, register = "service:web1", func() operation {
			return d.managed("PUT", "agent/service/register",
				d.with(object{"Name": "web", "ID": "web1", "Check": check()}, "Port", 80, "Tags", d.tags()),
				d.some(4, "replace-existing-checks=true")...)
		}
	}
	first := register()
	update := []operation{d.managed("PUT", "agent/check/update/"+id, object{"Status": d.status(), "Output": "text"})}
	return slices.Concat([]operation{first}, one(d, update, update, nil),
		[]operation{one(d, first, register()), d.managed("GET", "agent/checks", nil)})
}
