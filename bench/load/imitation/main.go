// Light imitations of a generated fleet's devices, which return to their hub with a backlog. They log in with the
// archives of `frond fleet issue`. This is Go because 10,000 of them must fit on one core beside the hub's.
//
// They send what a device of Frond 0.11.0 sends: TLS, S2, the JWT login, interest, statuses, and a probe and a fast
// batch within a send window. They also keep its times: the pauses between attempts, the handshake timeouts, the wait
// for acknowledgements, and the replacement of a silent link. They have no disk, they acknowledge a request without
// answering it, and their retry of single readings is simpler. Each dials from a loopback address of its own.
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
	Dir, Host                    string
	Port, From, To, Rtt, Backlog int
	// The first dials are spread over this time.
	Spread float64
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
	d := &device{name: fmt.Sprint("pump-", i), id: "N" + token(55), spoolID: token(10), dialFactor: 1, stepFactor: 1, source: net.IPv4(127, byte(1+i/62500), byte(i/250%250), byte(1+i%250))}
	d.tls = &tls.Config{ServerName: "localhost", RootCAs: roots, ClientSessionCache: tls.NewLRUClientSessionCache(1), DynamicRecordSizingDisabled: true}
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

func report(devices []*device) {
	waiting := 0
	for _, d := range devices {
		d.Lock()
		waiting += d.made - d.confirmed
		d.Unlock()
	}
	countLock.Lock()
	defer countLock.Unlock()
	counts["waiting"] = waiting
	json.NewEncoder(os.Stdout).Encode(counts)
}

// Answers each line of input with its counters, and ends with its input. The line "return" starts the return.
func main() {
	debug.SetGCPercent(200)
	if err := json.Unmarshal([]byte(os.Args[1]), &job); err != nil {
		panic(err)
	}
	var devices []*device
	for i := job.From; i < job.To; i++ {
		devices = append(devices, load(i))
	}
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); report(devices) {
		if orders.Text() != "return" {
			continue
		}
		for _, d := range devices {
			// After a long outage, a device's pauses are random, and up to the spread.
			pause := job.Spread * (1 + 7*math.Sqrt(rand.Float64())) / 8
			d.made, d.oldestAt, d.failures, d.dueAt = job.Backlog, now(), 10, now()+rand.Float64()*pause
		}
		go tick(devices)
	}
}
