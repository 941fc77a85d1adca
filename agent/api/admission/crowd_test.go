package admission

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"math/bits"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"concord/agent/budget"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// link carries one packet at a time, in the order of their arrival.
type link struct {
	rate int // bytes a second
	busy chan struct{}
}

func newLink(mbits int) *link { return &link{mbits * 1e6 / 8, make(chan struct{}, 1)} }

const packet = 16 << 10

// linked is a client behind a link.
type linked struct {
	*fakeClient
	link      *link
	throttles bool // the link is its own
	pace      atomic.Pointer[Pace]
}

func (l *link) client() *linked {
	c := &linked{fakeClient: newClient(0), link: l}
	c.pace.Store(&Pace{})
	return c
}

// readerAt reads a number of bytes a second, although more could reach it.
func readerAt(rate int) *linked {
	c := (&link{rate, make(chan struct{}, 1)}).client()
	c.throttles = true
	return c
}

func (c *linked) Throttles() bool { return c.throttles }

func (c *linked) Pace() Pace { return *c.pace.Load() }

func (c *linked) Read(p []byte) (int, error) {
	n := min(len(p), packet)
	c.link.busy <- struct{}{}
	sleep.For(c.open, time.Duration(n)*time.Second/time.Duration(c.link.rate))
	<-c.link.busy
	return n, c.open.Err()
}

// store uploads a body of known length, and tells whether all came.
func (a *agent) store(from Caller, source io.Reader, size int) bool {
	var r Request
	defer r.Release()
	var err error
	return a.ReadBody(context.Background(), &r, from, ToAgent, size, source, func(body io.Reader) int {
		_, err = io.ReadFull(body, make([]byte, size-LargeBody))
		return size
	}) == nil && err == nil
}

// storeChunks doubles its buffer whenever that is full.
func (a *agent) storeChunks(from Caller, source io.Reader, size int) bool {
	var r Request
	defer r.Release()
	var err error
	return a.ReadBody(context.Background(), &r, from, ToAgent, value, source, func(body io.Reader) int {
		for have := LargeBody; have < size && err == nil; have *= 2 {
			_, err = io.ReadFull(body, make([]byte, have))
		}
		return size
	}) == nil && err == nil
}

// job has workers that repeat their work for a time, after a second if it has failed.
func (a *agent) job(workers int, d time.Duration, work func(worker int) bool) (done, failed *atomic.Int64) {
	done, failed = new(atomic.Int64), new(atomic.Int64)
	end := time.Now().Add(d)
	for i := range workers {
		a.Go(func() {
			for time.Now().Before(end) {
				if !work(i) {
					failed.Add(1)
					time.Sleep(time.Second)
				} else if time.Now().Before(end) {
					done.Add(1)
				}
			}
		})
	}
	return done, failed
}

func TestUploadsThatShareALinkQueueBehindEachOther(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ mbits, hosts, tokens, sizes int }{
		"one caller":         {40, 1, 1, 1},
		"a slower link":      {12, 1, 1, 1},
		"two hosts":          {40, 2, 1, 1},
		"a token for each":   {40, 1, 190, 1},
		"some smaller sizes": {40, 1, 1, 10},
	} {
		withAgent(t, func(t *testing.T, a *agent) {
			l := newLink(c.mbits)
			done, failed := a.job(190, time.Minute, func(i int) bool {
				client, size := l.client(), value-1
				if i%c.sizes == 9 {
					size = 40_000
				}
				return a.store(Caller{Address: strconv.Itoa(i % c.hosts), Token: strconv.Itoa(i % c.tokens), Client: client}, client, size)
			})
			a.Wait()
			assert.Zero(t, failed.Load(), name)
			assert.GreaterOrEqual(t, int(done.Load()), (60*l.rate-bodyMemory)/value, name)
		})
	}
}

// Bodies of unknown length can fill the memory halfway, and then some have to make way.
func TestChunkedUploadsThatShareALinkUseMostOfIt(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		l := newLink(40)
		done, _ := a.job(190, 2*time.Minute, func(int) bool {
			client := l.client()
			return a.storeChunks(Caller{Client: client}, client, value)
		})
		a.Wait()
		assert.Greater(t, int(done.Load()), 120*l.rate/value*2/3)
	})
}

func TestACrowdThatMovesHoldsUpNoOtherCallerOrSize(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		from Caller
		size int
		cut  int64
	}{
		"another address": {Caller{Address: "other"}, value - 1, 1},
		"another token":   {Caller{Token: "other"}, value - 1, 1},
		"another size":    {Caller{}, 100_000, 0},
	} {
		withAgent(t, func(t *testing.T, a *agent) {
			l := newLink(12)
			_, failed := a.job(190, time.Second, func(int) bool {
				client := l.client()
				return a.store(Caller{Client: client}, client, value-1)
			})
			time.Sleep(5 * time.Second)
			for range 3 {
				assert.Less(t, timed(func() { assert.True(t, a.store(c.from, newClient(0), c.size)) }), 2*time.Second, name)
			}
			a.Wait()
			assert.LessOrEqual(t, failed.Load(), 3*c.cut, name)
		})
	}
}

// trickle sends a number of bytes each second, after a burst.
type trickle struct {
	*fakeClient
	burst, rate int
}

func (c *trickle) Read(p []byte) (int, error) {
	n := min(len(p), c.burst)
	if c.burst -= n; n == 0 {
		sleep.For(c.open, time.Second)
		n = min(len(p), c.rate)
	}
	return n, c.open.Err()
}

func TestStalledUploadsMakeWayForTheirOwnCaller(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		burst, movers, rate int
		within              time.Duration
	}{
		"alone":                 {0, 0, 0, 2 * time.Second},
		"after a burst":         {450_000, 0, 0, 2 * time.Second},
		"behind a fast one":     {0, 1, 2 * minRate, 2 * time.Second},
		"behind some slow ones": {0, 4, minRate / 2, maxStandstill + 2*time.Second},
	} {
		withAgent(t, func(t *testing.T, a *agent) {
			a.Bodies.SetLimit(20 * (value - 1))
			upload := func(burst, rate int) (*trickle, func() bool) {
				client := &trickle{newClient(0), burst, rate}
				return client, func() bool { return a.store(Caller{Client: client}, client, value-1) }
			}
			_, failed := a.job(c.movers, time.Minute, func(int) bool {
				_, run := upload(0, c.rate)
				return run()
			})
			time.Sleep(time.Millisecond)
			for range 20 {
				client, run := upload(c.burst, 10)
				defer client.hangUp()
				a.crowd(1, func() { run() })
			}
			assert.Less(t, timed(func() { assert.True(t, a.store(Caller{}, newClient(0), value-1), name) }), c.within, name)
			time.Sleep(time.Minute)
			assert.Zero(t, failed.Load(), name)
		})
	}
}

// Their connections end before their bodies do, so their memory is of no use to them.
func TestUploadsThatAreTooSlowToFinishMakeWayForTheirOwnCaller(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		for range bodyMemory/value + 1 {
			client := &trickle{newClient(0), 0, 3 << 10}
			defer client.hangUp()
			a.crowd(1, func() { a.store(Caller{Client: client}, client, value-1) })
		}
		time.Sleep(5 * time.Second) // they have shown their speed
		assert.Less(t, timed(func() { assert.True(t, a.store(Caller{}, newClient(0), value-1)) }), 5*maxStandstill)
	})
}

// download fetches a list of its own, and reads it through the client's link.
func (a *agent) download(ctx context.Context, c *linked) bool { return a.downloadAt(ctx, "", c) }

func (a *agent) downloadAt(ctx context.Context, address string, c *linked) bool {
	var r Request
	defer r.Release()
	req := &wire.Request{Read: &wire.Read{Query: &catalog.KVListQuery{}}}
	resp := a.Fetch(ctx, &r, Caller{Address: address, Client: c}, "", req, func(*wire.Request) *wire.Response {
		return &wire.Response{Answer: &catalog.Answer{Next: "b"}}
	})
	for left := sizeOfPages; resp.Code == wire.OK && left > 0; left -= packet {
		var err error
		pace := c.Pace().Add(timed(func() { _, err = c.Read(zeros) }), packet)
		if c.pace.Store(&pace); err != nil {
			return false
		}
	}
	return resp.Code == wire.OK
}

func TestReadersThatShareALinkQueueBehindEachOther(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		const fit = 16
		a.Responses.SetLimit(fit * sizeOfPages)
		l := newLink(5)
		done, _ := a.job(25, 2*time.Minute, func(int) bool {
			c := l.client()
			defer func() { assert.NoError(t, c.open.Err()) }()
			return a.download(t.Context(), c)
		})
		a.Wait()
		assert.GreaterOrEqual(t, int(done.Load()), 120*l.rate/sizeOfPages-fit)
	})
}

const fastReader = 100 << 20

func TestAFastReaderPassesSlowOnesOfItsOwnCaller(t *testing.T) {
	t.Parallel()
	const fit = ResponseMemory / sizeOfPages
	for _, readers := range []int{fit, fit + 20, 140} {
		for _, rate := range []int{6000, 20_000, 50_000} {
			withAgent(t, func(t *testing.T, a *agent) {
				for range readers {
					c := readerAt(rate)
					defer c.hangUp()
					a.crowd(1, func() { a.download(t.Context(), c) })
				}
				time.Sleep(20 * time.Second) // those that queued have had their turns
				for range 5 {
					took := timed(func() { assert.True(t, a.download(t.Context(), readerAt(fastReader))) })
					assert.Less(t, took, time.Second, "%d readers at %d", readers, rate)
					assert.LessOrEqual(t, a.Responses.Used(), ResponseMemory)
				}
			})
		}
	}
}

func TestSlowReadersThatRetryGetWorkDoneAndLetAFastOnePass(t *testing.T) {
	t.Parallel()
	const fit, rounds = ResponseMemory / sizeOfPages, 2
	for _, rate := range []int{50_000, 80_000} {
		withAgent(t, func(t *testing.T, a *agent) {
			each := sizeOfPages * time.Second / time.Duration(rate)
			done, _ := a.job(100, rounds*each+each/2, func(int) bool { return a.download(t.Context(), readerAt(rate)) })
			for range 3 {
				time.Sleep(10 * time.Second)
				took := timed(func() { assert.True(t, a.download(t.Context(), readerAt(fastReader)), rate) })
				assert.Less(t, took, 2*ResponseTimeout, rate)
			}
			a.Wait()
			assert.GreaterOrEqual(t, int(done.Load()), rounds*fit*2/5, rate)
		})
	}
}

// None of the hosts reaches minRate, and only some of the readers are slow by their own doing.
func TestSlowReadersOfManyHostsGetWorkDoneAndLetAFastOnePass(t *testing.T) {
	t.Parallel()
	const fit, rounds, rate = ResponseMemory / sizeOfPages, 2, 30_000
	for _, throttles := range []bool{false, true} {
		withAgent(t, func(t *testing.T, a *agent) {
			each := sizeOfPages * time.Second / rate
			done, _ := a.job(190, rounds*each+each/2, func(host int) bool {
				c := readerAt(rate)
				c.throttles = throttles
				return a.downloadAt(t.Context(), strconv.Itoa(host), c)
			})
			for range 3 {
				time.Sleep(10 * time.Second)
				assert.True(t, a.downloadAt(t.Context(), "other", readerAt(fastReader)), throttles)
			}
			a.Wait()
			assert.GreaterOrEqual(t, int(done.Load()), rounds*fit*2/5, throttles)
		})
	}
}

func TestReadersThatKeepUpDoNotShieldThoseThatThrottle(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		a.Responses.SetLimit(16 * sizeOfPages)
		for i := range 16 {
			c := readerAt(50_000)
			if i < 12 {
				c = readerAt(minRate + 1)
			}
			defer c.hangUp()
			a.crowd(1, func() { a.download(t.Context(), c) })
		}
		time.Sleep(8 * time.Second)
		assert.Less(t, timed(func() { assert.True(t, a.download(t.Context(), readerAt(fastReader))) }), time.Second)
	})
}

// One address may hide several hosts, of which only some are behind the slow link.
func TestAReaderBesideAFullLinkIsNotRefused(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		const fit = ResponseMemory / sizeOfPages
		l := newLink(10)
		_, failed := a.job(fit, time.Second, func(int) bool { return a.download(t.Context(), l.client()) })
		time.Sleep(5 * time.Second)
		assert.True(t, a.download(t.Context(), readerAt(fastReader)))
		a.Wait()
		assert.EqualValues(t, 1, failed.Load())
	})
}

func TestASlowUploadBehindSlowerOnesIsNotRefused(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		upload := func(rate int) bool {
			client := &trickle{newClient(0), 0, rate}
			return a.store(Caller{Client: client}, client, value-1)
		}
		const fit, more = bodyMemory/value + 1, 5
		_, failed := a.job(fit+more, time.Second, func(int) bool { return upload(6000) })
		time.Sleep(5 * time.Second)
		assert.True(t, upload(50_000))
		a.Wait()
		assert.LessOrEqual(t, int(failed.Load()), more+1)
	})
}

func TestQueriesWhoseWaitsEndTogetherDoNotWaitAgain(t *testing.T) {
	t.Parallel()
	const wait, sending = 5 * time.Minute, time.Second
	withAgent(t, func(t *testing.T, a *agent) {
		a.Responses.SetLimit(4 * sizeOfPages)
		begun := time.Now()
		a.crowd(20, func() {
			var r Request
			defer r.Release()
			req := &wire.Request{Read: &wire.Read{Query: &catalog.KVListQuery{}, MinIndex: 7, Wait: wait}}
			resp := a.Fetch(t.Context(), &r, Caller{}, "", req, func(req *wire.Request) *wire.Response {
				if req.Read.MinIndex > 0 {
					assert.Zero(t, a.Responses.Used())
					time.Sleep(req.Read.Wait)
				}
				return &wire.Response{Answer: &catalog.Answer{Next: "b"}}
			})
			assert.Equal(t, wire.OK, resp.Code)
			time.Sleep(sending)
		})
		a.Wait()
		assert.LessOrEqual(t, time.Since(begun), wait+5*sending)
	})
}

func TestAFastUploadPassesASlowCrowdOfItsOwnCallerAndSize(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ uploads, rate int }{{140, 3000}, {140, 6000}, {190, 6000}, {190, 15_000}, {190, 37_000}} {
		withAgent(t, func(t *testing.T, a *agent) {
			for range c.uploads {
				client := &trickle{newClient(0), 4000, c.rate}
				defer client.hangUp()
				a.crowd(1, func() { a.store(Caller{Client: client}, client, value-1) })
			}
			time.Sleep(5 * time.Second)
			for range 50 {
				assert.Less(t, timed(func() { assert.True(t, a.store(Caller{}, newClient(0), 300_000), c) }), time.Second, c)
			}
		})
	}
}

func TestFastUploadsThatStayTakeOnlyTheSpareMemory(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var taken atomic.Int64
		a.crowd(400, func() {
			var r Request
			defer r.Release()
			source := readerFunc(func(p []byte) (int, error) {
				taken.Add(int64(len(p)))
				return len(p), nil
			})
			a.ReadBody(ctx, &r, Caller{}, ToAgent, value, source, func(body io.Reader) int {
				_, _ = io.ReadFull(body, make([]byte, value-LargeBody))
				return value
			})
			r.slot.release() // so that only memory holds up the others
			r.slot = nil
			<-ctx.Done()
		})
		time.Sleep(5 * time.Second)
		assert.Greater(t, int(taken.Load()), bodyMemory)
		assert.LessOrEqual(t, int(taken.Load()), bodyMemory*3/2)
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestABodyThatWasReadAheadKeepsItsBytesAndItsEnd(t *testing.T) {
	t.Parallel()
	sent := bytes.Repeat([]byte("0123456789"), 20_000)
	for _, pause := range []time.Duration{0, time.Second} {
		for _, end := range []error{io.EOF, io.ErrUnexpectedEOF} {
			withAgent(t, func(t *testing.T, a *agent) {
				var full budget.Claim
				a.Bodies.Resize(&full, bodyMemory)
				full.Class = strconv.Itoa(bits.Len(value))
				a.Go(func() { time.Sleep(5 * time.Second); a.Bodies.Release(&full) })
				rest, last := bytes.NewReader(sent), end
				source := readerFunc(func(p []byte) (n int, err error) {
					if time.Sleep(pause); rest.Len() > 0 {
						return rest.Read(p[:min(len(p), 7000)])
					}
					err, last = last, io.EOF // net/http reports a cut only once
					return 0, err
				})
				var r Request
				defer r.Release()
				assert.Nil(t, a.ReadBody(t.Context(), &r, Caller{}, ToAgent, value, source, func(body io.Reader) int {
					var got bytes.Buffer
					_, err := got.ReadFrom(body)
					assert.Equal(t, end, cmp.Or(err, io.EOF))
					assert.True(t, bytes.Equal(sent, got.Bytes()))
					return got.Len()
				}))
			})
		}
	}
}
