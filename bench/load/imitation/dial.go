// A device's attempts to link, with their timeouts and pauses.

package main

import (
	"bufio"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	dialling = iota
	connected
	answered
	loggingIn
	linked
)

type ping struct {
	at           float64
	sent, flight int
	cursor       int
}

// One connection: an attempt, and later the link.
type link struct {
	to                           *address
	stage                        int
	began, heardAt, due, step    float64
	isOverdue, isKept, isClosed  bool
	wasRetraced                  bool
	raw                          *delayed
	secure                       *tls.Conn
	out                          []byte
	inbox, receiptToken          string
	window, delay, rate          float64
	isLimited, isPastStart       bool
	pings                        []ping
	sent, acknowledged           int
	hasInterest                  bool
	pingAt, statusAt, statusDue  float64
	awaitsReceipt, toldOfBacklog bool
	// The spool. "probe" and "batch" wait for the stream, and "single" is final.
	phase        string
	cursor, read int
	// The single readings whose answers have overtaken an earlier one.
	early                           map[int]bool
	batchID, batchFirst, batchCount int
	isBatchClosed                   bool
	failuresLeft, probeAt, ackDue   float64
	pausedAt                        float64
}

type device struct {
	sync.Mutex
	name, id, jwt, spoolID                    string
	key                                       ed25519.PrivateKey
	source                                    net.IP
	addresses                                 []*address
	turns                                     int
	notBefore, replaceAt, oldestAt, readingAt float64
	pending                                   []*link
	current                                   *link
	// Lost links have left the readings up to `inDoubt` unconfirmed.
	made, confirmed, inDoubt int
	longestPing              float64
	isRefused                bool
}

func answerTime() float64 { return 3 * float64(max(job.Rtt, 1)) }

// The time for bytes at the rate that a handshake suggests.
func timeFor(size float64) float64 { return size / max(0.3, 500/float64(max(job.Rtt, 1))) }
func (a *address) stepTime(base float64) float64 {
	return min(60000, (base+answerTime()+timeFor(3000))*a.stepFactor)
}

func (d *device) close(l *link) {
	l.isClosed = true
	d.pending = slices.DeleteFunc(d.pending, func(one *link) bool { return one == l })
	if d.current == l {
		d.current, d.inDoubt = nil, max(d.inDoubt, l.cursor)
	}
	if l.raw != nil {
		after(float64(job.Rtt)+1, func() { l.raw.Conn.Close() })
	}
}

func (d *device) isSuspect(t float64) bool {
	l := d.current
	return l != nil && len(l.pings) > 0 && t-max(l.heardAt, l.pings[0].at) > 16000+answerTime()+timeFor(3000)
}

// Runs ten times a second.
func (d *device) check(t float64) {
	for _, l := range slices.Clone(d.pending) {
		if l.stage == dialling || t < l.due {
			continue
		}
		count("timeouts", 1)
		l.to.stepFactor = min(l.to.stepFactor, 16) * 4
		hasKept := slices.ContainsFunc(d.pending, func(o *link) bool {
			return o != l && o.to == l.to && o.isKept && (o.stage >= answered) == (l.stage >= answered)
		})
		if hasKept || d.current != nil || t >= l.began+300000 {
			d.close(l)
		} else {
			l.isOverdue, l.isKept, l.due = true, true, l.began+300000
		}
		d.failed(l, 8000)
	}
	d.read(t)
	if d.current != nil {
		d.checkLink(d.current, t)
		if !d.isSuspect(t) {
			d.replaceAt = 0
			d.cancel(func(o *link) bool { return o.stage != loggingIn })
			return
		}
	}
	to := d.choose(t)
	if to == nil {
		return
	}
	var stalled []*link
	for _, l := range d.pending {
		if l.to == to && !l.isOverdue && l.stage < answered {
			stalled = append(stalled, l)
		}
	}
	for i := 1; i < len(stalled)-1; i++ {
		d.close(stalled[i])
	}
	l := &link{to: to, began: t, heardAt: t, delay: math.Inf(1)}
	d.pending = append(d.pending, l)
	go d.run(l, clamp(max(1000, answerTime())*to.dialFactor, 1000, 10000))
}

func (d *device) cancel(is func(*link) bool) {
	for _, l := range slices.Clone(d.pending) {
		if is(l) {
			d.close(l)
		}
	}
}

// Takes an attempt to its next stage, unless it has been closed or must wait for the old link.
func (d *device) enter(l *link, stage int, base float64) bool {
	d.Lock()
	defer d.Unlock()
	t := now()
	if l.isClosed {
		return false
	}
	if stage >= answered && d.current != nil {
		if d.replaceAt == 0 {
			d.replaceAt = t + 5000
		}
		if t < d.replaceAt {
			d.close(l)
			return false
		}
	}
	if stage >= answered {
		l.to.hasAnswered = true
		d.cancel(func(o *link) bool { return o != l && (stage == loggingIn || o.stage < answered) })
	}
	if l.stage == answered {
		l.delay = min(l.delay, t-l.heardAt+float64(job.Rtt), t-l.due+l.step)
	}
	l.stage, l.isOverdue, l.heardAt, l.step = stage, false, t, l.to.stepTime(base)
	l.due = t + l.step
	return true
}

func (d *device) run(l *link, timeout float64) {
	count("dials", 1)
	time.Sleep(span(float64(job.Rtt)))
	dialer := net.Dialer{Timeout: span(timeout - float64(job.Rtt)), LocalAddr: &net.TCPAddr{IP: d.source}, KeepAlive: -1}
	socket, err := dialer.Dial("tcp", fmt.Sprintf("%s:%d", l.to.host, job.Port))
	if err == nil {
		d.Lock()
		l.to.dialFactor = 1
		l.raw = &delayed{Conn: socket, onInput: func() {
			d.Lock()
			if l.heardAt = now(); !l.isOverdue {
				l.due = l.heardAt + l.step
			}
			d.Unlock()
		}}
		if l.isClosed {
			socket.Close()
		}
		d.Unlock()
		err = d.talk(l)
	}
	d.Lock()
	defer d.Unlock()
	if l.isClosed {
		return
	}
	d.close(l)
	var problem net.Error
	switch {
	case d.isRefused:
		d.failed(l, 13000)
	case l.stage == linked:
		count("linksLost", 1)
		d.notBefore = now() + 1000
		for _, a := range d.addresses {
			a.failures, a.dueAt = 0, 0
		}
	case errors.As(err, &problem) && problem.Timeout():
		count("dialTimeouts", 1)
		l.to.dialFactor = min(l.to.dialFactor, 16) * 4
		d.failed(l, 8000)
	case l.stage == dialling:
		d.failed(l, 8000)
	default:
		count("closedByHub", 1)
		d.failed(l, 4000)
	}
}

var nonceIn = regexp.MustCompile(`"nonce":"([^"]*)"`)

func (d *device) talk(l *link) error {
	if !d.enter(l, connected, 1000) {
		return nil
	}
	if _, err := bufio.NewReaderSize(l.raw, 1024).ReadString('\n'); err != nil || !d.enter(l, answered, 1000) {
		return err
	}
	l.secure = tls.Client(l.raw, l.to.tls)
	if err := l.secure.Handshake(); err != nil || !d.enter(l, answered, 1000) {
		return err
	}
	count("handshakes", 1)
	if l.secure.ConnectionState().DidResume {
		count("resumed", 1)
	}
	fmt.Fprintf(l.secure, `INFO {"server_id":"%s","server_name":"%s","version":"2.15.4","proto":3,"go":"node26.15.1","host":"","port":0,"headers":true,"max_payload":1048576,"client_id":5,"compression":"s2_auto"} `+"\r\n", d.id, d.name)
	in := bufio.NewReaderSize(&s2Reader{from: l.secure}, 1024)
	info, err := in.ReadString('\n')
	if err != nil || !d.enter(l, loggingIn, 2000) {
		return err
	}
	count("logins", 1)
	signature := base64.RawURLEncoding.EncodeToString(ed25519.Sign(d.key, []byte(nonceIn.FindStringSubmatch(info)[1])))
	d.Lock()
	l.secure.Write(append([]byte("\xff\x06\x00\x00S2sTwO"), s2Chunk(fmt.Appendf(nil, `CONNECT {"version":"2.15.4","jwt":"%s","sig":"%s","server_id":"%s","domain":"device","name":"%s","cluster":"%[4]s","headers":true,"jetstream":true,"isolate":true,"compress_mode":"s2_uncompressed","remote_account":"$G","protocol":3}`+"\r\nPING\r\n", d.jwt, signature, d.id, d.name))...))
	l.pings = []ping{{at: now()}}
	d.Unlock()
	for {
		text, err := in.ReadString('\n')
		if err != nil {
			return err
		}
		var words []string
		var body []byte
		if text[1:min(len(text), 5)] == "MSG " {
			words = strings.Fields(text)
			size, _ := strconv.Atoi(words[len(words)-1])
			body = make([]byte, size+2)
			if _, err := io.ReadFull(in, body); err != nil {
				return err
			}
		}
		d.Lock()
		if !l.isClosed {
			d.receive(l, text, words, body)
			if in.Buffered() == 0 {
				d.pump(l)
			}
		}
		d.Unlock()
	}
}
