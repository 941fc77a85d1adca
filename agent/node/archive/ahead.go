package archive

import (
	"errors"
	"io"

	"concord/catalog"
)

var errUnwanted = errors.New("archive: the next stage has ended")

// overlap runs two stages on a core each. While use has a value, produce makes the next one in a goroutine. So when
// pass returns, the values before that one are no longer in use. When overlap returns, both stages have ended.
func overlap[T any](produce func(pass func(T) error) error, use func(T) error) error {
	values, unwanted := make(chan T), make(chan struct{})
	var failed error
	var panicked any
	go func() {
		defer close(values)
		defer func() { panicked = recover() }() // here it would end the process, and not only a request
		failed = produce(func(v T) error {
			select {
			case values <- v:
				return nil
			case <-unwanted:
				return errUnwanted
			}
		})
	}()
	defer func() {
		close(unwanted)
		for range values {
		}
		if panicked != nil {
			panic(panicked)
		}
	}()
	for v := range values {
		if err := use(v); err != nil {
			return err
		}
	}
	return failed
}

// taken is a record with what take made of it.
type taken struct {
	Record
	all []catalog.Portable
	err error
}

// parcel is decoded records with the memory that they share. It is full at either bound.
type parcel struct {
	records []taken
	values  []byte
}

const (
	parcelBytes   = 1 << 20
	parcelRecords = 4 << 10
)

func (p *parcel) add(r Record) (full bool) {
	from := len(p.values)
	p.values = append(p.values, r.Value...)
	t := taken{Record: Record{r.Type, p.values[from:len(p.values):len(p.values)]}}
	t.all, t.err = t.take()
	p.records = append(p.records, t)
	return len(p.values) >= parcelBytes || len(p.records) >= parcelRecords
}

// readTaken is Read with records that were decoded ahead.
func readTaken(r io.Reader, each func(taken) error) (meta Meta, err error) {
	err = overlap(func(pass func([]taken) error) (err error) {
		var filling, passed parcel
		meta, err = Read(r, func(record Record) error {
			if !filling.add(record) {
				return nil
			}
			err := pass(filling.records)
			filling, passed = parcel{passed.records[:0], passed.values[:0]}, filling
			return err
		})
		if err != nil {
			return err
		}
		return pass(filling.records)
	}, func(records []taken) error {
		for _, t := range records {
			if err := each(t); err != nil {
				return err
			}
		}
		return nil
	})
	return meta, err
}
