package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"concord/catalog/entry"
)

// Item is a part of a state as its users know it. Its kind and name have no secrets.
type Item struct {
	Kind, Name string
	// Content is equal for two items that differ only in their indexes and in the times of their changes.
	Content string
}

// ItemsOf returns the items in a row of the state. Most rows have one item or none. An entry has one for each intention.
func ItemsOf(k, value []byte) ([]Item, error) {
	if len(k) > 0 && k[0] == tableKeyTTLs {
		t, err := DecodeKeyTTL(value)
		if err != nil {
			return nil, err
		}
		return []Item{{"key TTL", t.Key, fmt.Sprint(t.TTL)}}, nil
	}
	p, err := Export(k, value)
	if err != nil {
		return nil, err
	}
	switch v := p.(type) {
	case *DirEntry:
		return []Item{{"key", v.Key, fmt.Sprint(v.Flags, " ", v.Session, " ") + string(v.Value)}}, nil
	case *ConfigEntry:
		return itemsOfEntry(v)
	case *HealthCheck:
		v.StatusSince = time.Time{}
	}
	kind, name := itemName(p)
	if kind == "" {
		return nil, nil
	}
	return []Item{{kind, name, string(body(encode(p.(record))))}}, nil
}

func itemName(p Portable) (kind, name string) {
	switch v := p.(type) {
	case *Node:
		return "node", v.Node
	case *Instance:
		return "service", v.Node + "/" + v.ID
	case *HealthCheck:
		return "check", v.Node + "/" + v.CheckID
	case *Session:
		return "session", v.Node + "/" + cmp.Or(v.Name, "(no name)")
	case *PreparedQuery:
		return "prepared query", cmp.Or(v.Name, "(no name)") // whoever knows the ID may run it
	case *Token:
		return "token", fmt.Sprintf("%.80s (%s)", v.Description, v.AccessorID)
	case *Policy:
		return "policy", v.Name
	case *Role:
		return "role", v.Name
	case *AuthMethod:
		return "auth method", v.Name
	case *BindingRule:
		return "binding rule", v.AuthMethod + "/" + v.ID
	case *Peering:
		return "peering", v.Name
	case *Root:
		return "mesh CA root", v.ID
	case *AuthorityConfig:
		return "setting", "mesh CA"
	case *AutopilotConfig:
		return "setting", "autopilot"
	}
	return "", ""
}

func itemsOfEntry(e *ConfigEntry) (all []Item, err error) {
	intentions, ok := e.Entry().(*entry.ServiceIntentions)
	if !ok {
		return []Item{{"config entry", e.Kind + "/" + e.Name, e.Text}}, nil
	}
	for _, s := range intentions.Sources {
		content, err := json.Marshal([]any{s, intentions.JWT})
		if err != nil {
			return nil, err
		}
		name := s.Name + " => " + e.Name
		if s.Peer != "" {
			name = "peer:" + s.Peer + "/" + name
		}
		all = append(all, Item{"intention", name, string(content)})
	}
	return all, nil
}
