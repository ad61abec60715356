// An open link: statuses, the send window and the batch.

package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

func (l *link) say(format string, values ...any) { l.out = fmt.Appendf(l.out, format, values...) }
func (l *link) publish(subject, reply, header, body string) {
	if reply != "" {
		subject += " " + reply
	}
	if header == "" {
		l.say("LMSG %s %d\r\n%s\r\n", subject, len(body), body)
	} else {
		header = "NATS/1.0\r\n" + header + "\r\n\r\n"
		l.say("HMSG %s %d %d\r\n%s%s\r\n", subject, len(header), len(header)+len(body), header, body)
	}
}

func (l *link) flush(withPing bool) {
	if withPing {
		l.say("PING\r\n")
	}
	if len(l.out) == 0 {
		return
	}
	chunk := s2Chunk(l.out)
	l.secure.Write(chunk)
	l.out, l.sent = nil, l.sent+len(chunk)
	if withPing {
		l.pings = append(l.pings, ping{now(), l.sent, l.sent - l.acknowledged, l.cursor})
	}
}

func (d *device) status(l *link) {
	backlog := `"msgs":0,"bytes":0,"oldest_age":0`
	if l.toldOfBacklog = d.confirmed < d.made; l.toldOfBacklog {
		backlog = fmt.Sprintf(`"msgs":%d,"bytes":%d,"oldest_age":%.0f`, d.made-d.confirmed, 100*(d.made-d.confirmed), (now()-d.oldestAt)/1000)
	}
	l.publish("fleet.status."+d.name, "", "Frond-Id: "+token(4), fmt.Sprintf(`{"version":1,"frond":"0.11.0","uptime":%.0f,"unclean_stops":0,"backlog":{%s},"discards":{},"store":{"id":"%s"},"last_error":"connection lost","last_error_age":5,"hub_url":"tls://localhost:%d"}`, time.Since(began).Seconds(), backlog, d.spoolID, job.Port))
	l.statusAt, l.awaitsReceipt = now(), true
	count("statuses", 1)
}

func (d *device) checkLink(l *link, t float64) {
	if t >= l.statusDue {
		l.statusDue = t + 2000
		if (l.toldOfBacklog && d.confirmed >= d.made) || (l.awaitsReceipt && t-l.statusAt > 30000) {
			d.status(l)
			l.flush(false)
		}
	}
	if t >= l.pingAt {
		l.pingAt = t + 120000
		l.flush(true)
	}
	// A batch waits on while the hub has paused the link before its last message.
	if l.ackDue > 0 && l.phase == "batch" && l.read < l.cursor {
		l.ackDue = max(l.ackDue, l.pausedAt+5000)
	}
	if l.ackDue > 0 && t >= l.ackDue {
		count("overdue", 1)
		if l.phase == "probe" || l.phase == "batch" {
			d.batchFailed(l, 1)
		} else {
			l.probeAt = t + 7000
			d.rewind(l)
		}
	}
	if l.probeAt > 0 && t >= l.probeAt {
		l.probeAt = 0
		d.pump(l)
	}
}

// The open PINGs cover none of the repeats.
func (d *device) rewind(l *link) {
	l.cursor, l.read, l.ackDue = d.confirmed, d.confirmed, 0
	for i := range l.pings {
		l.pings[i].cursor = d.confirmed
	}
}

func (d *device) batchFailed(l *link, cost float64) {
	count("repeated", l.cursor-d.confirmed)
	l.phase = ""
	d.rewind(l)
	if l.failuresLeft -= cost; l.failuresLeft <= 0 {
		l.phase = "single"
		count("givenUp", 1)
	}
	l.probeAt = max(l.probeAt, now())
}

func (d *device) confirm(l *link, upTo int) {
	if upTo > d.confirmed {
		d.confirmed, l.cursor, l.ackDue = upTo, max(l.cursor, upTo), 0
		d.awaitAnswer(l)
	}
}

// A stream answers a repeat at once, and a new reading only when it has stored it.
func (d *device) confirmOne(l *link, seq int) {
	if seq > d.confirmed {
		l.early[seq] = true
	}
	for l.early[d.confirmed+1] {
		delete(l.early, d.confirmed+1)
		d.confirm(l, d.confirmed+1)
	}
}

// Makes the live readings that are due.
func (d *device) read(t float64) {
	for ; d.readingAt > 0 && t >= d.readingAt; d.readingAt += job.Interval * (0.9 + 0.2*rand.Float64()) {
		if d.confirmed == d.made {
			d.oldestAt = t
		}
		if d.made++; d.current != nil {
			d.pump(d.current)
		}
	}
}

// The wait begins when a PONG shows that the hub has read what it must answer.
func (d *device) awaitAnswer(l *link) {
	isDue := l.read > d.confirmed
	if l.phase == "batch" {
		isDue = l.read >= d.confirmed+46 || (isDue && l.isBatchClosed && l.read == l.cursor)
	}
	if isDue && l.ackDue == 0 {
		l.ackDue = now() + 3000 + answerTime()
	}
}

func (d *device) ponged(l *link) {
	p, t := l.pings[0], now()
	l.pings, l.acknowledged, l.read = l.pings[1:], p.sent, min(p.cursor, l.cursor)
	d.awaitAnswer(l)
	if !l.hasInterest {
		l.hasInterest = true
		return
	}
	took := max(t-p.at, 0.01)
	d.longestPing = max(d.longestPing, took)
	if sample := float64(p.flight) / took; l.isLimited || sample > l.rate {
		l.rate = sample
	}
	l.delay = min(l.delay, took)
	allowed := l.delay + max(clamp(65536/l.rate, 4, 500), l.delay/2)
	l.isPastStart = l.isPastStart || (l.isLimited && took > 1.25*l.delay)
	if took > allowed {
		l.window = max(2048, min(l.window, max(l.rate*allowed, l.window/2)))
	} else if l.isLimited && l.isPastStart {
		l.window = clamp(l.rate*allowed, l.window, 2*l.window)
	} else if l.isLimited {
		l.window = clamp(max(l.rate*allowed, 2*float64(p.flight)), l.window, 2*l.window)
	}
	l.isLimited = false
}

func numberAfter(body []byte, name string) (n int) {
	_, rest, _ := bytes.Cut(body, []byte(`"`+name+`":`))
	for i := 0; i < len(rest) && rest[i] >= '0' && rest[i] <= '9'; i++ {
		n = 10*n + int(rest[i]-'0')
	}
	return
}

func (d *device) receive(l *link, text string, words []string, body []byte) {
	switch {
	case text == "PING\r\n":
		l.say("PONG\r\n")
	case text == "+OK\r\n":
		l.pausedAt = now()
	case text == "PONG\r\n" && len(l.pings) > 0:
		d.ponged(l)
	case strings.HasPrefix(text, "-ERR"):
		d.isRefused = strings.Contains(text, "uthoriz") || strings.Contains(text, "evoked")
		count("errors", 1)
	case strings.HasPrefix(text, "INFO") && l.stage == loggingIn && strings.Contains(text, `"connect_info":true`):
		if d.current != nil {
			count("replaced", 1)
			d.close(d.current)
		}
		d.cancel(func(o *link) bool { return o != l })
		d.pending, d.current, l.to.stepFactor, d.isRefused = nil, l, 1, false
		if l.early = map[int]bool{}; l.to.linkedAt == 0 {
			l.to.linkedAt = time.Now().UnixMilli()
		}
		l.stage, l.window, l.failuresLeft, l.cursor, l.read = linked, 4096, 5, d.confirmed, d.confirmed
		l.delay = max(l.delay, float64(job.Rtt))
		l.inbox, l.receiptToken = token(10), token(6)
		l.pingAt, l.statusDue = now()+1000+200*rand.Float64(), now()+2000
		l.say("LS+ _INBOX.%s.~%s.>\r\nLS+ $LDS.%s\r\nINFO {\"compression\":\"s2_best\"}\r\nLS+ _INBOX.%[1]s.fleet.*\r\n", d.name, l.inbox, token(22))
		d.status(l)
		l.say("LS+ fleet.deliver.%s\r\n", d.name)
		l.flush(true)
	case words == nil:
	case strings.HasPrefix(words[1], "fleet.deliver.") && strings.HasPrefix(words[2], "$JS.ACK."):
		ack, _, _ := strings.Cut(words[2], "@")
		l.publish(ack, "", "", "")
		count("requests", 1)
	case strings.Contains(words[1], ".fleet."):
		l.awaitsReceipt = l.awaitsReceipt && !bytes.Contains(body, []byte("Nats-Time-Stamp"))
	default:
		count("answers", 1)
		_, rest, _ := strings.Cut(words[1], l.inbox+".")
		id, _, isBatch := strings.Cut(rest, "-")
		n, _ := strconv.Atoi(id)
		code := numberAfter(body, "err_code")
		switch {
		case !isBatch && code == 0:
			d.confirmOne(l, n)
		case !isBatch || n != l.batchID || l.phase != map[bool]string{true: "batch", false: "probe"}[id[0] == '0']:
		case code != 0:
			count("refused", 1)
			count("refused with "+strconv.Itoa(code), 1)
			if l.phase == "probe" {
				l.probeAt = now() + 500
				d.batchFailed(l, 0.5)
			} else {
				d.batchFailed(l, 1)
			}
		case bytes.Contains(body, []byte(`"type":"ack"`)):
			d.confirm(l, l.batchFirst+numberAfter(body, "seq"))
		case bytes.Contains(body, []byte(`"count":`)):
			d.confirm(l, l.batchFirst+numberAfter(body, "count"))
			if d.confirmed < l.batchFirst+l.batchCount {
				d.batchFailed(l, 1)
			} else {
				l.phase = "proven"
			}
		}
	}
}

// The readings that a lost link has left unconfirmed go one by one, before the probe.
func (d *device) wantsProbe(l *link) bool {
	return l.phase == "" && l.cursor >= d.inDoubt && d.made-l.cursor >= 32
}

func (d *device) mustWait(l *link) bool {
	return l.phase == "probe" || (l.phase == "batch" && l.isBatchClosed) || (d.wantsProbe(l) && d.confirmed < l.cursor)
}

// Sends what the window allows, in blocks of a quarter of it.
func (d *device) pump(l *link) {
	for l.stage == linked && l.hasInterest && l.cursor < d.made && l.probeAt == 0 {
		if d.mustWait(l) {
			break
		}
		isLate := len(l.pings) > 0 && now()-l.pings[0].at > l.delay+max(1000, l.delay)
		if isLate || float64(l.sent-l.acknowledged) >= l.window {
			l.isLimited = true
			l.flush(len(l.pings) == 0)
			break
		}
		for room := max(1024, l.window/4) / 24; room > 0 && len(l.out) < 48000 && l.cursor < d.made && !d.mustWait(l); room-- {
			seq, left := l.cursor+1, d.made-l.cursor
			reply := strconv.Itoa(seq)
			if l.phase == "proven" && left > 1 {
				l.phase, l.batchID, l.batchFirst, l.batchCount, l.isBatchClosed = "batch", seq, l.cursor, 0, false
			}
			if d.wantsProbe(l) {
				l.phase, l.batchID, l.batchFirst, l.batchCount = "probe", seq, l.cursor, 1
				reply = fmt.Sprintf("%d-%s.1.fail.1.2.$FI", seq, l.inbox)
			} else if l.phase == "batch" {
				l.batchCount++
				operation := min(l.batchCount-1, 1)
				if l.isBatchClosed = left == 1; l.isBatchClosed {
					operation = 2
				}
				reply = fmt.Sprintf("0%d-%s.46.fail.%d.%d.$FI", l.batchID, l.inbox, l.batchCount, operation)
			}
			l.publish(fmt.Sprintf("telemetry.%s.tank.%d", d.name, seq%20), "_INBOX."+d.name+".~"+l.inbox+"."+reply, "Nats-Msg-Id: "+d.spoolID+strconv.Itoa(seq),
				fmt.Sprintf(`{"published":"%s","value":%.2f}`, began.Add(time.Duration(seq)*time.Millisecond).UTC().Format("2006-01-02T15:04:05.000000Z"), 100*rand.Float64()))
			l.cursor++
		}
		l.flush(true)
	}
	l.flush(false)
}
