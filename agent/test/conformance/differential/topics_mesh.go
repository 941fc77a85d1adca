package differential

// This file has the topics of the service mesh, beside the config entries of services and the intentions.

// proxies registers proxies and gateways in the catalog. No agent runs them, so nothing connects to them.
func proxies(d *drawer) []operation {
	name := d.service()
	service := one(d,
		object{"Kind": "connect-proxy", "Service": name + "-proxy", "Proxy": d.with(object{"DestinationServiceName": name},
			"Upstreams", []object{{"DestinationName": d.service(), "LocalBindPort": 9001}}, "LocalServicePort", 80)},
		object{"Service": name, "ID": name + "1", "Connect": object{"Native": true}},
		object{"Kind": "ingress-gateway", "Service": "ingress"},
		object{"Kind": "terminating-gateway", "Service": "egress"})
	service["Port"] = 9000
	return d.write("PUT", "catalog/register", object{"Node": d.external(), "Address": "192.0.2.1", "Service": service})
}

func gateways(d *drawer) []operation {
	linked := object{"Name": d.word("web web db *")}
	entry := object{"Kind": "terminating-gateway", "Name": "egress",
		"Services": []object{d.with(linked, "SNI", "db.example.com")}}
	if d.oneIn(2) {
		entry = object{"Kind": "ingress-gateway", "Name": "ingress", "Listeners": []object{{"Port": one(d, 8080, 8443),
			"Protocol": d.word("tcp tcp http"), "Services": []object{{"Name": linked["Name"]}}}}}
	}
	path := "config/" + entry["Kind"].(string) + "/" + entry["Name"].(string)
	switch d.below(6) {
	case 0:
		return d.write("DELETE", path, nil)
	case 1:
		return d.read(path)
	}
	return d.write("PUT", "config", entry)
}

func meshReads(d *drawer) []operation {
	switch d.below(10) {
	case 0, 1:
		return d.read("catalog/gateway-services/" + d.word("ingress egress"))
	case 2:
		return d.read("health/ingress/"+d.service(), "passing")
	case 3:
		return d.read(one(d, "catalog/node-services/"+d.external(), "catalog/service/"+d.service()+"-proxy"),
			"merge-central-config")
	case 4:
		return d.local("POST", "agent/connect/authorize", object{"Target": d.service(), "ClientCertSerial": "01",
			"ClientCertURI": "spiffe://${unknown}.consul/ns/default/dc/dc1/svc/" + d.service()})
	case 5:
		return d.write("POST", "discovery-chain/"+d.service(), d.with(object{}, "OverrideProtocol", d.word("tcp http"),
			"OverrideConnectTimeout", "7s", "OverrideMeshGateway", object{"Mode": "remote"}))
	case 6, 7:
		question := d.service() + d.word(".connect .connect .ingress") + ".consul " + d.word("A SRV")
		return []operation{{verb: lookup, target: question, at: d.from(operation{}).at}}
	}
	return d.read(d.word("catalog health") + "/connect/" + d.service())
}
