package explore

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"concord/internal/invariant"
)

// Stage plays scripts on live machines.
type Stage struct {
	Machines []Machine
	// Network has the messages on the way, oldest first.
	Network []Message
	// Delivering, if set, is called before a message arrives.
	Delivering func(Message)

	world  World
	names  []string
	inputs [][]input // all that each machine got

	recording *recording
}

// input is a command, or else a message.
type input struct {
	command string
	message Message
}

func (in *input) give(m Machine) (sent []Message) {
	if in.command == "" {
		return m.Receive(in.message)
	}
	for line := range strings.SplitSeq(in.command, "; ") {
		sent = append(sent, m.Command(line)...)
	}
	return sent
}

// NewStage starts the machines of a world.
func NewStage(w World) *Stage {
	s := &Stage{world: w, names: w.Names(), inputs: make([][]input, len(w.Names()))}
	for _, name := range s.names {
		s.Machines = append(s.Machines, w.Start(name))
	}
	return s
}

// Close ends the use of the machines.
func (s *Stage) Close() {
	for _, m := range s.Machines {
		release(m)
	}
}

func release(m Machine) {
	if c, ok := m.(io.Closer); ok {
		_ = c.Close() // nothing depends on it any more
	}
}

// Views returns the view of each machine.
func (s *Stage) Views() (views []any) {
	for _, m := range s.Machines {
		views = append(views, m.View())
	}
	return views
}

// Check returns the Violation of the present state. If the world is a Healer, the machines are used up.
func (s *Stage) Check() error {
	err := check(s.world, s.Views(), func(i int) Machine { return s.recording.watch(s.names[i], s.Machines[i]) })
	s.recording.outcome(err)
	return err
}

func check(w World, views []any, machine func(int) Machine) (err error) {
	defer catch(&err)
	err = w.Check(views)
	if h, heals := w.(Healer); heals && err == nil {
		machines := make([]Machine, len(views))
		for i := range machines {
			machines[i] = machine(i)
		}
		err = h.Heal(machines)
	}
	if err != nil {
		return Violation(err.Error())
	}
	return nil
}

// Play plays a script. It fails if a machine panics, or if a message to deliver is not there.
func (s *Stage) Play(script string) (err error) {
	defer func() { s.recording.outcome(err) }()
	defer catch(&err)
	for _, line := range Lines(script) {
		words := strings.Fields(line)
		switch words[0] {
		case "deliver", "drop":
			err = s.handle(words)
		case "settle":
			err = s.settle()
		default:
			for _, machine := range addressed(s.names, line) {
				s.give(machine, input{command: line})
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", line, err)
		}
	}
	return nil
}

// Lines returns the lines of a script that are not empty, without indentation.
func Lines(script string) (lines []string) {
	for line := range strings.Lines(script) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// addressed returns the machines that a command is for.
func addressed(names []string, command string) (machines []int) {
	first, _, _ := strings.Cut(command, ";")
	words := strings.Fields(first)
	for i, name := range names {
		if len(words) > 1 && words[1] == name {
			return []int{i}
		}
		machines = append(machines, i)
	}
	return machines
}

func (s *Stage) give(machine int, in input) {
	if in.command == "" && s.Delivering != nil {
		s.Delivering(in.message)
	}
	s.inputs[machine] = append(s.inputs[machine], in)
	s.Network = append(s.Network, s.recording.give(s.names[machine], s.Machines[machine], in)...)
}

// handle delivers or drops those of the messages on the way that the options choose.
func (s *Stage) handle(words []string) error {
	options := map[string]string{}
	for _, word := range words[1:] {
		key, value, _ := strings.Cut(word, "=")
		if !slices.Contains([]string{"from", "to", "type", "nth", "keep"}, key) {
			return fmt.Errorf("there is no option %q", key)
		}
		options[key] = value
	}
	is := func(key, value string) bool { return options[key] == "" || options[key] == value }
	var chosen, kept []Message
	nth := 0
	for _, m := range s.Network {
		hit := is("from", m.From) && is("to", m.To) && is("type", m.Type)
		if hit {
			nth++
			hit = is("nth", strconv.Itoa(nth))
		}
		if hit {
			chosen = append(chosen, m)
		}
		if !hit || options["keep"] != "" {
			kept = append(kept, m)
		}
	}
	s.Network = kept
	if words[0] == "drop" {
		s.recording.dropped(chosen)
		return nil
	}
	if len(chosen) == 0 {
		return fmt.Errorf("no such message is on its way")
	}
	for _, m := range chosen {
		s.give(slices.Index(s.names, m.To), input{message: m})
	}
	return nil
}

func (s *Stage) settle() error {
	for range 10_000 {
		if len(s.Network) == 0 {
			return nil
		}
		m := s.Network[0]
		s.Network = s.Network[1:]
		s.give(slices.Index(s.names, m.To), input{message: m})
	}
	return fmt.Errorf("the messages have no end")
}

// Violation is a broken promise.
type Violation string

func (v Violation) Error() string { return string(v) }

// catch turns the panic of a machine into a Violation.
func catch(err *error) {
	if p := recover(); p != nil {
		if invariant.IsAccident(p) {
			p = invariant.Describe(p)
		}
		*err = Violation(strings.TrimPrefix(fmt.Sprint(p), "invariant violated: "))
	}
}
