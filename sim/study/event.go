package study

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"concord/internal/setting"
)

// Verb is what an event does.
type Verb string

// The verbs. docs/studies.md explains them.
const (
	Crash   Verb = "crash"
	Kill    Verb = "kill"
	Restart Verb = "restart"
	Cut     Verb = "cut"
	Delay   Verb = "delay"
	Loss    Verb = "loss"
	Disk    Verb = "disk"
	Join    Verb = "join"
	Update  Verb = "update"
)

// grammar says what may follow a verb.
type grammar struct {
	links, value, ends bool
	example            string
}

var verbs = map[Verb]grammar{
	Crash:   {ends: true, example: "1s crash n0 for 2s"},
	Kill:    {ends: true, example: "1s kill n0 for 2s"},
	Restart: {example: "1s crash n0; 3s restart n0"},
	Cut:     {links: true, ends: true, example: "0s cut n0/n1-n2 for 1s every 3s"},
	Delay:   {links: true, value: true, ends: true, example: "1s delay n0/all 50ms for 2s"},
	Loss:    {links: true, value: true, ends: true, example: "1s loss n0>all 80 for 2s"},
	Disk:    {value: true, ends: true, example: "1s disk n0 100ms for 2s"},
	Join:    {example: "1s join n5"},
	Update:  {example: "1s update n0"},
}

// IsCondition tells whether the verb changes the network or a disk, which only "for" can end.
func (v Verb) IsCondition() bool { return verbs[v].links || v == Disk }

// Event is something that happens to a cluster: TIME VERB WHO [VALUE] [for D] [every D].
type Event struct {
	// At counts from time zero. For and Every are 0 for an event that does not end, or does not repeat.
	At, For, Every time.Duration
	Verb           Verb
	// To is the other end of the links of a cut, a delay or a loss. If it is empty, that is all hosts.
	Who, To Group
	OneWay  bool
	// Time is the value of a delay or a disk, and Loss that of a loss.
	Time Span
	Loss Percent
}

// Events is the setting "events". It is nil unless it is given, and empty for "none".
type Events []Event

const eventsName = "events"

var eventText = regexp.MustCompile(`[^,;\s][^,;\n]*`)

// ParseEvents reads events between commas, semicolons or line breaks.
func ParseEvents(text string) (Events, error) {
	all := Events{}
	if strings.TrimSpace(text) == "none" {
		return all, nil
	}
	items := eventText.FindAllString(text, -1)
	for i, item := range items {
		var e Event
		if err := e.parse(item); err != nil {
			return nil, eventError(i, len(items), strings.TrimSpace(item), e.Verb, err)
		}
		all = append(all, e)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("events is empty: write none, or an event such as '%s'", verbs[Crash].example)
	}
	return all, nil
}

func eventError(place, among int, text string, v Verb, err error) error {
	if _, known := verbs[v]; !known {
		v = Crash
	}
	which := "event"
	if among > 1 {
		which = fmt.Sprintf("event %d of %d,", place+1, among)
	}
	return fmt.Errorf("%s %.80q: %w (an example: '%s')", which, text, err, verbs[v].example)
}

var spacedSign = regexp.MustCompile(`\s*([/>+])\s*`)

func (e *Event) parse(text string) (err error) {
	words := strings.Fields(spacedSign.ReplaceAllString(text, "$1"))
	if len(words) > 1 {
		e.Verb = Verb(words[1])
	}
	if len(words) < 3 {
		return errors.New("write TIME VERB WHO [VALUE] [for TIME] [every TIME], and join several hosts with +")
	}
	if e.At, err = setting.ParseDuration(words[0]); err != nil {
		return errors.New("begin with a time from 0s on, with its unit")
	}
	if err := setting.OneOf("verb", words[1], verbNames(slices.Sorted(maps.Keys(verbs)))); err != nil {
		return err
	}
	if err := e.parseHosts(words[2]); err != nil {
		return err
	}
	if words = words[3:]; verbs[e.Verb].value {
		value := strings.Join(words[:min(1, len(words))], "")
		if e.Verb == Loss {
			err = e.Loss.UnmarshalText([]byte(value))
		} else {
			err = e.Time.UnmarshalText([]byte(value))
		}
		if err != nil {
			return fmt.Errorf("%s needs a value after its hosts: %w", e.Verb, err)
		}
		words = words[1:]
	}
	return e.parseTimes(words)
}

func verbNames(all []Verb) (names []string) {
	for _, v := range all {
		names = append(names, string(v))
	}
	return names
}

func (e *Event) parseHosts(word string) error {
	i := strings.IndexAny(word, "/>")
	if e.Who = Group(word); i < 0 {
		return e.Who.checkNames()
	}
	if !verbs[e.Verb].links {
		return fmt.Errorf("%s is for hosts, not for links: join several hosts with +", e.Verb)
	}
	e.Who, e.To, e.OneWay = Group(word[:i]), Group(word[i+1:]), word[i] == '>'
	return cmp.Or(e.Who.checkNames(), e.To.checkNames())
}

func (e *Event) parseTimes(words []string) error {
	for clause := range slices.Chunk(words, 2) {
		d := map[string]*time.Duration{"for": &e.For, "every": &e.Every}[clause[0]]
		if d == nil || *d != 0 {
			return fmt.Errorf("%.20q is unexpected: only for and every may follow, once each, or ; and the next event", clause[0])
		}
		if *d, _ = setting.ParseDuration(clause[len(clause)-1]); *d == 0 {
			return fmt.Errorf("%s needs a positive time with its unit", clause[0])
		}
	}
	switch {
	case e.For > 0 && !verbs[e.Verb].ends:
		return fmt.Errorf("%s does not last: leave out for", e.Verb)
	case e.Every > 0 && e.Verb == Join:
		return errors.New("a host joins once: leave out every")
	case e.Every > 0 && (e.For >= e.Every || e.For == 0 && e.Verb.IsCondition()):
		return errors.New("it must end before it repeats: give for a shorter time than every")
	}
	return nil
}

// String returns what ParseEvents reads.
func (e Event) String() string {
	text := fmt.Sprintf("%s %s %s", inSeconds(e.At), e.Verb, e.Who)
	if e.OneWay {
		text += ">" + string(e.peers())
	} else if e.To != "" {
		text += "/" + string(e.To)
	}
	if e.Verb == Loss {
		text += fmt.Sprintf(" %v%%", e.Loss)
	} else if verbs[e.Verb].value {
		text += " " + e.Time.String()
	}
	if e.For > 0 {
		text += " for " + inSeconds(e.For)
	}
	if e.Every > 0 {
		text += " every " + inSeconds(e.Every)
	}
	return text
}

// inSeconds writes 90s instead of 1m30s, as the axis of a plot does.
func inSeconds(d time.Duration) string {
	if d%time.Second != 0 {
		return d.String()
	}
	return fmt.Sprintf("%ds", d/time.Second)
}

func (e Event) peers() Group { return cmp.Or(e.To, "all") }

// UnmarshalText is ParseEvents.
func (all *Events) UnmarshalText(text []byte) (err error) {
	*all, err = ParseEvents(string(text))
	return err
}

func (all Events) String() string {
	var texts []string
	for _, e := range all {
		texts = append(texts, e.String())
	}
	return cmp.Or(strings.Join(texts, "; "), "none")
}

// Has tells whether an event has one of the verbs.
func (all Events) Has(verbs ...Verb) bool {
	return slices.ContainsFunc(all, func(e Event) bool { return slices.Contains(verbs, e.Verb) })
}

// Joining returns the hosts that a join names, in ascending order. They are no part of the cluster until then.
func (all Events) Joining(hosts int) (joining []int) {
	for _, e := range all {
		if e.Verb == Join {
			joining = append(joining, e.Who.Hosts(hosts, Roles{})...)
		}
	}
	slices.Sort(joining)
	return slices.Compact(joining)
}
