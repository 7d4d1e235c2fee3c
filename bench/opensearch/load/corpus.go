package main

import (
	"fmt"
	"math"
	"math/rand"
	"sort"
	"strings"
	"time"
)

// Corpus generates documents of about 1.2 kB, each determined by the seed and its number. Words follow the frequencies
// of a natural language (Zipf-Mandelbrot over 200,000 invented words), shifted by the document's topic. The other
// fields are for filters, sorts and aggregations.
type Corpus struct {
	words  []string
	sums   []float64 // cumulative weights of the words
	topics [][]int
	seed   int64
}

const vocabulary, topicCount, topicWords = 200000, 400, 300

func NewCorpus(seed int64) *Corpus {
	c := &Corpus{seed: seed}
	r := rand.New(rand.NewSource(20240117))
	onset := strings.Fields("b c d f g h j k l m n p r s t v w z " +
		"bl br ch cl cr dr fl fr gl gr pl pr qu sc sh sk sl sp st str th tr")
	nucleus := strings.Fields("a e i o u ai ea ee ie oa oo ou")
	coda := strings.Fields("- - - n r s t l d m ng nt st ck rd")
	seen := map[string]bool{}
	total := 0.0
	for len(c.words) < vocabulary {
		n := len(c.words)
		syllables := 1
		if n > 300 {
			syllables = 2 + r.Intn(2)
		}
		if n > 20000 {
			syllables = 2 + r.Intn(3)
		}
		var b strings.Builder
		for i := 0; i < syllables; i++ {
			b.WriteString(onset[r.Intn(len(onset))])
			b.WriteString(nucleus[r.Intn(len(nucleus))])
			if x := coda[r.Intn(len(coda))]; x != "-" && (i == syllables-1 || r.Intn(3) == 0) {
				b.WriteString(x)
			}
		}
		w := b.String()
		if seen[w] {
			continue
		}
		seen[w] = true
		c.words = append(c.words, w)
		total += 1 / math.Pow(float64(n)+2.7, 1.08)
		c.sums = append(c.sums, total)
	}
	for range topicCount {
		var words []int
		for range topicWords {
			words = append(words, 200+r.Intn(40000))
		}
		c.topics = append(c.topics, words)
	}
	return c
}

func (c *Corpus) rng(kind, n int64) *rand.Rand {
	x := uint64(c.seed)*0x9E3779B97F4A7C15 ^ uint64(kind)<<56 ^ uint64(n)
	x ^= x >> 30
	x *= 0xBF58476D1CE4E5B9
	x ^= x >> 27
	x *= 0x94D049BB133111EB
	return rand.New(&splitmix{x ^ x>>31})
}

type splitmix struct{ s uint64 }

func (s *splitmix) Seed(v int64) { s.s = uint64(v) }
func (s *splitmix) Int63() int64 { return int64(s.Uint64() >> 1) }
func (s *splitmix) Uint64() uint64 {
	s.s += 0x9E3779B97F4A7C15
	z := s.s
	z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9
	z = (z ^ (z >> 27)) * 0x94D049BB133111EB
	return z ^ (z >> 31)
}

func (c *Corpus) word(r *rand.Rand, topic int) string {
	if r.Float64() < 0.22 {
		words := c.topics[topic]
		u := r.Float64()
		return c.words[words[int(u*u*float64(len(words)))]]
	}
	x := r.Float64() * c.sums[len(c.sums)-1]
	return c.words[sort.SearchFloat64s(c.sums, x)]
}

var categories = strings.Fields("books music garden kitchen tools toys sports health office travel pets baby " +
	"camera phone computer audio video games shoes clothing jewelry watches food drinks art")
var levels = []string{"info", "info", "info", "info", "info", "info", "debug", "debug", "warn", "error"}
var epoch = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

type Doc struct {
	Title    string   `json:"title"`
	Body     string   `json:"body"`
	Category string   `json:"category"`
	Tags     []string `json:"tags"`
	Author   string   `json:"author"`
	Level    string   `json:"level"`
	Price    float64  `json:"price"`
	Stock    int      `json:"stock"`
	Active   bool     `json:"active"`
	Created  string   `json:"created"`
}

func (c *Corpus) Doc(n int64) Doc {
	r := c.rng(1, n)
	topic := int(math.Pow(r.Float64(), 1.5) * topicCount)
	text := func(count int) string {
		var b strings.Builder
		for i := range count {
			if i > 0 {
				b.WriteByte(' ')
			}
			b.WriteString(c.word(r, topic))
			if i > 0 && i%13 == 12 {
				b.WriteByte('.')
			}
		}
		return b.String()
	}
	d := Doc{Title: text(5 + r.Intn(6)), Body: text(70 + r.Intn(70))}
	u := r.Float64()
	d.Category = categories[int(u*u*float64(len(categories)))]
	for i := 0; i < 1+r.Intn(4); i++ {
		d.Tags = append(d.Tags, c.words[300+int(math.Pow(r.Float64(), 2)*2000)])
	}
	d.Author = fmt.Sprintf("user%05d", int(math.Pow(r.Float64(), 2.5)*20000))
	d.Level = levels[r.Intn(len(levels))]
	d.Price = math.Round(math.Exp(r.NormFloat64()*1.1+3)*100) / 100
	d.Stock = r.Intn(1000)
	d.Active = r.Intn(10) > 0
	d.Created = epoch.Add(time.Duration(r.Int63n(365*24*3600*1000)) * time.Millisecond).Format("2006-01-02T15:04:05.000Z")
	return d
}

// ID returns the document's id. Random ids are spread evenly over the key space.
func (c *Corpus) ID(n int64, isRandom bool) string {
	if isRandom {
		return fmt.Sprintf("%016x", c.rng(3, n).Uint64())
	}
	return fmt.Sprint("d", n)
}

// term returns a query term. Like users, it prefers frequent words but leaves out the 20 most frequent.
func (c *Corpus) term(r *rand.Rand) string {
	return c.words[20+int(math.Pow(r.Float64(), 3)*20000)]
}

const mapping = `{"settings":{"index":{"number_of_shards":%d,"number_of_replicas":%d,"refresh_interval":"1s"}},
"mappings":{"properties":{"title":{"type":"text"},"body":{"type":"text"},"category":{"type":"keyword"},
"tags":{"type":"keyword"},"author":{"type":"keyword"},"level":{"type":"keyword"},"price":{"type":"double"},
"stock":{"type":"integer"},"active":{"type":"boolean"},"created":{"type":"date"}}}}`

// bench/search_tables.py describes each kind of query.
var kinds = strings.Fields("match2 and2 match1 phrase multi filtered prefix sorted count terms datehist stats " +
	"faceted get")

// Query returns the body of the nth search of a kind.
func (c *Corpus) Query(kind string, n int64) string {
	h := int64(0)
	for _, b := range kind {
		h = h*31 + int64(b)
	}
	r := c.rng(2, h<<24^n)
	a, b := c.term(r), c.term(r)
	day := epoch.AddDate(0, 0, r.Intn(330))
	span := fmt.Sprintf(`"gte":"%s",`+
		`"lt":"%s"`, day.Format("2006-01-02"), day.AddDate(0, 0, 30).Format("2006-01-02"))
	cat := categories[r.Intn(len(categories))]
	switch kind {
	case "match2":
		return fmt.Sprintf(`{"query":{"match":{"body":"%s %s"}},"size":10,"_source":false}`, a, b)
	case "and2":
		return fmt.Sprintf(`{"query":{"match":{"body":{"query":"%s %s","operator":"and"}}},"size":10,`+
			`"_source":false}`, a, b)
	case "match1":
		return fmt.Sprintf(`{"query":{"match":{"body":"%s"}},"size":10}`, a)
	case "phrase":
		d := strings.Fields(strings.ReplaceAll(c.Doc(r.Int63n(100000)).Body, ".", ""))
		i := r.Intn(len(d) - 1)
		return fmt.Sprintf(`{"query":{"match_phrase":{"body":"%s %s"}},"size":10,"_source":false}`, d[i], d[i+1])
	case "multi":
		return fmt.Sprintf(`{"query":{"multi_match":{"query":"%s %s","fields":["title^3","body"]}},"size":10}`, a, b)
	case "filtered":
		return fmt.Sprintf(`{"query":{"bool":{"must":[{"match":{"body":"%s"}}],`+
			`"filter":[{"term":{"category":"%s"}},{"range":{"created":{%s}}}]}},"size":10}`, a, cat, span)
	case "prefix":
		return fmt.Sprintf(`{"query":{"prefix":{"author":"user%03d"}},"size":10,"_source":["author"]}`, r.Intn(200))
	case "sorted":
		return fmt.Sprintf(`{"query":{"term":{"category":"%s"}},"sort":[{"created":"desc"}],"size":10}`, cat)
	case "count":
		return fmt.Sprintf(`{"size":0,"track_total_hits":true,`+
			`"query":{"bool":{"filter":[{"term":{"level":"error"}},{"range":{"created":{%s}}}]}}}`, span)
	case "terms":
		return `{"size":0,"aggs":{"c":{"terms":{"field":"category","size":10}}}}`
	case "datehist":
		return fmt.Sprintf(`{"size":0,"query":{"term":{"level":"%s"}},`+
			`"aggs":{"d":{"date_histogram":{"field":"created",`+
			`"calendar_interval":"day"}}}}`, levels[r.Intn(len(levels))])
	case "stats":
		return fmt.Sprintf(`{"size":0,"query":{"term":{"category":"%s"}},"aggs":{"p":{"stats":{"field":"price"}},`+
			`"q":{"percentiles":{"field":"price"}},"u":{"cardinality":{"field":"author"}}}}`, cat)
	case "faceted":
		return fmt.Sprintf(`{"query":{"match":{"body":"%s %s"}},"size":10,`+
			`"aggs":{"c":{"terms":{"field":"category"},"aggs":{"p":{"avg":{"field":"price"}}}},`+
			`"t":{"terms":{"field":"tags"}}}}`, a, b)
	}
	return ""
}
