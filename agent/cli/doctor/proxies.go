package doctor

import "fmt"

var rejectingProxyRule = rule{"proxy-rejects", Warning,
	"A connected Envoy has rejected part of its configuration (xDS NACK).", each(rejectingProxies), nil,
	"Correct the setting that the error names, such as AccessLogs in proxy-defaults, with 'PROGRAM config write'. " +
		"If you repair Envoy's host instead, restart Envoy."}

func rejectingProxies(v *view) string {
	stats := v.self.Stats["agent"]
	if stats["proxies_rejecting"] == "" {
		return ""
	}
	return fmt.Sprintf("%s of the proxies at %s lack part of their configuration: %s.", stats["proxies_rejecting"],
		v.name(), stats["proxy_rejections"])
}
