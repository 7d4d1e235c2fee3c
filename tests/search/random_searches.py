"""Random documents, queries, sorts and aggregations for differential_test.py."""
import datetime

WORDS = ("the quick brown fox foxes jumps jumping over lazy dog dogs and runs running quickly river bank stone "
         "sand storm café naïve search index shard replica a of in Berlin O'Neil 42 3.14 e-mail").split()
TAGS = ["red", "green", "blue", "Black", "dark blue", "ünï", "r2", "", "zz"]
START = datetime.datetime(2024, 3, 1, tzinfo=datetime.UTC)  # Summer time begins in this month.
MAPPINGS = {"properties": {
    "title": {"type": "text", "fields": {"raw": {"type": "keyword"}}},
    "body": {"type": "text", "analyzer": "english"},
    "tag": {"type": "keyword"}, "count": {"type": "long"}, "small": {"type": "integer"}, "price": {"type": "double"},
    "ratio": {"type": "float"}, "at": {"type": "date"}, "ok": {"type": "boolean"}, "ip": {"type": "ip"},
    "rank": {"type": "short"}, "created": {"type": "date"}, "user": {"properties": {"name": {"type": "keyword"}}}}}
TEXTS = ["title", "body"]
NUMBERS = ["count", "small", "price", "ratio"]
COLUMNS = [*NUMBERS, "tag", "at", "ok", "ip", "user.name"]
ZONES = ["UTC", "Europe/Berlin", "America/New_York", "+05:30"]


class Generator:
    def __init__(self, random):
        self.random, self.pick = random, random.choice

    def some(self, **options):
        """Each option with a probability of one in three, as one of its values."""
        return {key: self.pick(values) for key, values in options.items() if self.random.random() < 1 / 3}

    def words(self, low, high):
        count = self.random.randint(low, high)
        return " ".join(WORDS[int(len(WORDS) * self.random.random() ** 1.5)] for _ in range(count))

    def value(self, field):
        number = self.random.randint
        if field in TEXTS:
            return self.pick(WORDS).lower()
        return {"tag": self.pick(TAGS), "count": number(-20, 60), "small": number(0, 5), "price": number(0, 800) / 8,
                "ratio": number(-30, 30) / 10, "ok": self.pick([True, False]), "user.name": f"user{number(0, 25)}",
                "at": (START + datetime.timedelta(minutes=37 * number(0, 2000))).strftime("%Y-%m-%dT%H:%M:%SZ"),
                "ip": self.pick([f"10.0.{number(0, 2)}.{number(0, 5)}", f"2001:db8::{number(1, 3)}"])}[field]

    def document(self):
        source = {"title": self.words(1, 6), "body": self.pick([self.words(0, 70), [self.words(1, 9), "lazy dog"]])}
        for field in COLUMNS:
            source[field] = self.pick([self.value(field)] * 3 + [[self.value(field) for _ in range(3)]])
        source.update(rank=self.value("small"), created=self.value("at"))  # Never more than one value.
        source["user"] = {"name": source.pop("user.name")}
        return {key: value for key, value in source.items() if self.random.random() < 0.85}

    def query_text(self):
        def clause():
            word, other = self.pick(WORDS[:19]), self.pick(WORDS[:19])
            return self.pick([word, f"title:{word}", f'"{word} {other}"', f"{word[:3]}*", f"+{word}", f"-{word}",
                              f"body:({word} {other})", f"{word}^2", "count:[0 TO 20]", "small:>2", "tag:red",
                              "_exists_:ip"])
        return self.pick([" ", " AND ", " OR "]).join(clause() for _ in range(self.random.randint(1, 3)))

    def text_query(self):
        text, boost = self.pick(TEXTS), self.some(boost=[0.5, 3])
        return self.pick([
            {"match": {text: {"query": self.words(1, 4), **boost,
                              **self.some(operator=["and"], minimum_should_match=[2, "60%", -1])}}},
            {"match_phrase": {text: {"query": self.words(2, 3), **self.some(slop=[1, 2, 5])}}},
            {"match_phrase_prefix": {text: f"{self.words(1, 1)} {self.pick(WORDS)[:2]}"}},
            {"match_bool_prefix": {text: f"{self.words(1, 2)} {self.pick(WORDS)[:2]}"}},
            {"multi_match": {"query": self.words(1, 3), "fields": ["title^2", "body"], **self.some(
                type=["most_fields", "cross_fields", "phrase", "phrase_prefix"], tie_breaker=[0.3], operator=["and"])}},
            {"query_string": {"query": self.query_text(), **self.some(fields=[TEXTS], default_operator=["AND"])}},
            {"simple_query_string": {
                "query": self.pick(["quick +fox", '"lazy dog" | riv*', "the -dog", "(a | of) sand"]),
                "fields": TEXTS, **self.some(default_operator=["and"])}},
            {"fuzzy": {text: {"value": self.pick(["quack", "dgo", "stome", "rivers"]),
                              **self.some(fuzziness=[1, 2], prefix_length=[1], transpositions=[False])}}}])

    def term_query(self):
        field, string = self.pick(COLUMNS + TEXTS), self.pick(["tag", "user.name", "title"])
        ranged = self.pick([name for name in COLUMNS if name != "ok"])
        bounds = {self.pick(["gt", "gte"]): self.value(ranged), self.pick(["lt", "lte"]): self.value(ranged)}
        return self.pick([
            {"term": {field: self.value(field)}}, {"terms": {field: [self.value(field) for _ in range(3)]}},
            {"range": {ranged: dict(self.random.sample(sorted(bounds.items()), self.pick([1, 2])))}},
            {"range": {"at": {"gte": "2024-03-10||+1d/d", "lte": "2024-03-31", "time_zone": self.pick(ZONES)}}},
            {"exists": {"field": self.pick([field, "user", "absent"])}}, {"term": {"ip": "10.0.1.0/24"}},
            {"prefix": {string: {"value": self.value(string)[:2], **self.some(case_insensitive=[True])}}},
            {"wildcard": {string: self.pick(["*e*", "user?", "r*", "*o?"])}},
            {"regexp": {string: self.pick(["user1[0-9]?", "[a-g].*", "(red|blue)", ".{3}"])}},
            {"ids": {"values": [str(self.random.randint(0, 400)) for _ in range(9)]}}, {"match_all": {}}])

    def query(self, depth=2):
        if depth == 0 or self.random.random() < 0.5:
            return self.pick([self.text_query, self.term_query])()
        first, second, third = (self.query(depth - 1) for _ in range(3))
        return self.pick([
            {"bool": {"should": [first, second, third], **self.some(minimum_should_match=[1, 2], boost=[2])}},
            {"bool": {self.pick(["must", "filter"]): first, self.pick(["should", "must_not"]): [second, third]}},
            {"bool": {"must": first, "filter": second}}, {"bool": {"must_not": first}},
            {"dis_max": {"queries": [first, second], **self.some(tie_breaker=[0.4])}},
            {"constant_score": {"filter": first, **self.some(boost=[2.5])}},
            {"boosting": {"positive": first, "negative": second, "negative_boost": 0.25}}])

    def sort(self):
        def key(field):
            modes = ["min", "max", "avg", "sum", "median"] if field in NUMBERS else ["min", "max"]
            # OpenSearch does not convert `missing` to a date, a boolean or an address.
            missing = ["_first"] if field in ("at", "ok", "ip") else ["_first", self.value(field)]
            return {field: self.some(order=["asc", "desc", "desc"], mode=modes, missing=missing)}
        return [*map(key, self.random.sample(COLUMNS, self.pick([1, 2]))), "_id"]

    def metric(self):
        """Percentiles are left out: both sides only estimate them."""
        kind = self.pick(["min", "max", "sum", "avg", "stats", "extended_stats"])
        return self.pick([
            {kind: {"field": self.pick(NUMBERS), **self.some(missing=[1])}},
            {self.pick(["min", "max"]): {"field": "at"}},
            {"value_count": {"field": self.pick(COLUMNS)}},
            {"cardinality": {"field": self.pick(["tag", "small", "ok"])}},
            {"top_hits": {"size": 2, "sort": self.sort(), "_source": ["title"]}}])

    def bucket(self):
        number, dates = self.pick(NUMBERS), {"field": "at", **self.some(time_zone=ZONES, format=["yyyy-MM-dd HH"])}
        interval = self.pick([{"calendar_interval": self.pick(["day", "week", "month"])}, {"fixed_interval": "36h"}])
        return self.pick([
            {"terms": {"field": self.pick(COLUMNS), "shard_size": 5000, **self.some(
                size=[3, 30], order=[{"_key": "asc"}, {"_key": "desc"}], min_doc_count=[2])}},
            {"terms": {"field": "tag", **self.some(missing=["none"], include=["[a-r].*"], min_doc_count=[0])}},
            {"histogram": {"field": number, "interval": self.pick([2.5, 10]),
                           **self.some(offset=[1], min_doc_count=[1], keyed=[True], missing=[0])}},
            {"date_histogram": {**dates, **interval, **self.some(min_doc_count=[1], offset=["+6h"])}},
            {"range": {"field": number, "ranges": [{"to": 2}, {"from": 1, "to": 30, "key": "mid"}, {"from": 30}],
                       **self.some(keyed=[True])}},
            {"date_range": {"field": "at", "ranges": [{"to": "2024-03-20"}, {"from": "2024-03-20||+1w/d"}],
                            **self.some(time_zone=ZONES)}},
            {"filter": self.term_query()}, {"missing": {"field": self.pick(COLUMNS)}},
            {"filters": {"filters": {"a": self.term_query(), "b": self.term_query()},
                         **self.some(other_bucket=[True])}}])

    def aggregation(self):
        # OpenSearch's composite counts a document twice if it has the same number twice.
        days = {"field": "created", "calendar_interval": "week"}
        sources = [{field: {"terms": {"field": field, **self.some(order=["desc"], missing_bucket=[True])}}}
                   for field in self.random.sample(["tag", "rank", "user.name"], 2)]
        total = {"total": {"sum": {"field": "price"}}}
        return self.pick([
            self.metric(), self.bucket(), {**self.bucket(), "aggs": {"inner": self.metric()}},
            {**self.bucket(), "aggs": {"inner": self.bucket()}}, {"global": {}, "aggs": {"inner": self.metric()}},
            {"composite": {"size": 7, "sources": [*sources, *self.pick([[], [{"week": {"date_histogram": days}}]])]}},
            {"date_histogram": days, "aggs": {**total, "step": self.pick([
                {"derivative": {"buckets_path": "total"}}, {"cumulative_sum": {"buckets_path": "_count"}},
                {"bucket_sort": {"sort": [{"total": "desc"}, "_key"], "size": 3}}])}}])
