// Light imitations of a generated fleet's devices, which return to their hub with a backlog, or send live readings. They
// log in with the archives of `frond fleet issue`. This is Go because 10,000 of them must fit on one core beside the hub's.
//
// They send what a device of Frond 0.11.0 sends: TLS, S2, the JWT login, interest, statuses, and a probe and a fast
// batch within a send window. They also keep its times: the pauses between attempts at each address, the handshake
// timeouts, the wait for acknowledgements, which a pause of the link extends as in 3.0.0, and the replacement of a silent link.
// They have no disk and no `linger`, they acknowledge a request without answering it, and their retry of single
// readings is simpler. Each dials from a loopback address of its own.
package main

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/base32"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

var job struct {
	Dir string
	// Each device knows all of these.
	Hosts                        []string
	Port, From, To, Rtt, Backlog int
	// The first dials are spread over this time.
	Spread float64
	// The time between a device's live readings.
	Interval float64
}
var (
	began     = time.Now()
	roots     = x509.NewCertPool()
	counts    = map[string]int{}
	countLock sync.Mutex
)

// All times are milliseconds.
func now() float64                       { return float64(time.Since(began).Microseconds())/1000 + 1e6 }
func span(ms float64) time.Duration      { return time.Duration(ms * 1e6) }
func after(ms float64, f func())         { time.AfterFunc(span(ms), f) }
func count(name string, n int)           { countLock.Lock(); counts[name] += n; countLock.Unlock() }
func clamp(v, low, high float64) float64 { return min(max(v, low), high) }
func token(n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[rand.IntN(32)]
	}
	return string(b)
}

func load(i int) *device {
	d := &device{name: fmt.Sprint("pump-", i), id: "N" + token(55), spoolID: token(10), source: net.IPv4(127, byte(1+i/62500), byte(i/250%250), byte(1+i%250))}
	// A real device shuffles its addresses. This order gives each the same share in every round.
	for n := range job.Hosts {
		secure := &tls.Config{ServerName: "localhost", RootCAs: roots, ClientSessionCache: tls.NewLRUClientSessionCache(1), DynamicRecordSizingDisabled: true}
		d.addresses = append(d.addresses, &address{host: job.Hosts[(i+n)%len(job.Hosts)], tls: secure, dialFactor: 1, stepFactor: 1})
	}
	archive, err := os.ReadFile(job.Dir + "/acme/devices/" + d.name + ".tar")
	if err != nil {
		panic(err)
	}
	files := tar.NewReader(bytes.NewReader(archive))
	for file, err := files.Next(); err == nil; file, err = files.Next() {
		text, _ := io.ReadAll(files)
		if strings.HasSuffix(file.Name, ".pem") && i == job.From {
			roots.AppendCertsFromPEM(text)
		}
		for _, word := range strings.Fields(string(text)) {
			if isCreds := strings.HasSuffix(file.Name, ".creds"); isCreds && strings.HasPrefix(word, "eyJ") {
				d.jwt = word
			} else if isCreds && strings.HasPrefix(word, "SU") {
				seed, _ := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(word)
				d.key = ed25519.NewKeyFromSeed(seed[2:34])
			}
		}
	}
	return d
}

// Checks each device's timers ten times a second.
func tick(devices []*device) {
	for part := 0; ; part = (part + 1) % 5 {
		time.Sleep(span(20))
		for i, t := part, now(); i < len(devices); i += 5 {
			devices[i].Lock()
			devices[i].check(t)
			devices[i].Unlock()
		}
	}
}

func each(devices []*device, visit func(*device)) {
	for _, d := range devices {
		d.Lock()
		visit(d)
		d.Unlock()
	}
}

func counters(devices []*device) map[string]int {
	countLock.Lock()
	all := maps.Clone(counts)
	countLock.Unlock()
	each(devices, func(d *device) {
		all["made"] += d.made
		all["waiting"] += d.made - d.confirmed
		if d.current != nil {
			all["at "+d.current.to.host]++
		}
	})
	return all
}

// For each device, the longest wait for a PONG, and by host the date of its first link.
func histories(devices []*device) (all []map[string]any) {
	each(devices, func(d *device) {
		linkedAt := map[string]int64{}
		for _, a := range d.addresses {
			linkedAt[a.host] = a.linkedAt
		}
		all = append(all, map[string]any{"linkedAt": linkedAt, "longestPing": d.longestPing})
	})
	return
}

// After a long outage, a device's pauses are random, and up to the spread.
func comeBack(d *device) {
	pause := job.Spread * (1 + 7*math.Sqrt(rand.Float64())) / 8
	d.made, d.oldestAt, d.notBefore = job.Backlog, now(), now()+rand.Float64()*pause
	for _, a := range d.addresses {
		a.failures = 10
	}
}

// Follows each line of input, answers it with a line of JSON, and ends with its input.
func main() {
	debug.SetGCPercent(200)
	if err := json.Unmarshal([]byte(os.Args[1]), &job); err != nil {
		panic(err)
	}
	var devices []*device
	for i := job.From; i < job.To; i++ {
		devices = append(devices, load(i))
	}
	answers := json.NewEncoder(os.Stdout)
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); {
		switch orders.Text() {
		case "histories":
			answers.Encode(histories(devices))
			continue
		case "return":
			each(devices, comeBack)
			go tick(devices)
		case "keepReading":
			each(devices, func(d *device) { d.readingAt = now() + job.Interval*rand.Float64() })
		case "stopReading":
			each(devices, func(d *device) { d.readingAt = 0 })
		}
		answers.Encode(counters(devices))
	}
}
