package raftstudy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/prng"
	"concord/sim/virtual"
)

// The values of client-regions that name no region.
const everyRegion, besideServer = "all", "leader"

// site is a region with clients.
type site struct {
	region int // its row in the matrix
	outcomes
}

// placeClients finds the regions to which the clients are assigned. They depend on no protocol and on no seed.
func (s *setup) placeClients() error {
	s.clientRegions, s.emptySites = nil, nil
	if s.RegionOf(0) == "" || !s.hasLoad() || s.Load.ClientRegions == besideServer {
		return nil
	}
	if s.Load.ClientRegions == everyRegion {
		for region := range s.Latency.Matrix {
			s.clientRegions = append(s.clientRegions, region)
		}
	} else {
		for name := range strings.SplitSeq(strings.ReplaceAll(s.Load.ClientRegions, ",", "+"), "+") {
			region, err := s.FindRegion(strings.TrimSpace(name))
			if err != nil {
				return fmt.Errorf("client-regions: %w", err)
			}
			s.clientRegions = append(s.clientRegions, region)
		}
	}
	if wanted := s.Sites(); s.Load.Clients > 0 {
		s.clientRegions = s.clientRegions[:min(len(s.clientRegions), s.Load.Clients)]
		s.emptySites = wanted[len(s.Sites()):]
	}
	return nil
}

// Sites is that of study.Sited.
func (s *setup) Sites() (names []string) {
	for _, region := range s.clientRegions {
		if name := s.RegionOf(region); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// newSites has a site for each of the regions, and the same site wherever a region is repeated.
func newSites(regions []int) (sites []*site) {
	for i, region := range regions {
		if first := slices.Index(regions, region); first < i {
			sites = append(sites, sites[first])
		} else {
			sites = append(sites, &site{region: region})
		}
	}
	return sites
}

// siteOf returns the site of the nth client of a closed loop, or nil if clients have no sites.
func (l *clients) siteOf(nth int) *site {
	if l.sites == nil {
		return nil
	}
	return l.sites[nth%len(l.sites)]
}

// drawSite is siteOf for a request of an open loop.
func (l *clients) drawSite(rng *prng.Rand) *site { return l.siteOf(rng.IntN(max(1, len(l.sites)))) }

// ways returns the times from a region to a host, and back.
func (s *setup) ways(region, host int) (there, back virtual.Span) {
	m := s.Latency.Matrix
	return m.Between(virtual.Link{From: region, To: host}), m.Between(virtual.Link{From: host, To: region})
}

func (s *setup) meanRoundTrip(region, host int) time.Duration {
	there, back := s.ways(region, host)
	return (there.Min + there.Max + back.Min + back.Max) / 2
}

// shortestRoundTrip is the least mean time that a request and its response travel.
func (s *setup) shortestRoundTrip() time.Duration {
	var all []time.Duration
	for _, region := range s.clientRegions {
		for host := range min(s.Servers+s.joiners(), len(s.Latency.Matrix)) {
			all = append(all, s.meanRoundTrip(region, host))
		}
	}
	if all == nil {
		return s.Load.ClientRoundTrip
	}
	return s.Load.ClientRoundTrip + slices.Min(all)
}

// nearest keeps the hosts with the shortest round trip from the site of a request. Without a site it keeps all hosts.
func (c *cluster) nearest(r *request, hosts []*host) []*host {
	if r.site == nil {
		return hosts
	}
	least := forever
	for _, h := range hosts {
		least = min(least, c.meanRoundTrip(r.site.region, h.index))
	}
	return slices.DeleteFunc(hosts, func(h *host) bool { return c.meanRoundTrip(r.site.region, h.index) > least })
}

func (s *setup) siteAssumptions() []string {
	switch sites := strings.Join(s.Sites(), ", "); {
	case s.clientRegions == nil:
		return nil
	case s.Load.Clients > 0:
		return []string{"Clients are assigned in turn to these sites: " + sites + ". A client with a lower latency sends more " +
			"requests, so its site weighs more in a figure of all requests."}
	default:
		return []string{"Each request comes from a random one of these sites: " + sites + "."}
	}
}
