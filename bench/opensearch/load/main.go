// load sends generated documents and queries to a server of OpenSearch's REST API. For bench/search.
//
//	load bench --url URL[,...] [FLAG...]    recreates an index, fills it, and measures each kind of query
//	load compare A B                        compares two files of --answers
//
// Exit status: 0 success; 1 a request failed, a document is missing or the answers differ; 2 wrong usage.
package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

var (
	urlList      = flag.String("url", "", "the servers' URLs, comma-separated")
	pidList      = flag.String("pids", "", "the servers' process ids, comma-separated, for their CPU time")
	index        = flag.String("index", "loadtest", "the index; it is deleted first, unless --skip-bulk is set")
	documents    = flag.Int64("docs", 100_000, "documents in the index")
	seed         = flag.Int64("seed", 1, "seed of the documents and queries")
	randomIDs    = flag.Bool("random-ids", false, "use random document ids instead of a sequence")
	shards       = flag.Int("shards", 1, "shards of the index; only with 1 do two servers give the same scores")
	replicas     = flag.Int("replicas", 0, "replicas of each shard")
	skipBulk     = flag.Bool("skip-bulk", false, "use the existing index")
	bulkSize     = flag.Int64("bulk", 1000, "documents per bulk request")
	bulkClients  = flag.Int("clients", 4, "concurrent bulk requests")
	kindList     = flag.String("kinds", strings.Join(kinds, ","), "kinds of queries; empty: none")
	queryClients = flag.Int("qclients", 8, "concurrent queries")
	warmUp       = flag.Float64("warm", 2, "seconds of each kind that are not measured")
	seconds      = flag.Float64("seconds", 5, "measured seconds of each kind")
	rowsFile     = flag.String("json", "", "write the measurements to this file")
	answersFile  = flag.String("answers", "", "write the answers to 50 queries of each kind to this file")
	urls, pids   []string
)

const (
	generators      = 2 // They prepare bulk requests ahead, so that the clients do not wait for documents.
	preparedBulkMax = 8
	indexingTimeMax = time.Hour
	firstWarmUp     = 1 << 22 // The warm-up uses other queries than the measurement.
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func usage(problem string) {
	log.Print(problem)
	os.Exit(2)
}

func writeJSON(file string, value any) {
	check(os.WriteFile(file, must(json.MarshalIndent(value, "", " ")), 0o644))
}

func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// require returns the body of a request that has to succeed.
func require(method, path string, body []byte) []byte {
	status, response, err := call(method, path, "application/json", body)
	check(err)
	if status != 200 {
		log.Fatalf("%s %s returned %d: %s", method, path, status, response)
	}
	return response
}

// fill recreates the index. It returns a row for the bulk requests, and one for their documents.
func fill(corpus *Corpus) []row {
	call("DELETE", "/"+*index, "", nil) // If this fails, so does the next request.
	require("PUT", "/"+*index, []byte(fmt.Sprintf(mapping, *shards, *replicas)))
	bodies := make(chan []byte, preparedBulkMax)
	var next atomic.Int64
	for range generators {
		go func() {
			for end := next.Add(*bulkSize); end-*bulkSize < *documents; end = next.Add(*bulkSize) {
				var body bytes.Buffer
				for n := end - *bulkSize; n < min(end, *documents); n++ {
					fmt.Fprintf(&body, "{\"index\":{\"_id\":%q}}\n", corpus.ID(n, *randomIDs))
					check(json.NewEncoder(&body).Encode(corpus.Doc(n)))
				}
				bodies <- body.Bytes()
			}
		}()
	}
	bulk := run("bulk", *bulkClients, (*documents-1) / *bulkSize + 1, indexingTimeMax, func(int64) bool {
		status, response, err := call("POST", "/"+*index+"/_bulk", "application/x-ndjson", <-bodies)
		return err == nil && status == 200 && !bytes.Contains(response, []byte(`"errors":true`))
	})
	perRequest := float64(*documents) / float64(bulk.Ops)
	return []row{bulk, {Workload: "bulk_documents", Ops: int(*documents), PerSecond: bulk.PerSecond * perRequest,
		CPU: bulk.CPU / perRequest}}
}

func query(corpus *Corpus, searchPath, kind string) row {
	succeeds := func(n int64) bool {
		if kind == "get" {
			status, _, err := call("GET", "/"+*index+"/_doc/"+corpus.ID(n*7919%*documents, *randomIDs), "", nil)
			return err == nil && status == 200
		}
		status, _, err := call("POST", searchPath, "application/json", []byte(corpus.Query(kind, n)))
		return err == nil && status == 200
	}
	run(kind, *queryClients, math.MaxInt64, time.Duration(*warmUp*1e9), func(n int64) bool {
		return succeeds(firstWarmUp + n)
	})
	return run(kind, *queryClients, math.MaxInt64, time.Duration(*seconds*1e9), succeeds)
}

func bench() {
	urls, pids = split(*urlList), split(*pidList)
	if len(urls) == 0 || *documents < 1 || *bulkSize < 1 || *bulkClients < 1 || *queryClients < 1 {
		usage("bench needs --url, and --docs, --bulk, --clients and --qclients must be at least 1")
	}
	for _, kind := range split(*kindList) {
		if !slices.Contains(kinds, kind) {
			usage(fmt.Sprintf("--kinds: %q is none of %s", kind, strings.Join(kinds, ", ")))
		}
	}
	corpus, rows := NewCorpus(*seed), []row{}
	if !*skipBulk {
		rows = fill(corpus)
	}
	require("POST", "/"+*index+"/_refresh", nil)
	var counted struct{ Count int64 }
	check(json.Unmarshal(require("GET", "/"+*index+"/_count", nil), &counted))
	if counted.Count != *documents {
		log.Fatalf("the index %s has %d documents instead of %d", *index, counted.Count, *documents)
	}
	searchPath := "/" + *index + "/_search?request_cache=false"
	for _, kind := range split(*kindList) {
		rows = append(rows, query(corpus, searchPath, kind))
	}
	for _, r := range rows {
		fmt.Println(r)
	}
	if *answersFile != "" {
		writeAnswers(corpus, searchPath, *answersFile, split(*kindList))
	}
	if *rowsFile != "" {
		writeJSON(*rowsFile, rows)
	}
	if slices.ContainsFunc(rows, func(r row) bool { return r.Errors > 0 }) {
		log.Fatal("some requests failed")
	}
}

func main() {
	log.SetFlags(0)
	switch {
	case len(os.Args) > 1 && os.Args[1] == "bench":
		flag.CommandLine.Parse(os.Args[2:])
		bench()
	case len(os.Args) == 4 && os.Args[1] == "compare":
		compare(os.Args[2], os.Args[3])
	default:
		usage("usage: load bench --url URL [FLAG...] | load compare A B")
	}
}
