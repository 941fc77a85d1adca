package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
)

// bareFollowers are the least that replication needs: each group of writes goes to all followers, and is committed
// when the first one has synced it.
type bareFollowers struct {
	conns       []net.Conn
	acks        chan int // how many groups one of the followers has synced; 0: its connection has ended
	sent, acked int
}

func dialFollowers(addresses []string) (*bareFollowers, error) {
	f := &bareFollowers{acks: make(chan int, 64)}
	for _, address := range addresses {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return nil, err
		}
		f.conns = append(f.conns, conn)
		go f.readAcks(bufio.NewReader(conn))
	}
	return f, nil
}

func (f *bareFollowers) readAcks(r io.ByteReader) {
	for synced := 1; ; synced++ {
		if _, err := r.ReadByte(); err != nil {
			f.acks <- 0
			return
		}
		f.acks <- synced
	}
}

func (f *bareFollowers) send(records []byte) (err error) {
	f.sent++
	for _, conn := range f.conns {
		frame := net.Buffers{binary.BigEndian.AppendUint32(nil, uint32(len(records))), records}
		_, failed := frame.WriteTo(conn)
		err = errors.Join(err, failed)
	}
	return err
}

// await returns when a follower has synced all that was sent, or at once if there are no followers.
func (f *bareFollowers) await() error {
	for len(f.conns) > 0 && f.acked < f.sent {
		synced := <-f.acks
		if synced == 0 {
			return errors.New("a bare follower has ended")
		}
		f.acked = max(f.acked, synced)
	}
	return nil
}

// followBare syncs, acknowledges and applies the groups of one leader.
func followBare(leader net.Conn, disk *bareDisk) error {
	r := bufio.NewReaderSize(leader, 64<<10)
	for records, head := []byte(nil), make([]byte, 4); ; {
		if _, err := io.ReadFull(r, head); err != nil {
			return err
		}
		records = append(records[:0], make([]byte, min(binary.BigEndian.Uint32(head), bareLogSize))...)
		if _, err := io.ReadFull(r, records); err != nil {
			return err
		}
		if err := disk.sync(records); err != nil {
			return err
		}
		if _, err := leader.Write(head[:1]); err != nil {
			return err
		}
		if err := disk.apply(records); err != nil {
			return err
		}
	}
}
