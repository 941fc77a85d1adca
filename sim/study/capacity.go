package study

import "time"

// The measures from which a report derives the peak of a curve, and the plot of latency against throughput.
const (
	Requests           = "requests"
	RequestLatency     = "request-latency"
	MessagesPerRequest = "messages-per-request"
	BytesPerRequest    = "bytes-per-request"
)

// Costs has the settings of a host's processor.
type Costs struct {
	SendCost    time.Duration `about:"time of a host's processor for each message that it sends to another host"`
	ReceiveCost time.Duration `about:"time of a host's processor for each message that it receives from another host"`
	RequestCost time.Duration `about:"time of a host's processor for a client's request, with its response"`
	KibCost     time.Duration `about:"further time for each KiB of a message, a request or a response"`
	Batches     bool          `about:"a busy host takes all waiting inputs before it flushes; off: it flushes after each"`
}

// Any tells whether a cost is set. Without any, a protocol may still charge work of its own.
func (c Costs) Any() bool { return c.SendCost+c.ReceiveCost+c.RequestCost+c.KibCost > 0 }

// OfBytes returns the part of a cost that depends on the size.
func (c Costs) OfBytes(size int) time.Duration { return c.KibCost * time.Duration(size) / 1024 }

// Resource is a part of a host that can limit the throughput.
type Resource string

// The resources of a host.
const (
	Processor    Resource = "processor"
	OutgoingLink Resource = "outgoing link"
	IncomingLink Resource = "incoming link"
	Storage      Resource = "disk"
)

// Saturated is the utilization, in percent, from which a resource counts as a limit.
const Saturated = 90

// Utilization is the share of a run's duration in which a resource was busy.
type Utilization struct {
	// Role is the host's role when the run ended, such as leader or tail. It is empty if the protocol names none.
	Host, Role string
	Resource   Resource
	Percent    float64
}

// Trouble is a reason why a run does not show a protocol's steady state.
type Trouble string

// The troubles of a run. Only an open loop can be Overloaded.
const (
	Overloaded Trouble = "overloaded"
	Timeouts   Trouble = "timeouts"
	Refusals   Trouble = "refusals"
	Elections  Trouble = "elections"
)

// Serving is a Setup whose hosts serve requests.
type Serving interface {
	// HowItReads returns a sentence such as "raft reads at the leader, under a lease".
	HowItReads() string
}

// Loads returns the dimension along which the load grows. It has no values if no such setting is varied.
func (p *Plan) Loads() Dimension {
	for _, name := range p.Of.Loads {
		if numbers, _ := p.Dimension(name).Numbers(); numbers != nil {
			return p.Dimension(name)
		}
	}
	return Dimension{}
}
