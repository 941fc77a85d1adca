package raftstudy

import (
	"fmt"
	"math"

	"concord/internal/portable"
	"concord/prng"
	"concord/sim/study"
)

const (
	maxKeys = 1_000_000
	maxZipf = 10
	// skewedKeys is the number of keys if only zipf is given.
	skewedKeys = 1000
	// hotKey is the key on which requests conflict.
	hotKey = 0
)

type keySettings struct {
	Keys      int           `about:"each request draws one of so many keys; with zipf, 1000 by default"`
	Zipf      float64       `about:"skew of the keys: the nth key is drawn with the weight 1/n^zipf, such as 0.99; none: uniform"`
	Conflicts study.Percent `about:"percentage of the requests for one hot key, while the others share no key; it replaces keys"`

	derived, byConflicts bool // byConflicts: conflicts is given
}

func (k *keySettings) derive(given func(string) bool) {
	if !k.derived { // the engine resolves a copy again, as if all settings were given
		k.derived, k.byConflicts = true, given("conflicts")
	}
	if given("zipf") && !given("keys") {
		k.Keys = skewedKeys
	}
}

func (k *keySettings) validate() error {
	switch {
	case k.Keys < 1 || k.Keys > maxKeys:
		return fmt.Errorf("keys must be 1 to %d", maxKeys)
	case k.Zipf > maxZipf:
		return fmt.Errorf("zipf must be at most %d", maxZipf)
	}
	return nil
}

func (k *keySettings) several() bool { return k.Keys > 1 || k.byConflicts }

// keyed tells whether requests name a key. A protocol of the lab that knows no keys gets all requests for its one register.
func (s *setup) keyed() bool { return s.Keys.several() && (s.Own() == nil || s.Own().Keys) }

// keys draws the keys of a run.
type keys struct {
	keySettings
	rng *prng.Rand
	// A request that shall not conflict takes a private key. Such a key stays at its site, and has one request at a time.
	private int // their number
	idle    map[*site][]int

	wasRead        map[int]bool // by key: whether its first successful request was a read
	writtenAndRead bool         // some key has had both, without which no read can be stale
}

func (k *keys) noteSuccess(r *request) {
	if k.writtenAndRead {
		return
	}
	if read, used := k.wasRead[r.key]; used {
		k.writtenAndRead = read != r.read
	} else {
		k.wasRead[r.key] = r.read
	}
}

func (k *keys) draw(at *site) int {
	switch idle := k.idle[at]; {
	case !k.byConflicts && k.Zipf > 0:
		return zipf(k.rng, k.Keys, k.Zipf)
	case !k.byConflicts:
		return k.rng.IntN(k.Keys)
	case 100*uniform(k.rng) <= float64(k.Conflicts):
		return hotKey
	case len(idle) > 0:
		k.idle[at] = idle[1:]
		return idle[0]
	}
	k.private++
	return hotKey + k.private
}

// release is for a request that has succeeded. A request that has failed may still be under way, so it keeps its key.
func (k *keys) release(r *request) {
	if k.byConflicts && r.key != hotKey {
		k.idle[r.site] = append(k.idle[r.site], r.key)
	}
}

// zipf draws a key from 0 to keys-1 by rejection, so it needs no table. The envelope is 1 up to x = 1, and x^-skew from there.
func zipf(rng *prng.Rand, keys int, skew float64) int {
	rise := 1 - skew
	area, inverse := portable.Log(float64(keys)), func(area float64) float64 { return portable.Pow(math.E, area) }
	if math.Abs(rise) > 1e-6 {
		area = (portable.Pow(float64(keys), rise) - 1) / rise
		inverse = func(area float64) float64 { return portable.Pow(1+float64(area*rise), 1/rise) }
	}
	for {
		under := float64(uniform(rng)*(1+area)) - 1
		if under <= 0 {
			return 0
		}
		x := inverse(under)
		if rank := math.Floor(x) + 1; rank <= float64(keys) && uniform(rng) <= portable.Pow(x/rank, skew) {
			return int(rank) - 1
		}
	}
}
