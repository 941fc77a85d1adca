// Package userevent has the user events of a datacenter as Consul's users know them. Any agent fires them, and gossip
// carries them to all. Each agent whose node and services match the filters keeps them for a while.
package userevent

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"concord/catalog"
	"concord/internal/field"
	"concord/internal/text/pattern"
)

// MaxVersion is the highest Event.Version that this release understands.
const MaxVersion = 1

// RemoteExec is the name of the event that makes agents run a command.
const RemoteExec = "_rexec"

// Event is a user event. The filters are regular expressions; an empty one matches every agent.
type Event struct {
	ID            string // UUID
	Name          string
	Payload       []byte
	NodeFilter    string
	ServiceFilter string
	TagFilter     string
	Version       int
	LTime         uint64 // Lamport time, 0 at the agent that fires it
}

// Fields describes an Event as it is fired. Its Lamport time is gossip's.
func (e *Event) Fields(c *field.Coder) {
	c.String(&e.ID)
	c.String(&e.Name)
	c.Bytes(&e.Payload)
	c.String(&e.NodeFilter)
	c.String(&e.ServiceFilter)
	c.String(&e.TagFilter)
	c.Int(&e.Version)
}

// ErrInvalid is wrapped by the errors of Validate.
var ErrInvalid = errors.New("userevent: not valid")

type invalid string

func (e invalid) Error() string        { return string(e) }
func (e invalid) Is(target error) bool { return target == ErrInvalid }

// Validate tells, in Consul's words, what is wrong with an event. It may be about to be fired, or come from a member
// that does not check.
func (e *Event) Validate() error {
	if e.Name == "" {
		return invalid("User event missing name")
	}
	if e.TagFilter != "" && e.ServiceFilter == "" {
		return invalid("Cannot provide tag filter without service filter")
	}
	for _, f := range []struct{ what, expr string }{{"node", e.NodeFilter}, {"service", e.ServiceFilter}, {"tag", e.TagFilter}} {
		if _, err := pattern.Compile(f.expr); err != nil {
			return invalid(fmt.Sprintf("Invalid %s filter: %v", f.what, err))
		}
	}
	if _, ok := e.halves(); !ok {
		return invalid("User event without a UUID")
	}
	return nil
}

// Concerns tells whether the filters match a node with these services. An event of a later version matches no node, and
// neither does one with a filter that cannot be read.
func (e *Event) Concerns(node string, services []catalog.NodeService) bool {
	nodes, err1 := pattern.Compile(e.NodeFilter)
	names, err2 := pattern.Compile(e.ServiceFilter)
	tags, err3 := pattern.Compile(e.TagFilter)
	if e.Version > MaxVersion || errors.Join(err1, err2, err3) != nil || !nodes.MatchString(node) {
		return false
	}
	return e.ServiceFilter == "" || slices.ContainsFunc(services, func(s catalog.NodeService) bool {
		return (names.MatchString(s.Service) || names.MatchString(s.ID)) && (e.TagFilter == "" || slices.ContainsFunc(s.Tags, tags.MatchString))
	})
}

// Index is the index of an event in the blocking list of events: both halves of its UUID in one number. It is never 0,
// because with 0 a client does not wait.
func (e *Event) Index() uint64 {
	index, _ := e.halves()
	return max(1, index)
}

// halves puts the two halves of the ID into one number; ok tells whether it is a UUID.
func (e *Event) halves() (index uint64, ok bool) {
	id, err := uuid.Parse(e.ID)
	if err != nil || len(e.ID) != 36 {
		return 0, false
	}
	return binary.BigEndian.Uint64(id[:8]) ^ binary.BigEndian.Uint64(id[8:]), true
}
