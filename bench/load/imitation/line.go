// A connection that adds the whole round trip to its output.

package main

import (
	"net"
	"slices"
	"sync"
)

type delayed struct {
	net.Conn
	lock    sync.Mutex
	queue   [][]byte
	onInput func()
}

func (c *delayed) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.onInput()
	}
	return n, err
}

func (c *delayed) Write(p []byte) (int, error) {
	c.lock.Lock()
	c.queue = append(c.queue, slices.Clone(p))
	c.lock.Unlock()
	after(float64(job.Rtt), func() {
		c.lock.Lock()
		defer c.lock.Unlock()
		c.Conn.Write(c.queue[0])
		c.queue = c.queue[1:]
	})
	return len(p), nil
}
