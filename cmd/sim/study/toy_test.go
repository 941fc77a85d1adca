//go:build system

package study

import (
	"errors"
	"fmt"
	"time"

	"concord/prng"
	"concord/sim/study"
	"concord/sim/virtual"
)

// toy sends one packet again and again, until it arrives.
type toy struct {
	study.Network
	Config
	Ignored int    `about:"changes nothing"`
	Fails   uint64 `about:"the seed that panics"`
	Breaks  uint64 `about:"the seed that a violation ends"`
	Hangs   uint64 `about:"the seed that never ends"`
}

type Config struct {
	RetryInterval time.Duration
	MaxTries      int
	Without       uint8
}

func (c Config) WithDefaults() Config {
	if c.RetryInterval == 0 {
		c.RetryInterval = time.Second
	}
	return c
}

// hanging gets a value when a run has begun to hang.
var hanging = make(chan struct{}, 1)

var toySubject = &study.Subject{Name: "toy", About: "one packet",
	Presets: []study.Preset{
		{Name: "slow", New: func() study.Setup { return newToy(time.Second) }},
		{Name: "fast", New: func() study.Setup { return newToy(time.Millisecond) }}},
	Names:    map[string]string{"MaxTries": "tries"},
	Meanings: map[string]string{"retry-interval": "time between tries", "tries": "most tries"},
	Rules:    []study.Rule{{Name: "backoff", About: "doubles the interval", Bit: 2}},
	Measures: []study.Measure{{Name: "delivery", Unit: "ms", About: "time until it arrives"}, {Name: "sent"},
		{Name: "waited", Unit: "ms", OverTime: true}, {Name: "absent"}},
}

func newToy(interval time.Duration) *toy {
	return &toy{Network: study.Network{Latency: study.Uniform(time.Millisecond, 2*time.Millisecond)},
		Config: Config{RetryInterval: interval, MaxTries: 20}}
}

func (t *toy) Resolve(given func(string) bool) (err error) {
	if t.MaxTries > 30 {
		err = errors.New("tries must be at most 30")
	}
	if given("backoff") && t.Loss == 0 {
		err = errors.Join(err, study.NoEffect{Setting: "backoff", Needs: "loss"})
	}
	return err
}

func (t *toy) Run(seed uint64) (study.Result, error) {
	if seed == t.Fails {
		panic("broken invariant")
	}
	if seed == t.Breaks {
		return study.Result{Violation: &study.Violation{Property: "order"}}, nil
	}
	if seed == t.Hangs {
		hanging <- struct{}{}
		select {}
	}
	net := virtual.NewNetwork(virtual.NewTimeline(), prng.New(seed))
	t.Apply(net, 2)
	r := study.Result{Values: map[string]float64{"delivery": study.Never, "sent": 0}}
	waited, interval := time.Duration(0), t.RetryInterval
	for i := 0; i < t.MaxTries && r.Values["delivery"] == study.Never; i++ {
		r.Values["sent"]++
		for _, d := range net.Datagram(virtual.Link{From: 0, To: 1}, 100+t.HeaderBytes) {
			r.Values["delivery"] = float64(waited+d) / 1e6
		}
		if waited += interval; t.Without == 0 {
			interval *= 2
		}
	}
	r.Series = map[string][]study.Point{"waited": {{Seconds: 0}, {Seconds: 1, Value: float64(waited) / 1e6}}}
	r.Hash = fmt.Sprint(r.Values)
	return r, nil
}
