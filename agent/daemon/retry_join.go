package daemon

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node"
	"concord/swim"
)

// memberSearch finds members by the lines of retry_join. Each line is looked up on its own: the API of a cloud may take
// minutes, and a name server may not answer at all.
type memberSearch struct {
	agent   *Agent
	log     hclog.Logger
	lines   []string
	wan     bool
	asking  map[int]bool // lines without an answer yet, which may be those of an earlier try
	answers chan answer
}

// answer is what one line stands for.
type answer struct {
	line  int
	addrs []string
	seeds []netip.AddrPort
	err   error
}

const (
	// lookupTime is how long a try waits for answers.
	lookupTime = 30 * time.Second
	// companyTime is how long the first address waits for others, since most answers come together.
	companyTime = time.Second
)

var (
	errNobody = errors.New("No servers to join")
	errSlow   = errors.New("some addresses in retry_join are still being resolved")
)

// join looks up all lines, and joins the members as they are found. It returns how many it reached, which may be this
// agent itself.
func (s *memberSearch) join(ctx context.Context) (int, error) {
	for i := range s.lines {
		if !s.asking[i] {
			s.asking[i] = true
			go s.ask(ctx, i)
		}
	}
	joined, errs, named := 0, []error{}, []netip.AddrPort{}
	for end := time.After(lookupTime); len(s.asking) > 0; {
		addrs, seeds, err := s.next(ctx, end)
		if err != nil {
			errs = append(errs, err)
		}
		if len(seeds) == 0 {
			break
		}
		s.agent.tellJoining(addrs, s.wan)
		named = append(named, seeds...)
		n, others, err := s.agent.join(ctx, seeds, s.wan,
			func(n *node.Node, seeds []netip.AddrPort, done func(swim.JoinResult)) error {
				n.SetRetryJoin(named)
				return ownCluster(n, seeds, done)
			})
		if joined += n; others > 0 {
			return joined, nil
		}
		errs = append(errs, err)
	}
	switch {
	case len(s.asking) > 0:
		return 0, errors.Join(append(errs, errSlow)...)
	case joined > 0:
		return joined, nil
	}
	return 0, errors.Join(errs...)
}

// ask looks up one line.
func (s *memberSearch) ask(ctx context.Context, line int) {
	a := s.agent.lookUp(ctx, s.log, s.lines[line], s.wan)
	a.line = line
	s.answers <- a
}

// lookUp returns the addresses that a line of retry_join stands for.
func (a *Agent) lookUp(ctx context.Context, log hclog.Logger, line string, wan bool) answer {
	got := answer{addrs: a.discover(ctx, log, []string{line}), err: errNobody}
	if len(got.addrs) > 0 {
		got.seeds, got.err = a.resolve(ctx, got.addrs, a.poolPort(wan))
	}
	return got
}

// next waits for an address, and a moment longer for further ones. There is none if all lines have an answer, or at the
// end of the try.
func (s *memberSearch) next(ctx context.Context, end <-chan time.Time) (addrs []string, seeds []netip.AddrPort,
	err error) {
	var errs []error
	for len(s.asking) > 0 {
		select {
		case a := <-s.answers:
			delete(s.asking, a.line)
			if len(seeds) == 0 && len(a.seeds) > 0 {
				end = time.After(companyTime)
			}
			addrs, seeds = append(addrs, a.addrs...), append(seeds, a.seeds...)
			if a.err != nil {
				errs = append(errs, a.err)
			}
			continue
		case <-end:
		case <-ctx.Done():
		}
		break
	}
	return addrs, seeds, errors.Join(errs...)
}
