package gossipstudy

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/prng"
	"concord/protocol"
	"concord/sim/study"
	"concord/sim/study/studytest"
	"concord/transport"
)

// scripted is a node whose inputs a test writes.
type scripted struct {
	message func(from protocol.Addr, text string)
	timer   func()
	request func(text string)
	peer    func(transport.Event)
}

func (s *scripted) OnMessage(from protocol.Addr, m []byte) {
	if s.message != nil {
		s.message(from, string(m))
	}
}

func (s *scripted) OnTimer() { s.timer() }

func (s *scripted) OnRequest(c *protocol.Call) {
	if s.request == nil {
		c.Refuse(errors.New("no requests"))
	} else {
		s.request(c.Request.(string))
	}
}

func (s *scripted) OnPeerEvent(e transport.Event) {
	if s.peer != nil {
		s.peer(e)
	}
}

// beats sends 4 bytes to all others in the middle of each second, and a broadcast to the first Fanout members.
type beats struct {
	Timeout time.Duration `about:"silence after which a peer has failed; it is suspect a second earlier"`
	Fanout  int           `about:"receivers of a broadcast"`
}

func (b beats) Start(env *protocol.Env) (protocol.Node, error) {
	heard, began := map[protocol.Addr]time.Duration{}, env.Now()
	env.SetTimer(time.Second / 2)
	return &scripted{
		timer: func() {
			for _, peer := range env.Peers {
				env.Send(peer, []byte("beat"))
				if silence := env.Now() - max(began, heard[peer]); silence > b.Timeout {
					env.Believe(peer, protocol.Failed)
				} else if silence > b.Timeout-time.Second {
					env.Believe(peer, protocol.Suspect)
				}
			}
			env.SetTimer(time.Second)
		},
		message: func(from protocol.Addr, text string) {
			if id, ok := strings.CutPrefix(text, "broadcast "); ok {
				env.Deliver(id)
			} else {
				heard[from] = env.Now()
				env.Believe(from, protocol.Alive)
			}
		},
		request: func(text string) {
			for i := 0; i < min(b.Fanout, len(env.Peers)) && strings.HasPrefix(text, "broadcast "); i++ {
				env.Send(env.Peers[i], []byte(text))
			}
		},
		peer: func(e transport.Event) {
			if e.Type == transport.Refused {
				env.Believe(e.Peer, protocol.Failed)
			}
		},
	}, nil
}

var withBeats = Subject.With(study.Protocol{Name: "mine", Config: beats{Timeout: 3 * time.Second, Fanout: 8}})

func runOwn(subject *study.Subject, settings, events string) (study.Result, error) {
	values := study.Words("protocol=mine members=8 latency=10ms duration=20s").With(study.Words(settings)...)
	setup, err := subject.Setup(values.With(study.Pair{Name: "events", Value: events}), nil)
	if err != nil {
		return study.Result{}, err
	}
	return setup.Run(1)
}

func runScript(settings, events string, write func(*protocol.Env, *scripted)) (study.Result, error) {
	return runOwn(Subject.With(study.Protocol{Name: "mine", Start: func(env *protocol.Env) (protocol.Node, error) {
		node := &scripted{}
		write(env, node)
		return node, nil
	}}), settings, events)
}

func TestTheMeasuresOfAnOwnProtocol(t *testing.T) {
	t.Parallel()
	type want = map[string]float64
	const beat, cast = 4 + 28, 11 + 28
	for _, c := range []struct {
		settings, events string
		want
	}{
		{"", "none", want{"messages": 7, "tcp-messages": 0, "bytes": 7 * beat, "bytes.beat": 7 * beat, "busiest-sender": 7 * beat,
			"busiest-receiver": 7 * beat, "busiest-second": 7 * beat, "false-positives": 0, "stay": 8, "view-size-dip": 8}},
		{"transport=tcp", "none", want{"tcp-messages": 7, "bytes": 7 * (4 + 40)}},
		{"header-bytes=0", "none", want{"bytes": 7 * 4}},
		// The last beat arrives at -0.49 s.
		{"", "0s crash n7", want{"detection": 2.5, "first-failed": 3.5, "all-failed": 3.5, "detected": 100, "view-size-dip": 7}},
		{"timeout=5s", "0s crash n7", want{"all-failed": 5.5}},
		{"duration=3s", "0s crash n7", want{"detection": 2.5, "all-failed": study.Never, "detected": 0}},
		// n0 and n1 give n7 up at 3.5 s, get its last beat at 3.51 s, and give it up again at 7.5 s.
		{"", "0s delay n7>n0-n1 3s; 1s crash n7", want{"first-failed": 3.5, "all-failed": 6.5}},
		{"duration=5s", "0s delay n7>n0-n1 3s; 1s crash n7", want{"all-failed": study.Never, "detected": 500.0 / 7}},
		{"transport=tcp", "0s kill n7", want{"all-failed": 0.02}},
		{"transport=tcp", "0s crash n7", want{"all-failed": 3.5}},
		{"", "0s kill n7", want{"all-failed": 3.5}},
		{"", "0s cut n0>n1-n2", want{"false-positives": 2, "stay": 7}},
		{"loss=100", "none", want{"false-positives": 8 * 7, "busiest-receiver": 0}},
		{"", "0s cut even/odd for 10s", want{"false-positives": 8 * 4, "view-size-dip": 4, "recovery": 0.55}},
		{"", "0s crash n7 for 10s", want{"false-positives": 0, "recovery": 0.55}},
		{"", "5s join n7", want{"false-positives": 0, "stay": 8, "view-size-dip": 7, "view-size-mean": (6*7 + 15*8) / 21.0}},
		// All suspect n7 at 2.5 s, and give it up at 3.5 s. That is a mistake only if n7 runs by then.
		{"timeout=11s", "10s join n7", want{"false-positives": 0, "stay": 8, "view-size-mean": (11*7 + 10*8) / 21.0}},
		{"timeout=11s", "1s join n7; 0s cut n7>n0", want{"false-positives": 1, "stay": 7}},
		// n0 has given n7 up before it joined, and never hears of it. So n0 detects nothing.
		{"", "0s cut n7>n0; 1s join n7; 5s crash n7", want{"first-failed": 3.5, "detected": 600.0 / 7, "false-positives": 0}},
		// n0 sleeps from its first beat on. The others give it up, and it does the same as it wakes.
		{"slow=1 anomaly=10s respite=1m", "none", want{"stay": 0, "false-positives": 7, "false-positives-healthy": 0}},

		{"", "1s update n0", want{"reach": 100, "dissemination": 0.01, "delivery": 0.01, "last-delivery": 0.01,
			"messages.broadcast": 7.0 / 8 / 20, "busiest-sender": 7*beat + 7*cast/20.0, "busiest-second": 7*beat + 7*cast}},
		{"fanout=3", "0s delay n0>n1 20ms; 1s update n0", want{"reach": 200.0 / 7, "dissemination": study.Never, "delivery": 0.02,
			"last-delivery": 0.03}},
		{"", "0s update n0 every 10s; 5s cut n0>n1", want{"reach": (100 + 600.0/7) / 2, "dissemination": 0.01}},
		{"", "1s update n0; 1.005s crash n1", want{"reach": 100}},
		{"warm-up-updates=3", "1s update n0", want{"reach": 100, "messages.broadcast": 7.0 / 8 / 20}},
	} {
		r, err := runOwn(withBeats, c.settings, c.events)
		require.NoError(t, err, c)
		assert.Empty(t, r.Warnings, c)
		assert.NotContains(t, r.Values, "failed-probes")
		for measure, value := range c.want {
			require.Contains(t, r.Values, measure, c)
			assert.InDelta(t, min(value, 1e6), min(r.Values[measure], 1e6), 1e-6, "%s of %s %s", measure, c.settings, c.events)
		}
	}
}

// Otherwise a detector that gives up all members at its start would detect a crash at once, without any mistake.
func TestAMistakeOfTheWarmUpCountsIfItLastsUntilTimeZero(t *testing.T) {
	t.Parallel()
	r, err := runScript("", "0s crash n7; 1s join n6", func(env *protocol.Env, _ *scripted) {
		for _, peer := range []protocol.Addr{"n0", "n1", "n6", "n7"} {
			if env.Self == "n2" || env.Self == "n3" {
				env.Believe(peer, protocol.Failed)
			}
		}
		env.Believe("n1", protocol.Alive)
	})
	require.NoError(t, err)
	assert.Equal(t, []float64{4, 4, 6}, []float64{r.Values["false-positives"], r.Values["false-positives-healthy"], r.Values["stay"]})
}

func TestADeclarationThatIsTakenBackIsNoDetection(t *testing.T) {
	t.Parallel()
	const failed, alive = protocol.Failed, protocol.Alive
	for _, c := range []struct {
		ofN0                 []protocol.Belief // at 1 s, 2 s and so on. The others declare the failure at 4.5 s.
		events               string
		first, all, detected float64
	}{
		{[]protocol.Belief{failed, alive, failed}, "", 3, 4.5, 100},
		{[]protocol.Belief{failed, protocol.Suspect, alive, alive, failed}, "", 4.5, 5, 100},
		{[]protocol.Belief{failed, alive}, "", 4.5, study.Never, 50},
		{[]protocol.Belief{failed, alive}, "; 3s crash n0 for 1s", 4.5, 4.5, 100},
		{[]protocol.Belief{failed, protocol.Suspect}, "; 1.1s crash n0 for 0.1s", 1, 4.5, 100},
	} {
		setup, err := Subject.With(study.Protocol{Name: "mine", Start: func(env *protocol.Env) (protocol.Node, error) {
			env.SetTimer(time.Second/2 - env.Now()%(time.Second/2))
			return &scripted{timer: func() {
				env.SetTimer(time.Second / 2)
				if second := int(env.Now() / time.Second); env.Self == "n0" && 1 <= second && second <= len(c.ofN0) {
					env.Believe("n2", c.ofN0[second-1])
				} else if env.Self != "n0" && env.Now() >= 4500*time.Millisecond {
					env.Believe("n2", failed)
				}
			}}, nil
		}}).Setup(study.Words("protocol=mine members=3 warm-up=none duration=9s").
			With(study.Pair{Name: "events", Value: "0s crash n2" + c.events}), nil)
		require.NoError(t, err)
		r := newRun(setup.(*Setup), 1)
		r.warmUp()
		r.measure()
		seconds := r.failures[0].seconds()
		detected, _ := r.failures[0].share()
		assert.Equal(t, []float64{c.first, c.all, c.detected}, []float64{seconds[0], slices.Max(seconds), detected}, c)
	}
}

func TestTheReachOverTime(t *testing.T) {
	t.Parallel()
	r, err := runOwn(withBeats, "fanout=5 duration=10s", "0s delay n7>n0-n1 2s; 1s update n7")
	require.NoError(t, err)
	for point, members := range map[int]float64{5: 0, 10: 0, 11: 3, 30: 3, 31: 5, 100: 5} {
		assert.InDelta(t, 100*members/7, r.Series["reach-over-time"][point].Value, 1e-9, point)
	}
}

func TestEverySettingChangesAnOwnProtocolOrIsRefused(t *testing.T) {
	t.Parallel()
	studytest.EverySetting(t, withBeats, "protocol=mine members=8 duration=5s", "timeout=2s scenario=failure",
		"probe-interval=2s refused", "preset=wan refused", "fanout=2", "detours=50 plane=100ms")
}

func TestTheHelpHasOnlyTheSettingsOfTheProtocol(t *testing.T) {
	t.Parallel()
	for name, has := range map[string]bool{"swim": true, "mine": false} {
		choices, preset, err := withBeats.Affecting(name)
		require.NoError(t, err)
		lists := func(name string) bool {
			return slices.ContainsFunc(choices, func(c study.Choice) bool { return c.Name == name })
		}
		assert.Equal(t, []bool{has, has, has, !has, !has, true, true},
			[]bool{preset, lists("suspicion-mult"), lists("buddy"), lists("transport"), lists("timeout"), lists("fanout"), lists("loss")})
	}
}

func TestTCPKeepsTheOrderUnderLossAndDatagramsDoNot(t *testing.T) {
	t.Parallel()
	for carrier, inOrder := range map[string]bool{"tcp": true, "udp": false} {
		var got []int
		_, err := runScript("latency=1ms-50ms loss=10 transport="+carrier, "0s update n0", func(env *protocol.Env, n *scripted) {
			n.request = func(string) {
				for i := range 100 {
					env.Send("n1", []byte(strconv.Itoa(i)))
				}
			}
			n.message = func(_ protocol.Addr, text string) {
				i, _ := strconv.Atoi(text)
				got = append(got, i)
			}
		})
		require.NoError(t, err)
		assert.Equal(t, []bool{inOrder, inOrder}, []bool{slices.IsSorted(got), len(got) == 100}, carrier)
	}
}

func TestWhatANodeGetsInEachLife(t *testing.T) {
	t.Parallel()
	var log []string
	builds := 0
	_, err := runScript("warm-up-updates=1", "0s update n2; 1s crash n2 for 1s; 3s join n3", func(env *protocol.Env, n *scripted) {
		lives := 0
		require.NoError(t, env.Load(&lives))
		env.Background(func() { env.Save(lives + 1) }, func() {})
		protocol.Common(env, "overlay", func(*prng.Rand) int { builds++; return 0 })
		n.request = func(text string) { log = append(log, fmt.Sprint(env.Now(), " ", env.Self, "/", lives, " ", text)) }
	})
	require.NoError(t, err)
	assert.Equal(t, []string{"4s n2/0 broadcast 1", "8s n2/0 broadcast 2", "10s n2/1 join n0", "11s n3/0 join n0"}, log)
	assert.Equal(t, 1, builds)
}

func TestTheMistakesOfAProtocolAreNamed(t *testing.T) {
	t.Parallel()
	for want, write := range map[string]func(*protocol.Env, *scripted){
		`about "x", which is not in env.Peers`: func(env *protocol.Env, _ *scripted) { env.Believe("x", protocol.Failed) },
		"its belief 7 is not":                  func(env *protocol.Env, _ *scripted) { env.Believe("n1", 7) },
		"n0 has stopped: late": func(env *protocol.Env, n *scripted) {
			n.request = func(string) { env.Stop(errors.New("late")) }
		},
		"too many steps": func(env *protocol.Env, n *scripted) {
			n.message = func(from protocol.Addr, _ string) { env.Send(from, nil) }
			n.request = func(string) { env.Send(env.Self, nil) }
		},
		"refused to broadcast an update: no requests":  func(*protocol.Env, *scripted) {},
		`delivered "broadcast 1", which is not the ID`: func(env *protocol.Env, n *scripted) { n.request = env.Deliver },
	} {
		r, err := runScript("", "0s update n0; 1s cut n1 for 1s", write)
		assert.Contains(t, fmt.Sprint(err, r.Warnings), want)
	}

	starts := 0
	_, err := runOwn(Subject.With(study.Protocol{Name: "mine", Start: func(*protocol.Env) (protocol.Node, error) {
		if starts++; starts > 8 {
			return nil, errors.New("only once")
		}
		return &scripted{}, nil
	}}), "", "0s crash n0-n1 for 1s; 1s update n0")
	assert.EqualError(t, err, "n0 cannot start: only once")

	_, err = runOwn(Subject.With(study.Protocol{Name: "mine", WithTimeouts: func(protocol.Timeouts) protocol.Protocol { return nil }}),
		"", "none")
	assert.ErrorContains(t, err, "mine takes the timeouts of elections")
}
