package study

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Pair is a name and its value, as the user wrote them.
type Pair struct{ Name, Value string }

// Pairs keep their order. In a study file they are a mapping, and a list there stands for its values with commas.
type Pairs []Pair

// Words reads pairs such as "fanout=3 loss=10".
func Words(text string) (p Pairs) {
	for word := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(word, "=")
		p = p.With(Pair{name, value})
	}
	return p
}

func (p Pairs) index(name string) int {
	return slices.IndexFunc(p, func(q Pair) bool { return q.Name == name })
}

// Has tells whether there is a pair of that name.
func (p Pairs) Has(name string) bool { return p.index(name) >= 0 }

// Get returns the value of a name, or "".
func (p Pairs) Get(name string) string {
	if i := p.index(name); i >= 0 {
		return p[i].Value
	}
	return ""
}

// With returns a copy with more pairs, which replace those of the same names.
func (p Pairs) With(more ...Pair) Pairs {
	p = slices.Clone(p)
	for _, q := range more {
		if i := p.index(q.Name); i >= 0 {
			p[i] = q
		} else {
			p = append(p, q)
		}
	}
	return p
}

// Without returns a copy that lacks a name.
func (p Pairs) Without(name string) Pairs {
	return slices.DeleteFunc(slices.Clone(p), func(q Pair) bool { return q.Name == name })
}

// String returns a label such as "SWIM, loss=10".
func (p Pairs) String() string {
	var words []string
	for _, q := range p {
		words = append(words, strings.TrimPrefix(q.Name+"="+q.Value, VariantName+"="))
	}
	return strings.Join(words, ", ")
}

// VariantName is the name of the dimension whose values are the variants.
const VariantName = "variant"

// UnmarshalYAML reads a mapping.
func (p *Pairs) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: write names with their values, such as {members: 64, loss: 10}", n.Line)
	}
	for pair := range slices.Chunk(n.Content, 2) {
		name, values := pair[0].Value, make([]string, 1)
		stray, _ := ParseEvents(name) // a comma between braces makes an event a name
		switch {
		case name == eventsName:
			var err error
			if values[0], err = eventsOf(pair[1], ",", ";"); err != nil {
				return err
			}
		case len(stray) > 0:
			return fmt.Errorf("line %d: %q stands alone: write a list, such as events: [1s crash n0, 2s restart n0]",
				pair[0].Line, name)
		case pair[1].Decode(&values[0]) != nil && pair[1].Decode(&values) != nil, len(values) == 0, values[0] == "":
			return fmt.Errorf("line %d: %q needs a value, or a list of values", pair[0].Line, name)
		}
		if p.Has(name) {
			return fmt.Errorf("line %d: %q is given twice", pair[0].Line, name)
		}
		*p = append(*p, Pair{name, strings.Join(values, ",")})
	}
	return nil
}

// eventsOf returns the text of events, and checks their syntax while their lines are known. It has a separator for each
// level of lists, because each value of a dimension may be a list itself.
func eventsOf(n *yaml.Node, separators ...string) (string, error) {
	if n.Alias != nil {
		n = n.Alias
	}
	if n.Kind == yaml.ScalarNode {
		// Among the values of a dimension, one may be none.
		values := slices.DeleteFunc(strings.Split(n.Value, ","), func(v string) bool { return strings.TrimSpace(v) == "none" })
		if _, err := ParseEvents(strings.Join(values, ",")); err != nil && len(values) > 0 {
			return "", fmt.Errorf("line %d, column %d: %w", n.Line, n.Column, err)
		}
		if len(separators) < 2 { // an item of a list stays one value
			return strings.ReplaceAll(n.Value, ",", ";"), nil
		}
		return n.Value, nil
	}
	if n.Kind != yaml.SequenceNode || len(n.Content) == 0 || len(separators) == 0 {
		return "", fmt.Errorf("line %d: write none, or events as text, such as [1s crash n0, 2s restart n0]", n.Line)
	}
	var items []string
	size := 0
	for _, item := range n.Content {
		text, err := eventsOf(item, separators[1:]...)
		if size += len(text); size > maxFile { // aliases can multiply a short file
			err = fmt.Errorf("line %d: the events are longer than %d MiB: repeat one with every", n.Line, maxFile>>20)
		}
		if err != nil {
			return "", err
		}
		items = append(items, text)
	}
	return strings.Join(items, separators[0]+" "), nil
}

// MarshalYAML writes a mapping.
func (p Pairs) MarshalYAML() (any, error) {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, q := range p {
		n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: q.Name},
			&yaml.Node{Kind: yaml.ScalarNode, Value: q.Value})
	}
	return n, nil
}
