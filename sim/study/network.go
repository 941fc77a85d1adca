package study

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/internal/setting"
	"concord/sim/virtual"
)

// Network has the settings of the network, which all subjects share.
type Network struct {
	Latency   Latency   `about:"time one way: 1ms, a range such as 30ms-40ms, or a CSV file with a matrix of regions"`
	Loss      Percent   `about:"percentage of the packets that are lost; gossip's TCP tries six times, then times out"`
	Bandwidth Bandwidth `about:"of each host's link in each direction, such as 10Mbit or 500kB a second; none: no limit"`

	HeaderBytes int `about:"added to the size of each message, and of each request and response of a client"`

	LatencyDirection string `options:"from-file,one-way,round-trip" about:"of a matrix; one way if the file does not say"`
	LatencyUnit      string `options:"from-file,s,ms,us,ns" about:"of a matrix's numbers; ms if the file does not say"`
}

// networked is a Setup that embeds a Network.
type networked interface {
	resolveNetwork(given func(setting string) bool) error
}

func (n *Network) resolveNetwork(given func(string) bool) error {
	if n.HeaderBytes > maxHeaderBytes {
		return fmt.Errorf("header-bytes must be at most %d", maxHeaderBytes)
	}
	return n.readMatrix(given)
}

// readMatrix reads the file of latencies. It waits until all settings are stored, because some say how to read it.
func (n *Network) readMatrix(given func(string) bool) (err error) {
	if l := &n.Latency; l.file != "" {
		if l.regionMatrix, err = parseMatrix(l.contents, n.LatencyDirection, n.LatencyUnit); err != nil {
			return fmt.Errorf("latency=%s: %w", l.file, err)
		}
		return nil
	}
	for _, setting := range []string{direction.setting, unit.setting} {
		if given(setting) {
			err = errors.Join(err, NoEffect{setting, "a CSV file as latency"})
		}
	}
	return err
}

// Reading says how the latency was read.
func (n Network) Reading() (sentences []string) {
	if n.Latency.file == "" {
		return []string{"The latency is one way. Each message draws its own from a range, uniformly."}
	}
	for _, sentence := range n.Latency.reading {
		sentences = append(sentences, n.Latency.file+": "+sentence)
	}
	return sentences
}

// RegionOf returns the name of a host's region, or "" without a file of latencies.
func (n Network) RegionOf(host int) string {
	if n.Latency.regions == nil {
		return ""
	}
	return n.Latency.regions[host%len(n.Latency.regions)]
}

// FindRegion returns the place of a region in the matrix, however its name is spelt.
func (n Network) FindRegion(name string) (int, error) {
	if i := slices.IndexFunc(n.Latency.regions, func(r string) bool { return spelling(r) == spelling(name) }); i >= 0 {
		return i, nil
	}
	return 0, setting.OneOf("region", name, n.Latency.regions)
}

// HostsIn returns those of the first hosts that are in a region, or an error if there is none.
func (n Network) HostsIn(region string, hosts int) (in []int, _ error) {
	var used []string
	for host := range hosts {
		if spelling(n.RegionOf(host)) == spelling(region) {
			in = append(in, host)
		}
		if host < len(n.Latency.regions) {
			used = append(used, n.RegionOf(host))
		}
	}
	if in != nil {
		return in, nil
	}
	if hasName(n.Latency.regions, region) {
		return nil, fmt.Errorf("none of %d hosts is in %s: add hosts, or choose from %s", hosts, region,
			strings.Join(used, ", "))
	}
	return nil, setting.OneOf("region", region, used)
}

// Quality has the loss. The latency is in Latency.Matrix.
func (n Network) Quality() virtual.Quality {
	return virtual.Quality{LossPPM: n.Loss.ppm()}
}

// Apply gives a network these settings, for the hosts from 0 on. The subject itself adds HeaderBytes to each size.
func (n Network) Apply(to *virtual.Network, hosts int) {
	to.Quality, to.Matrix = n.Quality(), n.Latency.Matrix
	for host := 0; host < hosts && n.Bandwidth > 0; host++ {
		to.Throttle(host, int(n.Bandwidth))
	}
}

// Regions returns the file of the matrix, and its number of regions.
func (n Network) Regions() (file string, regions int) { return n.Latency.file, len(n.Latency.Matrix) }

// maxHeaderBytes keeps the sums of sizes from overflowing.
const maxHeaderBytes = 8 << 20

// Percent is a share from 0 to 100.
type Percent float64

// UnmarshalText reads 10, 0.5 or 10%.
func (p *Percent) UnmarshalText(text []byte) error {
	number := strings.TrimSpace(strings.TrimSuffix(strings.Replace(string(text), "none", "0", 1), "%"))
	f, err := strconv.ParseFloat(number, 64)
	if *p = Percent(f); err != nil || !(f == 0 || f >= 0.0001 && f <= 100) {
		return errors.New("write a percentage: 0, or 0.0001 to 100")
	}
	return nil
}

func (p Percent) ppm() uint64 { return uint64(math.Round(float64(p) * 1e4)) }

func (p Percent) String() string { return strconv.FormatFloat(float64(p), 'f', -1, 64) }

// Bandwidth is bytes a second. 0 is no limit.
type Bandwidth int64

var bandwidthUnits = map[string]float64{"bit": 0.125, "kbit": 125, "Mbit": 125e3, "Gbit": 125e6,
	"B": 1, "kB": 1e3, "MB": 1e6, "GB": 1e9}

// UnmarshalText reads 10Mbit, 500kB/s or none.
func (b *Bandwidth) UnmarshalText(text []byte) error {
	if *b = 0; string(text) == "none" {
		return nil
	}
	rate := strings.TrimSuffix(string(text), "/s")
	unit := strings.TrimLeft(rate, "0123456789. ")
	f, err := strconv.ParseFloat(strings.TrimSpace(strings.TrimSuffix(rate, unit)), 64)
	if f *= bandwidthUnits[unit]; err != nil || f < 1 || f > 1e12 {
		return errors.New("write none, or a positive rate in kbit, Mbit, Gbit, B, kB, MB or GB, such as 10Mbit")
	}
	*b = Bandwidth(math.Round(f))
	return nil
}

func (b Bandwidth) String() string {
	switch {
	case b == 0:
		return "none"
	case b >= 125e3:
		return strconv.FormatFloat(float64(b)/125e3, 'f', -1, 64) + "Mbit"
	}
	return strconv.FormatFloat(float64(b)/125, 'f', -1, 64) + "kbit"
}

// Span is a setting for a time that is drawn anew at each use, such as that of a write to a disk.
type Span struct{ virtual.Span }

// Between returns a Span.
func Between(least, most time.Duration) Span { return Span{virtual.Span{Min: least, Max: most}} }

// UnmarshalText reads 5ms, 12ms-17ms or 12-17ms.
func (s *Span) UnmarshalText(text []byte) error {
	least, most, isRange := strings.Cut(strings.Replace(string(text), "none", "0", 1), "-")
	if !isRange {
		most = least
	}
	if _, err := strconv.ParseFloat(strings.TrimSpace(least), 64); err == nil {
		least += strings.TrimLeft(most, "0123456789. ")
	}
	var errMin, errMax error
	s.Min, errMin = setting.ParseDuration(least)
	s.Max, errMax = setting.ParseDuration(most)
	if errMin != nil || errMax != nil || s.Min > s.Max {
		return errors.New("write a time such as 5ms, or a range such as 12ms-17ms")
	}
	return nil
}

func (s Span) String() string {
	if s.Min == s.Max {
		return s.Min.String()
	}
	return fmt.Sprintf("%v-%v", s.Min, s.Max)
}

// Latency is a Span for all links, or a matrix from a file.
type Latency struct {
	regionMatrix
	file, contents string
}

// Uniform returns the same range of latencies for all links.
func Uniform(least, most time.Duration) Latency {
	return Latency{regionMatrix: regionMatrix{Matrix: virtual.Matrix{{{Min: least, Max: most}}}}}
}

// UnmarshalText reads a Span.
func (l *Latency) UnmarshalText(text []byte) error {
	var s Span
	err := s.UnmarshalText(text)
	*l = Uniform(s.Min, s.Max)
	return err
}

func (l *Latency) read(text string, files func(name string) (string, error)) error {
	err := l.UnmarshalText([]byte(text))
	if err == nil {
		return nil
	}
	contents, missing := files(text)
	if missing != nil {
		return fmt.Errorf("%w, or name a CSV file (%w)", err, missing)
	}
	l.file, l.contents = text, contents
	return nil
}

func (l Latency) String() string {
	if l.file != "" {
		return l.file
	}
	return Span{l.Matrix[0][0]}.String()
}
