package raftfsm_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

// bank is an FSM as users of hashicorp/raft write them. It knows nothing of Concord.
type bank struct {
	mu    sync.Mutex
	books books
	bug   bug
}

type books struct {
	Balances map[string]int
	// Applied is the index of the last command. Like many FSMs, the bank skips the entries that it has seen.
	Applied uint64
}

type order struct {
	Verb, Account string
	Amount        int
}

type receipt struct {
	Account string
	Balance int
}

var errFunds = errors.New("insufficient funds")

type bug int

const (
	noBug bug = iota
	sharedSnapshot
	mergingRestore
	unsortedList
)

func newBank() *bank { return &bank{books: books{Balances: map[string]int{}}} }

func (o order) bytes() []byte {
	data, _ := json.Marshal(o)
	return data
}

func (b *bank) Apply(entry *raft.Log) any {
	b.mu.Lock()
	defer b.mu.Unlock()
	var o order
	if err := json.Unmarshal(entry.Data, &o); err != nil || entry.Index <= b.books.Applied {
		return err
	}
	b.books.Applied = entry.Index
	balances := b.books.Balances
	switch o.Verb {
	case "pay":
		if balances[o.Account]+o.Amount < 0 {
			return fmt.Errorf("account %s: %w", o.Account, errFunds)
		}
		balances[o.Account] += o.Amount
		return &receipt{o.Account, balances[o.Account]}
	case "list":
		if b.bug == unsortedList {
			var list []byte
			for account := range balances {
				list = append(list, account...)
			}
			return list
		}
		return fmt.Append(nil, balances)
	}
	delete(balances, o.Account)
	return nil
}

func (b *bank) balances() map[string]int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.books.Balances)
}

func (b *bank) Snapshot() (raft.FSMSnapshot, error) {
	saved := b.books
	if b.bug != sharedSnapshot {
		saved.Balances = b.balances()
	}
	return saved, nil
}

func (b *bank) Restore(r io.ReadCloser) error {
	defer r.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bug != mergingRestore {
		b.books = books{}
	}
	return json.NewDecoder(r).Decode(&b.books)
}

func (b books) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(b); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (books) Release() {}
