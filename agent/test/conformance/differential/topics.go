package differential

import "net/url"

func (d *drawer) key() string     { return d.word("app/a app/a app/b app/a/x app/ other") }
func (d *drawer) prefix() string  { return one(d, "", "app", "app/", "app/a", "other") }
func (d *drawer) value() string   { return one(d, "v", "w", "", `{"a":1}`) }
func (d *drawer) session() string { return d.word("${session1} ${session1} ${session2}") }
func (d *drawer) service() string { return d.word("web web db") }
func (d *drawer) status() string  { return d.word("passing passing warning critical") }
func (d *drawer) tags() []string  { return d.some(2, "v1", "v2") }
func (d *drawer) meta() object    { return object{"env": d.word("prod test")} }

// external is a node without an agent. Only these are written in the catalog: an agent would undo the write.
func (d *drawer) external() string { return d.word("ext1 ext1 ext2") }
func (d *drawer) node() string     { return one(d, d.external(), d.home) }

// Addresses are from the ranges for documentation, and all checks have a TTL, so that no agent connects anywhere.
func (d *drawer) address() string {
	return d.word("192.0.2.1 192.0.2.2 192.0.2.3 2001:db8::1 db.example.com")
}

func (d *drawer) filter(expressions ...string) string {
	return "filter=" + url.QueryEscape(one(d, expressions...))
}

func keys(d *drawer) []operation {
	key := "kv/" + d.key()
	switch d.below(10) {
	case 0, 1, 2:
		return d.write("PUT", key, d.value(), "flags="+d.word("0 7 7 x"))
	case 3:
		return afterIndex(key, always(d.write("PUT", key, d.value()), "cas="+d.word("0 ${index} ${index}")))
	case 4:
		return afterIndex(key, d.write("DELETE", key, nil, "cas="+d.word("0 ${index} ${index}")))
	case 5:
		return d.write("DELETE", "kv/"+d.prefix(), nil, "recurse")
	case 6, 7:
		return d.read(key, "raw")
	}
	return always(d.read("kv/"+d.prefix(), "separator=/"), d.word("recurse keys"))
}

func locks(d *drawer) []operation {
	drawn := always(d.write("PUT", "kv/"+d.key(), d.value(), "flags=7"), d.word("acquire= acquire= release=")+d.session())
	if !d.oneIn(4) {
		return drawn
	}
	// Most drawn sessions are refused, so few locks would be held without this one.
	return append([]operation{{verb: "PUT", target: "session/create", body: `{"LockDelay":"0s"}`, at: drawn[0].at,
		token: "management", keep: "session1", field: "ID"}}, drawn...)
}

func sessions(d *drawer) []operation {
	switch d.below(8) {
	case 0, 1, 2:
		// A lock-delay would outlast the sequence.
		return keeping(d.word("session1 session1 session2"), "ID", d.write("PUT", "session/create",
			d.with(object{"LockDelay": "0s"}, "Name", "s", "TTL", d.word("1h 3600s 90m 1s"), "Node", d.node(),
				"Behavior", d.word("release delete delete keep"),
				d.word("NodeChecks NodeChecks Checks"), d.some(3, "serfHealth", "disk"))))
	case 3:
		return d.write("PUT", "session/"+d.word("destroy/ renew/")+d.session(), nil)
	}
	return d.read("session/" + one(d, "list", "info/"+d.session(), "node/"+d.node()))
}

func transactions(d *drawer) []operation {
	var steps []object
	for range 1 + d.below(3) {
		steps = append(steps, d.transactionStep())
	}
	return afterIndex("kv/app/a", d.write("PUT", "txn", steps))
}

func (d *drawer) transactionStep() object {
	verb := d.word("set set get delete cas")
	switch d.below(10) {
	case 0:
		return object{"Node": object{"Verb": verb, "Node": object{"Node": d.external(), "Address": d.address()}}}
	case 1:
		return object{"Service": object{"Verb": verb, "Node": d.external(),
			"Service": object{"ID": "web1", "Service": "web", "Port": 80}}}
	case 2:
		return object{"Check": object{"Verb": verb,
			"Check": object{"Node": d.external(), "CheckID": "disk", "Name": "disk", "Status": d.status()}}}
	}
	step := object{"Key": d.key(), "Verb": d.word(`set set set set get get-tree get-or-empty delete delete-tree cas
		delete-cas check-index check-not-exists lock unlock check-session`)}
	switch step["Verb"] {
	case "cas", "delete-cas", "check-index":
		step["Index"] = one[any](d, 0, "${index}")
	case "lock", "unlock", "check-session":
		step["Session"] = d.session()
	}
	return object{"KV": d.with(step, "Value", "dg==", "Flags", 7)}
}

// instance draws the fields that a service has both in the catalog and at an agent.
func (d *drawer) instance(nameField string) (fields object, id string) {
	name := d.service()
	id = name + d.word("1 1 2")
	return d.with(object{nameField: name, "ID": id, "Port": one(d, 80, 8080)}, "Tags", d.tags(), "Address", d.address(),
		"Meta", d.meta(), "Weights", object{"Passing": 5, "Warning": d.below(2)}, "EnableTagOverride", d.oneIn(4),
		"TaggedAddresses", object{"wan": object{"Address": "198.51.100.1", "Port": 443}}), id
}

func (d *drawer) instanceID() string { return d.word("web1 web1 web2 db1") }

func catalogWrites(d *drawer) []operation {
	if d.oneIn(5) {
		return d.write("PUT", "catalog/deregister", d.with(object{"Node": d.external()},
			"ServiceID", d.instanceID(), "CheckID", d.word("disk alive")))
	}
	body := d.with(object{"Node": d.external(), "Address": d.address()}, "NodeMeta", d.meta(),
		"TaggedAddresses", object{"wan": "198.51.100.2"}, "SkipNodeUpdate", d.oneIn(2))
	service, id := d.instance("Service")
	if !d.oneIn(4) {
		body["Service"] = service
	}
	check := one(d, object{"CheckID": "disk", "Name": "disk"}, object{"CheckID": "alive", "Name": "up", "ServiceID": id})
	check["Status"] = d.status()
	return d.write("PUT", "catalog/register", d.with(body, "Check", d.with(check, "Output", "text", "Notes", "note")))
}

func discovery(d *drawer) []operation {
	meta, tag, near := "node-meta=env:prod", "tag="+d.word("v1 v2"), "near="+d.external()
	switch d.below(10) {
	case 0:
		return d.read("catalog/"+d.word("nodes services"), meta)
	case 1:
		return d.read("catalog/" + d.word("node/ node-services/") + d.node())
	case 2, 3:
		return d.read("catalog/"+d.word("service/ service/ connect/")+d.service(), meta, tag,
			d.filter("ServicePort == 80", `"v1" in ServiceTags`, "ServiceMeta.env != prod", "Unknown == 1"))
	case 4:
		return d.read("health/"+one(d, "node/"+d.node(), "checks/"+d.service(), "state/"+d.status(), "state/any"),
			d.filter("Status != passing", `ServiceName == ""`, "Name matches `^d`"))
	case 5:
		return always(d.local("GET", d.word("health/service/web catalog/service/web"), nil, tag),
			"peer="+d.word("partner dc1"))
	}
	return d.read("health/"+d.word("service/ service/ service/ connect/")+d.service(), meta, tag, near,
		d.word("passing passing=false"),
		d.filter("Service.Port == 80", "Service.Tags is empty", "Checks.Status == warning", "env in Node.Meta"))
}

func names(d *drawer) []operation {
	name := one(d, d.service()+".service", d.service()+".service", "v1."+d.service()+".service", d.node()+".node",
		"_"+d.service()+"._"+d.word("tcp v1")+".service", "web.connect", d.word("find find-web")+".query", "WEB.Service")
	if d.oneIn(4) {
		name += "." + d.datacenter()
	}
	question := name + ".consul " + d.word("A A SRV SRV AAAA ANY TXT")
	if d.oneIn(10) {
		question = one(d, "1.2.0.192.in-addr.arpa PTR", "c0000201.addr.dc1.consul A", "consul SOA", "consul NS",
			"web.service.partner.peer.consul SRV", "consul.service.consul SRV")
	}
	return []operation{{verb: lookup, target: question, at: d.from(operation{}).at}}
}

func registrations(d *drawer) []operation {
	check := d.word("disk service:web1 service:web1 service:db1")
	ttl := func() object { return d.with(object{"TTL": "1h"}, "Status", d.status(), "Notes", "note") }
	switch d.below(12) {
	case 0:
		return d.local("PUT", "agent/service/deregister/"+d.instanceID(), nil)
	case 1:
		body := d.with(ttl(), "ServiceID", d.instanceID())
		owner, _ := body["ServiceID"].(string)
		body["Name"] = "disk" + owner // if two owners share an ID, only Concord keeps both checks
		return d.local("PUT", "agent/check/register", body)
	case 2:
		return d.local("PUT", "agent/check/"+d.word("pass/ warn/ fail/")+check, nil, "note=text")
	case 3:
		return d.local("PUT", "agent/check/update/"+check, d.with(object{"Status": d.status()}, "Output", "text"))
	case 4:
		return d.local("PUT", "agent/check/deregister/"+check, nil)
	case 5:
		return always(d.local("PUT", one(d, "agent/maintenance", "agent/service/maintenance/"+d.instanceID()), nil,
			"reason=work"), "enable="+d.word("true false"))
	case 6:
		if d.oneIn(3) {
			return d.local("PUT", "agent/reload", nil)
		}
	}
	body, _ := d.instance("Name")
	d.with(body, "Check", ttl())
	if body["Name"] == "web" && d.oneIn(5) {
		body["Connect"] = object{"SidecarService": d.with(object{"Port": 9000, "Check": ttl()},
			"Proxy", object{"Upstreams": []object{{"DestinationName": "db", "LocalBindPort": 9001}}})}
	}
	return d.local("PUT", "agent/service/register", body, "replace-existing-checks=true")
}

func agentReads(d *drawer) []operation {
	switch d.below(4) {
	case 0:
		return d.local("GET", "agent/services", nil, d.filter("Port == 80", "v1 in Tags"))
	case 1:
		return d.local("GET", "agent/checks", nil, d.filter("Status == passing", "ServiceID is empty"))
	case 2:
		return d.local("GET", "agent/service/"+d.instanceID(), nil)
	}
	return d.local("GET", "agent/health/service/"+one(d, "id/"+d.instanceID(), "name/"+d.service()), nil, "format=text")
}

func queries(d *drawer) []operation {
	variable := d.word("query1 query1 query2")
	id := "query/${" + variable + "}"
	body := d.with(object{"Name": d.word("find find other"), "Service": d.with(object{"Service": d.service()},
		"OnlyPassing", true, "Tags", d.some(2, "v1", "!v2"), "NodeMeta", d.meta(), "ServiceMeta", d.meta(),
		"Failover", one(d, object{"Datacenters": []string{"dc2", "dc1"}}, object{"NearestN": 1}))},
		"DNS", object{"TTL": "10s"}, "Token", d.word("${reader} ${management} ${app_dc1}"))
	if d.oneIn(5) {
		body["Template"] = object{"Type": "name_prefix_match", "Regexp": "^find-(.*)$"}
		body["Service"].(object)["Service"] = "${match(1)}"
	}
	switch d.below(10) {
	case 0, 1, 2:
		return keeping(variable, "ID", d.write("POST", "query", body))
	case 3:
		return one(d, d.write("PUT", id, body), d.write("DELETE", id, nil))
	case 4, 5:
		return d.read(one(d, "query", id, "query/find-web/explain"))
	}
	return d.read(one(d, id, "query/find", "query/find-web")+"/execute", "connect=true")
}

func cluster(d *drawer) []operation {
	switch d.below(8) {
	case 0, 1:
		return d.local("GET", d.word("catalog/datacenters peerings peering/partner exported-services"), nil)
	case 2:
		return d.write("PUT", "event/fire/deploy", d.value(), "node=ext.*", "service=web", "tag=v1")
	case 3:
		return d.read("internal/ui/" + d.word("nodes services"))
	case 4:
		return d.write("GET", d.word("operator/usage connect/ca/configuration"), nil)
	}
	path := d.word("status/leader status/peers operator/raft/configuration operator/autopilot/configuration")
	return d.write("GET", path, nil)
}
