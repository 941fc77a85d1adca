package config

import (
	"math"
	"slices"
	"time"
)

// unlimited is how Consul says that a rate has no limit.
const unlimited = math.MaxFloat64

func moreACLKeys() []key {
	return group(deprecated, `config key "acl_enforce_version_8" is deprecated and should be removed`,
		other("acl_enforce_version_8", any(nil), ""))
}

func meshKeys() []key {
	return slices.Concat(
		group(unserved, "",
			other("peering.test_allow_peer_registrations", false, "PeeringTestAllowPeerRegistrations")),
		group(pointless, "the agent spreads the renewal of leaf certificates over 30 seconds",
			other("connect.test_ca_leaf_root_change_spread", time.Duration(0),
				"ConnectTestCALeafRootChangeSpread")),
		group(pointless, "a request selects merged settings with ?merge-central-config",
			other("enable_central_service_config", true, "EnableCentralServiceConfig")),
		group(pointless, "Consul ignores it, too: ports.sidecar_min_port and sidecar_max_port replace it",
			other("ports.proxy_max_port", 0, ""), other("ports.proxy_min_port", 0, "")),
	)
}

func uiKeys() []key {
	return group(unserved, "",
		other("ui_config.metrics_provider_files", []string(nil), "UIConfig.MetricsProviderFiles"),
		other("ui_config.metrics_provider_options_json", "", "UIConfig.MetricsProviderOptionsJSON"))
}

// laterKeys are of features that are not implemented.
func laterKeys() []key {
	circonus := secrets(`telemetry.circonus_api_app telemetry.circonus_api_token telemetry.circonus_api_url
		telemetry.circonus_broker_id telemetry.circonus_broker_select_tag telemetry.circonus_check_display_name
		telemetry.circonus_check_force_metric_activation telemetry.circonus_check_id telemetry.circonus_check_instance_id
		telemetry.circonus_check_search_tag telemetry.circonus_check_tags telemetry.circonus_submission_interval
		telemetry.circonus_submission_url`)
	return group(unserved, "", append(circonus,
		other("experiments", []string(nil), "Experiments"),
		other("feature_gates.bootstrap", map[string]any(nil), ""),
		other("locality.region", "", ""),
		other("locality.zone", "", ""),
		other("telemetry.enable_host_metrics", false, "Telemetry.EnableHostMetrics"),
		other("telemetry.disable_per_tenancy_usage_metrics", false, "Telemetry.DisablePerTenancyUsageMetrics"))...)
}
