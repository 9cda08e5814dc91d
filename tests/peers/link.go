package main

import (
	"bytes"
	"log"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// linkReadBytes is the size of the largest chunk that a link forwards.
	linkReadBytes = 64 << 10
	// maxChunksInTransit limits each direction of a connection. Beyond it, the link stops reading.
	maxChunksInTransit = 1024
)

// startLink forwards the connections to addr to the target, and delays each direction by half of the round trip. It needs no
// privileges, unlike the kernel's netem. Each connection lasts until either side closes it.
func startLink(addr, target string, roundTrip time.Duration) (net.Listener, error) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			caller, err := listener.Accept()
			if err != nil {
				return
			}
			callee, err := net.Dial("tcp", target)
			if err != nil {
				caller.Close()
				continue
			}
			go copyWithDelay(callee, caller, roundTrip/2)
			go copyWithDelay(caller, callee, roundTrip/2)
		}
	}()
	return listener, nil
}

// copyWithDelay writes each chunk of src to dst after the delay, and keeps reading in the meantime. It closes dst at the end.
func copyWithDelay(dst, src net.Conn, delay time.Duration) {
	defer dst.Close()
	timer, err := newPreciseTimer()
	if err != nil {
		log.Printf("closing a link: %v", err)
		return
	}
	defer timer.file.Close()
	type chunk struct {
		data []byte
		due  time.Time
	}
	inTransit := make(chan chunk, maxChunksInTransit)
	go func() {
		defer close(inTransit)
		buffer := make([]byte, linkReadBytes)
		for {
			n, err := src.Read(buffer)
			if err != nil {
				return
			}
			inTransit <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
		}
	}()
	for c := range inTransit {
		if err == nil {
			err = timer.sleepUntil(c.due)
		}
		if err == nil {
			_, err = dst.Write(c.data)
		}
		if err != nil {
			src.Close() // This stops the reader, and thereby the loop.
		}
	}
}

// A preciseTimer is a timer of the kernel. Go's own timers can be a millisecond late in an idle process.
type preciseTimer struct {
	fd   int
	file *os.File // reads fd without blocking a thread
}

func newPreciseTimer() (*preciseTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return &preciseTimer{fd, os.NewFile(uintptr(fd), "timer")}, nil
}

func (t *preciseTimer) sleepUntil(due time.Time) error {
	left := time.Until(due)
	if left <= 0 {
		return nil
	}
	if err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil); err != nil {
		return err
	}
	var expirations [8]byte
	_, err := t.file.Read(expirations[:])
	return err
}
