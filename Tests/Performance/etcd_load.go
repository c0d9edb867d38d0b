// Loads an etcd API through etcd's own Go client, and prints the count, the rate and the latencies as JSON.
// Any failed call ends the run with an error.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"runtime/debug"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
)

var (
	endpoints   = flag.String("endpoints", "", "HOST:PORT,…; each connection stays with one of them")
	op          = flag.String("op", "put", "put, get (linearizable) or renew (a lease and a stream per client)")
	connections = flag.Int("connections", 12, "connections in all")
	clients     = flag.Int("clients", 384, "concurrent calls over all connections")
	rate        = flag.Int("rate", 0, "calls per second, with latency from the scheduled time; 0 saturates")
	seconds     = flag.Int("seconds", 10, "the length of the run")
	keys        = flag.Int("keys", 10000, "the number of keys, which calls choose at random")
	fill        = flag.Bool("fill", false, "visit each key once, however long that takes")
	valueBytes  = flag.Int("value-bytes", 256, "the size of the random values")
	ca          = flag.String("ca", "", "a CA certificate, which turns TLS on")
)

// Values start at a random place in a pool this large, so that they do not compress.
const poolBytes = 16 << 20

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func connect(endpoint string) *clientv3.Client {
	config := clientv3.Config{
		Endpoints:   []string{endpoint},
		DialTimeout: 30 * time.Second,
		DialOptions: []grpc.DialOption{grpc.WithBlock()},
	}
	if *ca != "" {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(*ca)))
	}
	return must(clientv3.New(config))
}

// Returns the function with which one client makes its calls.
func prepare(ctx context.Context, client *clientv3.Client, pool string) func(key string) {
	switch *op {
	case "put":
		return func(key string) { must(client.Put(ctx, key, pool[rand.Intn(poolBytes):][:*valueBytes])) }
	case "get":
		return func(key string) {
			if found := must(client.Get(ctx, key)).Kvs; len(found) != 1 || len(found[0].Value) != *valueBytes {
				log.Fatalf("%s has no value of %d bytes: run -op put -fill first", key, *valueBytes)
			}
		}
	case "renew":
		// KeepAlive sends these messages too, but only three times per TTL.
		request := &pb.LeaseKeepAliveRequest{ID: int64(must(client.Grant(ctx, 3600)).ID)}
		stream := must(pb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(ctx))
		return func(string) {
			if err := stream.Send(request); err != nil {
				log.Fatal(err)
			}
			if must(stream.Recv()).TTL <= 0 {
				log.Fatalf("lease %x has expired", request.ID)
			}
		}
	}
	log.Fatalf("unknown -op %q", *op)
	return nil
}

// The schedule of a run, which all clients share.
type schedule struct {
	sync.Mutex
	began   time.Time
	started atomic.Int64
}

// Waits until the next call is due.
func (s *schedule) next() (key int, due time.Time, isOver bool) {
	s.Lock()
	defer s.Unlock()
	number, due := int(s.started.Add(1)-1), time.Now()
	if *rate > 0 {
		due = s.began.Add(time.Duration(number) * time.Second / time.Duration(*rate))
	}
	key, isOver = rand.Intn(*keys), due.Sub(s.began).Seconds() >= float64(*seconds)
	if *fill {
		key, isOver = number, number >= *keys
	}
	// time.Sleep rounds up to a millisecond, which would send calls in bursts and add to their latency.
	for !isOver && time.Until(due) > 0 {
		pause := syscall.NsecToTimespec(time.Until(due).Nanoseconds())
		syscall.Nanosleep(&pause, nil)
	}
	return key, due, isOver
}

// The client retries without end while a server is unreachable.
func (s *schedule) failWhenStalled() {
	var last int64
	for range time.Tick(time.Minute) {
		if s.started.Load() == last {
			log.Fatal("no call was answered for a minute")
		}
		last = s.started.Load()
	}
}

// Makes calls until the run ends, and returns their latencies in ms.
func (s *schedule) follow(call func(key string)) (latencies []float64) {
	for key, due, isOver := s.next(); !isOver; key, due, isOver = s.next() {
		call(fmt.Sprintf("bench/%018d", key))
		latencies = append(latencies, time.Since(due).Seconds()*1000)
	}
	return latencies
}

func main() {
	flag.Parse()
	if *endpoints == "" || *connections < 1 || *clients < 1 || *seconds < 1 || *keys < 1 || *valueBytes < 0 {
		log.Fatal("-endpoints is required, and counts must be positive: see -help")
	}
	// The client shares its cores with the servers.
	debug.SetGCPercent(400)
	// Otherwise a run would read the keys that the previous one left in the cache.
	rand.Seed(time.Now().UnixNano())
	random := make([]byte, poolBytes+*valueBytes)
	must(rand.Read(random))
	pool, addresses := string(random), strings.Split(*endpoints, ",")
	connected := make([]*clientv3.Client, *connections)
	for index := range connected {
		connected[index] = connect(addresses[index%len(addresses)])
	}
	calls := make([]func(string), *clients)
	for index := range calls {
		calls[index] = prepare(context.Background(), connected[index%len(connected)], pool)
	}

	var running sync.WaitGroup
	results, run := make([][]float64, len(calls)), schedule{began: time.Now()}
	for index := range calls {
		running.Add(1)
		go func(index int) {
			defer running.Done()
			results[index] = run.follow(calls[index])
		}(index)
	}
	go run.failWhenStalled()
	running.Wait()
	elapsed := time.Since(run.began).Seconds()

	var latencies []float64
	for _, result := range results {
		latencies = append(latencies, result...)
	}
	sort.Float64s(latencies)
	count := len(latencies)
	fmt.Printf("%s\n", must(json.Marshal(map[string]any{
		"count": count, "rate": float64(count) / elapsed, "p50": latencies[count/2], "p99": latencies[count*99/100],
	})))
}
