package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	bolt "go.etcd.io/bbolt"

	"concord/replica"
)

const (
	maxPayload = 64 << 10    // it is in the result of "take", and results are kept for retries
	refused    = "refused: " // begins the result of a command that has changed nothing
)

// These have the payload of each job, the jobs without a lease, and the job of each lease.
var jobsBucket, readyBucket, leasesBucket = []byte("jobs"), []byte("ready"), []byte("leases")

// queue is the state machine. Its commands are "put PAYLOAD", "take", "done LEASE" and "expire LEASE", which ends all
// leases up to that one. The number of a job or a lease is the index of its command, so a lease is a fencing token.
type queue struct{ store }

func (q *queue) Apply(index uint64, command []byte) []byte {
	var result string
	q.update(func(tx *bolt.Tx) (err error) {
		result, err = execute(tx, index, command)
		return err
	})
	return []byte(result)
}

// execute returns an error only if this server has failed. An error for a bad command would stop all servers.
func execute(tx *bolt.Tx, index uint64, command []byte) (result string, err error) {
	jobs, ready, leases := tx.Bucket(jobsBucket), tx.Bucket(readyBucket), tx.Bucket(leasesBucket)
	verb, argument, _ := bytes.Cut(command, []byte(" "))
	lease, noNumber := strconv.ParseUint(string(argument), 10, 64)
	switch verb := string(verb); {
	case verb == "put" && len(argument) > 0 && len(argument) <= maxPayload:
		return fmt.Sprint(index), errors.Join(jobs.Put(key(index), argument), ready.Put(key(index), nil))
	case verb == "take" && len(argument) == 0:
		if job, _ := ready.Cursor().First(); job != nil {
			result = fmt.Sprintf("%d %d %s", index, number(job), jobs.Get(job))
			return result, errors.Join(leases.Put(key(index), job), ready.Delete(job))
		}
		return refused + "no job is ready", nil
	case verb == "done" && noNumber == nil:
		if job := leases.Get(key(lease)); job != nil {
			return "", errors.Join(jobs.Delete(job), leases.Delete(key(lease)))
		}
		return refused + "there is no such lease: it has expired, or its job is done", nil
	case verb == "expire" && noNumber == nil:
		c := leases.Cursor()
		for oldest, job := c.First(); oldest != nil && number(oldest) <= lease && err == nil; oldest, job = c.First() {
			err = errors.Join(ready.Put(job, nil), c.Delete())
		}
		return "", err
	}
	return refused + "the command is malformed: a payload has 1 byte to 64 KiB, and a lease is a number", nil
}

func key(n uint64) []byte      { return binary.BigEndian.AppendUint64(nil, n) }
func number(key []byte) uint64 { return binary.BigEndian.Uint64(key) }

func put(ctx context.Context, r *replica.Replica, payload []byte) ([]byte, error) {
	return r.Apply(ctx, append([]byte("put "), payload...))
}

func take(ctx context.Context, r *replica.Replica) ([]byte, error) {
	return r.Apply(ctx, []byte("take"))
}

func done(ctx context.Context, r *replica.Replica, lease string) ([]byte, error) {
	return r.Apply(ctx, []byte("done "+lease))
}

func (q *queue) get(ctx context.Context, r *replica.Replica, job string) (result []byte, err error) {
	n, _ := strconv.ParseUint(job, 10, 64) // no job has the number that an error leaves
	err = q.view(ctx, r, func(tx *bolt.Tx) {
		result = []byte(refused + "there is no such job")
		if payload := tx.Bucket(jobsBucket).Get(key(n)); payload != nil {
			result = fmt.Appendf(nil, "%d %s", n, payload) // bbolt's bytes are valid only in the transaction
		}
	})
	return result, err
}

// expire is one round of the leader's duty: it ends the leases that outlast wait. No worker can report during an
// election, so each leader grants the whole time anew, and ApplyIn keeps a deposed one from cutting that short.
func (q *queue) expire(ctx context.Context, r *replica.Replica, term uint64, wait func()) error {
	var command []byte
	err := q.view(ctx, r, func(tx *bolt.Tx) {
		if newest, _ := tx.Bucket(leasesBucket).Cursor().Last(); newest != nil {
			command = fmt.Append(nil, "expire ", number(newest))
		}
	})
	if wait(); command != nil {
		_, err = r.ApplyIn(ctx, term, command)
	}
	return err
}
