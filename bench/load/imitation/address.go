// Chooses the address that a device dials next, by the rules of src/runtime/remotes.

package main

import (
	"crypto/tls"
	"math"
	"math/rand/v2"
	"slices"
)

// What one device knows about one of its addresses.
type address struct {
	host                          string
	tls                           *tls.Config
	dialFactor, stepFactor, dueAt float64
	failures, turn                int
	hasAnswered                   bool
	// The date of the first link in milliseconds since 1970, or 0.
	linkedAt int64
}

func (d *device) failed(l *link, longest float64) {
	l.to.failures++
	jitter := min(1000*math.Pow(2, float64(max(0, l.to.failures-4))), max(1000, longest-(now()-l.began)-1000))
	l.to.dueAt = now() + 1000 + rand.Float64()*jitter
	if !slices.ContainsFunc(d.pending, func(o *link) bool { return !o.isOverdue }) {
		d.notBefore = now() + 1000
	}
}

// Until when the attempt holds back another at this address.
func (d *device) holdsBack(l *link, a *address) float64 {
	switch {
	case l.isOverdue:
		return l.began
	case l.stage == loggingIn:
		return math.Inf(1)
	case l.to == a && d.current != nil && l.stage != dialling:
		return l.heardAt + 30000
	case l.stage == answered:
		return l.heardAt + 10000
	case l.to == a && l.stage == connected:
		return l.heardAt + 1000 + answerTime() + timeFor(500)
	case l.to == a:
		return l.heardAt + 1000 + answerTime()
	case l.stage == dialling && l.to.failures > 0 && !l.to.hasAnswered:
		return l.began
	}
	return l.heardAt + 1000 + 2*answerTime()
}

// The addresses that are due take turns. The first attempt beside a silent link goes to that link's address.
func (d *device) choose(t float64) (next *address) {
	for _, a := range d.addresses {
		due := max(a.dueAt, d.notBefore, d.replaceAt)
		for _, l := range d.pending {
			due = max(due, d.holdsBack(l, a)+1000)
		}
		if t < due {
			continue
		}
		if d.current != nil && d.current.to == a && !d.current.wasRetraced {
			d.current.wasRetraced, next = true, a
			break
		}
		if next == nil || a.turn < next.turn {
			next = a
		}
	}
	if next != nil {
		d.turns++
		next.turn = d.turns
	}
	return
}
