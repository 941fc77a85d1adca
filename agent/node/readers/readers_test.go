package readers

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
)

func read(agent string, q catalog.Query) *node.ReadTask {
	return &node.ReadTask{For: node.Reader{Agent: agent}, Query: q}
}

// flooded returns a scheduler with one worker in each pool, which has got a read so many times.
func flooded(t *node.ReadTask, times int) *Scheduler {
	s := New(1)
	for range times {
		s.Add(t)
	}
	return s
}

func TestPoolsDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	s, key, list := New(1), &catalog.KVGetQuery{}, &catalog.KVKeysQuery{}
	for _, task := range []*node.ReadTask{{Query: list}, {Query: key}, {Query: list, Internal: 1}, {Query: key, Internal: 1},
		{Query: key, Queue: node.AgentReads}, {Query: key, Internal: 1, Queue: node.OwnReads}} {
		first, _ := s.Add(task)
		second, _ := s.Add(task)
		require.True(t, first && !second, "%+v", task)
	}
}

func TestOthersOvertakeAFlood(t *testing.T) {
	t.Parallel()
	flood := read("a", &catalog.KVListQuery{View: "v"})
	for name, other := range map[string]*node.ReadTask{
		"agent":      read("b", flood.Query),
		"address":    {For: node.Reader{Agent: "a", Address: "192.0.2.1"}, Query: flood.Query},
		"token":      {For: node.Reader{Agent: "a", Token: "t"}, Query: flood.Query},
		"query":      read("a", &catalog.KVKeysQuery{}),
		"later page": read("a", &catalog.KVListQuery{View: "v", From: "k"}),
	} {
		s := flooded(flood, 100)
		s.Add(other)
		next := []*node.ReadTask{s.Done(flood, time.Second), s.Done(flood, time.Second)}
		require.True(t, next[0] == other || next[1] == other, name)
		served := 2 // the first of the flood, and one of those two
		for task := s.Done(next[1], time.Second); task != nil; task = s.Done(task, time.Second) {
			served++
		}
		require.Equal(t, 100, served, name)
	}
}

// One agent has more readers, each with its own token, and its reads take a hundred times as long.
func TestAgentsGetEqualTime(t *testing.T) {
	t.Parallel()
	took := map[string]time.Duration{"slow": 100 * time.Millisecond, "fast": time.Millisecond}
	running := read("fast", &catalog.KVKeysQuery{})
	s := flooded(running, 5)
	for i := range 20 {
		s.Add(&node.ReadTask{For: node.Reader{Agent: "slow", Token: strconv.Itoa(i)}, Query: running.Query})
	}
	used := map[string]time.Duration{}
	for range 50000 {
		done, agent := running, running.For.Agent
		used[agent] += took[agent]
		running = s.Done(done, took[agent])
		s.Add(done)
	}
	require.InEpsilon(t, used["fast"], used["slow"], 0.1)
}

func TestAFullQueueRefusesTheFlooder(t *testing.T) {
	t.Parallel()
	flood := read("a", &catalog.KVGetQuery{})
	s := flooded(flood, 1+MaxQueued)
	require.Nil(t, flood.Response)
	_, refused := s.Add(read("b", flood.Query))
	require.Same(t, flood, refused)
	require.Equal(t, wire.Busy, refused.Response.Code)
	served := 0
	for task := s.Done(flood, time.Second); task != nil; task = s.Done(task, time.Second) {
		served++
	}
	require.Equal(t, MaxQueued, served, "only one was refused")
}

func TestEstimatesAreBounded(t *testing.T) {
	t.Parallel()
	p := &New(1).pools[lookups]
	for i := range 2 * maxCosts {
		p.learn(costKey{agent: strconv.Itoa(i)}, time.Second)
	}
	require.LessOrEqual(t, len(p.costs), maxCosts)
}
