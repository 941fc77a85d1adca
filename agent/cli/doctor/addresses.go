package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"concord/catalog/health"
)

var unusableAddressRule = rule{"service-address-invalid", Warning,
	"The address of an instance is neither an IP address nor a host name.",
	func(c *cluster) []string { return c.services.misaddressed }, nil,
	"Register the instance again with only an IP address or a host name as its address, and with its port apart. " +
		"If a configuration file defines the instance, correct that file."}

// oddAddresses selects the instances whose address is no plain IP address or host name. So the servers send little, although
// the catalog may be large.
const oddAddresses = "ServiceAddress not matches `^(|/.*|unix:.*|((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}" +
	"(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])|([0-9a-fA-F]{0,4}:){2,7}[0-9a-fA-F]{0,4}|" +
	"([-_0-9a-zA-Z]+[.])*[-_0-9a-zA-Z]*[-_a-zA-Z][-_0-9a-zA-Z]*[.]?)$`"

// checkAddresses names an instance with an unusable address for each of the first services that have such an instance.
func (s *services) checkAddresses(ctx context.Context, api API, in string) {
	read := func(path string, into any) bool {
		body, _, err := fetch(ctx, api, path, url.Values{"filter": {oddAddresses}, "stale": {""}})
		if err == nil {
			err = json.Unmarshal(body, into)
		}
		if err != nil {
			s.unchecked = append(s.unchecked, fmt.Sprintf("The addresses of the services%s were not checked: %v.", in, err))
		}
		return err == nil
	}
	var odd map[string][]string
	read("/v1/catalog/services", &odd)
	for _, name := range slices.Sorted(maps.Keys(odd))[:min(len(odd), health.MaxListed)] {
		var instances []struct{ Node, ServiceID, ServiceAddress string }
		if !read("/v1/catalog/service/"+name, &instances) {
			return
		}
		for _, i := range instances {
			if !health.UsableAddress(i.ServiceAddress) {
				s.misaddressed = append(s.misaddressed, fmt.Sprintf("The instance %q of the service %s on %s%s has the address "+
					"%.100q, which is neither an IP address nor a host name.", i.ServiceID, name, i.Node, in, i.ServiceAddress))
				break
			}
		}
	}
}
