// Records the answers of a server, and compares those of two.
package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
)

type answer struct {
	Total  any      `json:"total"`
	Ids    []string `json:"ids,omitempty"`
	Scores []any    `json:"scores,omitempty"`
	Aggs   any      `json:"aggs,omitempty"`
	Status int      `json:"status"`
}

const answersPerKind = 50

func writeAnswers(c *Corpus, path, file string, kinds []string) {
	out := map[string]answer{}
	for _, kind := range kinds {
		if kind == "get" {
			continue
		}
		for n := range int64(answersPerKind) {
			s, b, _ := call("POST", path, "application/json", []byte(c.Query(kind, n)))
			var r struct {
				Hits struct {
					Total any
					Hits  []struct {
						Id    string `json:"_id"`
						Score any    `json:"_score"`
					}
				}
				Aggregations any
			}
			json.Unmarshal(b, &r)
			a := answer{Total: r.Hits.Total, Aggs: r.Aggregations, Status: s}
			for _, h := range r.Hits.Hits {
				a.Ids, a.Scores = append(a.Ids, h.Id), append(a.Scores, h.Score)
			}
			out[fmt.Sprintf("%s/%02d", kind, n)] = a
		}
	}
	writeJSON(file, out)
}

// alike compares two JSON values. Numbers may differ by the relative tolerance.
func alike(p, q any, tolerance float64) bool {
	switch x := p.(type) {
	case float64:
		y, ok := q.(float64)
		return ok && math.Abs(x-y) <= tolerance*math.Abs(x)
	case []any:
		y, ok := q.([]any)
		return ok && slices.EqualFunc(x, y, func(i, j any) bool { return alike(i, j, tolerance) })
	case map[string]any:
		y, ok := q.(map[string]any)
		for k, v := range x {
			t := tolerance
			if k == "q" || k == "u" { // Percentiles and cardinality of the kind "stats" are estimates.
				t = 0.1
			}
			ok = ok && alike(v, y[k], t)
		}
		return ok && len(x) == len(y)
	}
	return p == q
}

// sameHits allows hits of equal score in any order, and different documents among those that tie with the last hit.
func sameHits(p, q answer) bool {
	if len(p.Ids) != len(q.Ids) {
		return false
	}
	for i, id := range p.Ids {
		j := slices.Index(q.Ids, id)
		if p.Scores[i] == nil && i != j {
			return false
		}
		if j < 0 {
			j = len(p.Ids) - 1
		}
		if !alike(p.Scores[i], p.Scores[j], 1e-5) {
			return false
		}
	}
	return true
}

// compare prints how many answers of each kind agree in their totals, ids, scores (within 1e-5) and aggregations.
// It exits with status 1 unless all do.
func compare(a, b string) {
	read := func(file string) (answers map[string]answer) {
		check(json.Unmarshal(must(os.ReadFile(file)), &answers))
		return answers
	}
	x, y := read(a), read(b)
	type tally struct{ n, total, ids, scores, aggs int }
	t := map[string]*tally{}
	for k, p := range x {
		q := y[k]
		kind, _, _ := strings.Cut(k, "/")
		if t[kind] == nil {
			t[kind] = &tally{}
		}
		v := t[kind]
		v.n++
		if p.Status != 200 || q.Status != 200 {
			continue
		}
		if alike(p.Total, q.Total, 0) {
			v.total++
		}
		if sameHits(p, q) {
			v.ids++
		}
		if alike(p.Scores, q.Scores, 1e-5) {
			v.scores++
		}
		if alike(p.Aggs, q.Aggs, 1e-12) {
			v.aggs++
		}
	}
	names := slices.Sorted(maps.Keys(t))
	agree := len(names) > 0
	for _, k := range names {
		v := t[k]
		agree = agree && min(v.total, v.ids, v.scores, v.aggs) == v.n
		fmt.Printf("%-10s of %d: totals %d, ids %d, scores %d, aggregations %d\n",
			k, v.n, v.total, v.ids, v.scores, v.aggs)
	}
	if !agree {
		os.Exit(1)
	}
}
