package differential

// This file has the topics that the primary datacenter is authoritative for, and the command line.

func (d *drawer) rules() string {
	return one(d, `key_prefix "app/"`, `key "app/a"`, `key_prefix ""`, `service "web"`, `service_prefix ""`,
		`node_prefix "ext"`, `session_prefix ""`) + ` { policy = "` + d.word("read write write deny") + `" }`
}

func (d *drawer) links() []any {
	return []any{"Policies", []object{{"Name": d.word("policy1 policy1 policy2 app")}},
		"ServiceIdentities", []object{d.with(object{"ServiceName": d.service()}, "Datacenters", []string{"dc2"})},
		"NodeIdentities", []object{{"NodeName": d.external(), "Datacenter": "dc1"}}, "Description", "text"}
}

func acls(d *drawer) []operation {
	n := d.word("1 1 2")
	policy := d.with(object{"Name": "policy" + n, "Rules": d.rules()}, "Description", "text",
		"Datacenters", []string{d.word("dc1 dc2")})
	role := d.with(object{"Name": "role1"}, d.links()...)
	token := d.with(object{"AccessorID": "${accessor" + n + "}", "SecretID": "${token" + n + "}"},
		append(d.links(), "Local", true, "Roles", []object{{"Name": "role1"}})...)
	record := one(d, "policy/${policy"+n+"}", "token/${accessor"+n+"}", "role/${role1}")
	switch d.below(17) {
	case 0, 1:
		return keeping("policy"+n, "ID", d.write("PUT", "acl/policy", policy))
	case 2:
		return keeping("role1", "ID", d.write("PUT", "acl/role", role))
	case 3, 4, 5:
		return d.write("PUT", "acl/token", token)
	case 6, 7:
		return d.write("PUT", "acl/"+record, map[byte]object{'p': policy, 'r': role, 't': token}[record[0]])
	case 8:
		return d.write("DELETE", "acl/"+record, nil)
	case 9:
		return d.read("acl/"+d.word("tokens policies roles"), "policy=${policy1}")
	case 10:
		return as("token"+n, one(d, d.read("acl/token/self"), keys(d)))
	case 11:
		return keeping("clone1", "AccessorID", d.write("PUT", "acl/token/${accessor"+n+"}/clone",
			d.with(object{}, "Description", "clone")))
	case 12:
		return always(d.read("acl/token/${accessor"+n+"}"), "expanded=true")
	case 13:
		return as(d.word("token1 token2 reader"), d.write("POST", "internal/acl/authorize", []object{
			{"Resource": "key", "Segment": d.key(), "Access": d.word("read write list")},
			{"Resource": d.word("service intention"), "Segment": d.service(), "Access": d.word("read write")},
			{"Resource": d.word("node session"), "Segment": d.external(), "Access": d.word("read write")}}))
	}
	return d.read("acl/" + one(d, record, record, "policy/name/policy"+n, "role/name/role1", "token/self"))
}

func (d *drawer) entry() object {
	name := d.service()
	switch d.below(8) {
	case 0:
		return d.with(object{"Kind": "proxy-defaults", "Name": "global"}, "Config", object{"protocol": "http"},
			"MeshGateway", object{"Mode": "local"})
	case 1, 2:
		return d.with(object{"Kind": "service-resolver", "Name": name}, one(d,
			[]any{"ConnectTimeout", "15s", "Failover", object{"*": object{"Datacenters": []string{"dc2"}}}},
			[]any{"Subsets", object{"v1": object{"Filter": "Service.Meta.env == prod"}}, "DefaultSubset", "v1"},
			[]any{"Redirect", object{"Service": d.service(), "Datacenter": "dc2"}})...)
	case 3:
		return object{"Kind": "service-splitter", "Name": name, "Splits": []object{
			{"Weight": one(d, 50, 50, 50, 10)}, {"Weight": 50, "Service": d.service()}}}
	case 4:
		return object{"Kind": "service-router", "Name": name, "Routes": []object{{
			"Match":       object{"HTTP": object{d.word("PathPrefix PathExact"): "/a"}},
			"Destination": d.with(object{"Service": d.service()}, "NumRetries", 2, "PrefixRewrite", "/b")}}}
	case 5:
		return object{"Kind": "service-intentions", "Name": d.word("web db *"),
			"Sources": []object{{"Name": d.word("web db *"), "Action": d.word("allow deny")}}}
	}
	return d.with(object{"Kind": "service-defaults", "Name": name, "Protocol": d.word("http http http tcp grpc")},
		"MeshGateway", object{"Mode": "remote"}, "Meta", d.meta())
}

func entries(d *drawer) []operation {
	entry := d.entry()
	kind := "config/" + entry["Kind"].(string)
	path := kind + "/" + entry["Name"].(string)
	switch d.below(10) {
	case 0:
		return d.write("DELETE", path, nil)
	case 1:
		return afterIndex(path, always(d.write("PUT", "config", entry), "cas="+d.word("0 ${index}")))
	case 2, 3:
		return d.read(one(d, kind, path))
	case 4, 5:
		return d.read("discovery-chain/"+d.service(), "compile-dc=dc2")
	}
	return d.write("PUT", "config", entry)
}

func intentions(d *drawer) []operation {
	source, destination := d.word("web db *"), d.word("web db *")
	body := d.with(object{"SourceName": source, "DestinationName": destination, "Action": d.word("allow deny")},
		"Description", "text")
	pair := []string{"source=" + source, "destination=" + destination}
	const path = "connect/intentions"
	switch d.below(9) {
	case 0, 1:
		return keeping("intention1", "ID", d.write("POST", path, body))
	case 2:
		return one(d, d.write("PUT", path+"/${intention1}", body), d.write("DELETE", path+"/${intention1}", nil))
	case 3:
		return always(d.write("PUT", path+"/exact", object{"Action": body["Action"]}), pair...)
	case 4:
		return always(one(d, d.read(path+"/exact"), d.write("DELETE", path+"/exact", nil)), pair...)
	case 5:
		return always(d.read(path+"/match"), "by="+d.word("source destination"), "name="+d.service())
	case 6:
		return always(d.read(path+"/check"), "source="+d.service(), "destination="+d.service())
	}
	return d.read(one(d, path, path+"/${intention1}"))
}

func (d *drawer) command(verb string, flags []string, args ...string) operation {
	return operation{verb: command, target: verb, params: d.some(4, flags...), args: args}
}

func commands(d *drawer) []operation {
	dc, cli := "-datacenter="+d.datacenter(), d.command
	imported := cli("kv import", []string{dc}, "-")
	imported.body = `[{"key": "` + d.key() + `", "flags": 7, "value": "dg=="}]`
	write := cli("config write", nil, "-")
	write.body = `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`
	return []operation{d.from(one(d,
		cli("kv put", []string{dc, "-flags=7", "-cas"}, d.key(), "v"),
		cli("kv get", []string{dc, "-detailed", "-base64", d.word("-recurse -keys")}, d.key()),
		cli("kv delete", []string{dc, "-recurse"}, d.key()),
		cli("kv export", []string{dc}, d.prefix()),
		cli("catalog services", []string{dc, "-tags", "-node=" + d.node()}),
		cli("catalog nodes", []string{dc, "-service=" + d.service(), "-node-meta=env=prod"}),
		cli("catalog datacenters", nil),
		cli("services register", []string{"-tag=v1", "-port=80", "-meta=env=prod"}, "-name=web", "-id=web1"),
		cli("services deregister", nil, "-id="+d.instanceID()),
		cli("maint", []string{"-service=" + d.instanceID()}, d.word("-enable -disable")),
		cli("intention "+d.word("create check delete"), nil, d.service(), d.service()),
		cli("config "+d.word("read delete"), nil, "-kind=service-defaults", "-name=web"),
		cli("acl policy read", []string{dc, "-format=json"}, "-name=app"),
		cli("acl token read", []string{"-format=json"}, "-self"),
		cli("reload", nil),
		write, imported,
	))}
}

// adminCommands draws the commands of operators. Those of ACLs print JSON, which has no order of random IDs.
func adminCommands(d *drawer) []operation {
	n, dc, cli := d.word("1 1 2"), "-datacenter="+d.datacenter(), d.command
	const format = "-format=json"
	links := []string{"-policy-name=" + d.word("policy1 app"), "-description=text"}
	accessor := "${accessor" + n + "}"
	return []operation{d.from(one(d,
		cli("acl policy "+d.word("create create update"), []string{"-description=text", "-valid-datacenter=dc1"}, format,
			"-name=policy"+n, "-rules="+d.rules()),
		cli("acl role create", links, format, "-name=role1", "-service-identity="+d.word("web db:dc1")),
		cli("acl token create", append(links, "-local", "-role-name=role1"), format, "-accessor="+accessor,
			"-secret=${token"+n+"}", "-service-identity=web"),
		cli("acl token "+d.word("read delete"), nil, "-id="+accessor),
		cli("acl "+d.word("policy role")+" "+d.word("read delete"), nil, "-name="+d.word("policy1 role1")),
		cli("acl "+d.word("policy role token")+" list", []string{dc}, format),
		cli("intention create", []string{"-deny", "-replace"}, d.service(), d.service()),
		cli("intention "+d.word("get check"), nil, d.service(), d.service()),
		cli("intention match", []string{"-source"}, d.service()),
		cli("config list", []string{dc}, "-kind=service-intentions"),
		cli("operator autopilot get-config", []string{dc}),
		cli("event", []string{"-service=web"}, "-name=deploy"),
	))}
}
