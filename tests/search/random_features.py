"""Random documents and requests for languages, date_nanos, ranges, more_like_this and the newer aggregations."""
import datetime

from random_searches import Generator

# For each analyzer that must give OpenSearch's terms: letters, and endings that its rules know.
LATIN = "aabcdeefghiilmnoopqrsstuuvxz"
LANGUAGES = {
    "armenian": ("աբգեիլկմնոսվտրւԱ", "ներ ը ում ից ով"),
    "basque": (LATIN, "ak aren tik etan tasun garri"),
    "catalan": (LATIN + "àéíóç", "ament acions itat es ar"),
    "cjk": ("東京都大学ひらがなカタガナｶﾞﾊﾟｳ한국어aＢ１𠮷", "の ｽ s"),
    "danish": (LATIN + "æøå", "erne hed ende ig els"),
    "dutch": (LATIN + "ëé", "heden en ing lijk baar"),
    "finnish": (LATIN + "äöy", "ssa stä lle nsa kin ksi"),
    "hungarian": (LATIN + "áéöőüű", "ban nak val ok ért"),
    "irish": (LATIN + "áéíóúAE", "acht aíocht eamh"),
    "lithuanian": (LATIN + "ąčęėįšųūž", "as ius ams ose ėje"),
    "norwegian": (LATIN + "æøå", "ene het ende ert leg"),
    "persian": ("ابتدرسکگلمنهویيۀہۓ۴\u200c", "ات ان ترین تر یی ی ها"),
    "romanian": (LATIN + "ăâîşţșț", "ului elor ată ism ească"),
    "russian": ("абвгдеёиклмнопрстуыяЯ", "ами ость ться ого ейш"),
    "swedish": (LATIN + "åäö", "arna het ande lig fullt"),
    "turkish": (LATIN + "çğıöşüIİ", "lar ler dan ımız 'da"),
}
PREFIXES = ["l'", "L’", "d'", "qu'", "dell'", "b'", "n", "t", "h-", "ال", "وال", "و", "لل"]
ADDRESS_PIECES = ["http://", "HTTPS://", "ftp://", "file://", "mailto:", "www.", "example", "a", "B2", ".com", ".co",
                  ".org", ".xn--p1ai/", ".nope", ".", "@", "@", "/", "/a_b", "?q=1", "&", "#top", ":80", ":", "-", "_",
                  "%20", " ", " ", ",", "'", '"', "10.0.0.1", "[::1]", "é", "東", "(", ")", "+", ";type=a"]

RANGE_FIELDS = ["integer", "long", "float", "double", "date", "ip"]
FEATURE_MAPPINGS = {"properties": {
    "n": {"type": "long"}, "tag": {"type": "keyword"}, "flag": {"type": "boolean"}, "price": {"type": "double"},
    "ip": {"type": "ip"}, "when": {"type": "date"}, "nanos": {"type": "date_nanos"},
    "title": {"type": "text", "fields": {"stems": {"type": "text", "analyzer": "english"}}}, "body": {"type": "text"},
    **{f"{name}s": {"type": f"{name}_range"} for name in RANGE_FIELDS}}}


class FeatureGenerator(Generator):
    def language_analysis(self):
        language = self.pick(sorted(LANGUAGES))
        letters, endings = LANGUAGES[language]

        def word():
            stem = "".join(self.random.choices(letters, k=self.random.randint(1, 7)))
            suffixes = self.random.choices(endings.split(), k=self.pick([0, 1, 1, 2]))
            return self.pick([""] * 40 + PREFIXES) + stem + "".join(suffixes)
        return {"analyzer": language, "text": " ".join(word() for _ in range(20))}

    def filter_analysis(self):
        step, letters = self.pick([
            ("cjk_width", "ｶｳﾊﾜｦﾞﾟｰ･カヽＡ１～a "), ("german_normalization", "aeouqyäöüß "),
            ({"type": "lowercase", "language": "greek"}, "ΆΣςΐΫώΑa "),
            ({"type": "lowercase", "language": "irish"}, "ntAÉb "),
            ({"type": "lowercase", "language": "turkish"}, "IİiA\u0307\u0316 "),
            ({"type": "cjk_bigram", **self.some(output_unigrams=[True], ignored_scripts=[["hiragana"]])},
             "東京ひらカナ한a ")])
        return {"tokenizer": "standard" if "bigram" in str(step) else "whitespace", "filter": [step],
                "text": "".join(self.random.choices(letters, k=20))}

    def address_analysis(self):
        pieces = self.random.choices(ADDRESS_PIECES, k=self.random.randint(2, 16))
        return {"tokenizer": "uax_url_email", "text": "".join(pieces)}

    def time(self, digits):
        seconds = int(self.random.random() * 10 ** self.random.randint(1, 9))
        text = (datetime.datetime(2001, 3, 24, 22) + datetime.timedelta(seconds=seconds)).isoformat()
        return f"{text}.{self.pick(['000000001', '123456789', '123456000', '999999999'])[:digits]}Z"

    def range_value(self, kind):
        number = self.random.randint(0, 12)
        return {"float": number / 10, "double": number / 10, "date": f"2024-01-{number + 1:02}",
                "ip": f"10.0.0.{number + 10}"}.get(kind, number - 4)

    def bounds(self, kind, gap=0):
        low, high = sorted(self.range_value(kind) for _ in range(2))
        if gap and low == high:
            return {"gte": low, "lte": high}
        bounds = {self.pick(["gt", "gte"]): low, "lte" if gap else self.pick(["lt", "lte"]): high}
        return {name: value for name, value in bounds.items() if self.random.random() < 0.85}

    def feature_document(self, number):
        tags = ["a", "b", "c", "d"]
        document = {"tag": self.random.sample(tags, self.pick([1, 1, 2])), "flag": self.pick([True, False]),
                    "price": self.pick([1.5, 2.0, [2.0, 2.0, 7.25]]), "ip": self.pick(["10.0.0.1", "::1"]),
                    "when": self.time(3), "nanos": self.time(self.pick([3, 6, 9])), "title": self.words(1, 6),
                    "body": self.words(5, 30), **{f"{kind}s": self.bounds(kind, 1) for kind in RANGE_FIELDS}}
        document["ips"] = self.pick([document["ips"], "10.0.0.16/30", [document["ips"], "::/120"]])
        return {"n": number, **{name: value for name, value in document.items() if self.random.random() < 0.85}}

    def range_search(self):
        kind = self.pick(RANGE_FIELDS)
        field = f"{kind}s"
        ranged = {"range": {field: {**self.bounds(kind), **self.some(relation=["within", "CONTAINS", "intersects"])}}}
        value = self.range_value(kind)
        query = self.pick([ranged] * 6 + [{"term": {field: value}}, {"match": {field: value}},
                                          {"exists": {"field": field}},
                                          {"terms": {field: [value, self.range_value(kind)]}}])
        return {"query": query, "sort": "n", "size": 3, "_source": False, "fields": [field]}

    def nanos_search(self):
        def bound():
            return self.pick([self.time(9), self.time(3), self.time(9) + "||+1s", self.time(9) + "||/s",
                              self.time(0)[:-2], "985471205123.456789"])
        formats = ["strict_date_optional_time_nanos", "epoch_millis", "yyyy-MM-dd HH:mm:ss.SSSSSS", "strict_date_time"]
        # Without a sub-aggregation, OpenSearch's fast path for date_range takes nanoseconds for milliseconds.
        aggregations = [{"max": {"field": "nanos"}}, {"terms": {"field": "nanos", "size": 2, "shard_size": 500}},
                        {"date_histogram": {"field": "nanos", "fixed_interval": "5000d"}},
                        {"date_range": {"field": "nanos", "ranges": [{"to": self.time(3)}]},
                         "aggs": {"top": {"max": {"field": "n"}}}}]
        field = self.pick(["nanos", "nanos", "when"])
        sort = {"order": self.pick(["asc", "desc"]),
                **self.some(numeric_type=["date", "date_nanos", "long"], missing=["_first"])}
        return {"query": self.pick([{"range": {"nanos": {self.pick(["gt", "gte", "lt", "lte"]): bound()}}},
                                    {"term": {"nanos": bound()}}, {"match_all": {}}]),
                "sort": [{field: sort}, "n"], "size": 3, "_source": False,
                # OpenSearch fails to convert the sort value of a missing date to nanoseconds.
                **({"post_filter": {"exists": {"field": field}}} if field == "when" else {}),
                self.pick(["fields", "docvalue_fields"]): [{"field": "nanos", **self.some(format=formats)}],
                "aggs": {"a": self.pick(aggregations)}}

    def multi_terms(self):
        sources = [{"field": "tag"}, {"field": "tag", "missing": "none", "exclude": ["b"]}, {"field": "flag"},
                   {"field": "price"}, {"field": "price", "missing": 0, "format": "0.0"}, {"field": "ip"},
                   {"field": "when", "format": "yyyy"}, {"field": "n"}]
        orders = [{"_key": "desc"}, {"_count": "asc"}, {"top": "desc"}]
        return {"multi_terms": {"terms": self.random.sample(sources, self.pick([2, 2, 3])), "size": self.pick([2, 5]),
                                **self.some(order=orders, min_doc_count=[2], shard_size=[7, 1000])},
                "aggs": {"top": {"max": {"field": "n"}}, "sum": {"sum": {"field": "price"}}}}

    def auto_date_histogram(self):
        options = self.some(buckets=[1, 3, 7, 20], minimum_interval=["minute", "day", "month"],
                            format=["yyyy-MM-dd HH"], time_zone=["Europe/Berlin", "+05:30"],
                            missing=["2001-03-24T22:00:00Z"])
        if "missing" in options:
            options.pop("format", None)
        children = {"top": {"max": {"field": "n"}}, "total": {"cumulative_sum": {"buckets_path": "_count"}}}
        return {"auto_date_histogram": {"field": self.pick(["when", "nanos"]), **options}, **self.some(aggs=[children])}

    def aggregation_search(self):
        aggregation = self.pick([self.multi_terms, self.auto_date_histogram])()
        if self.random.random() < 0.3:
            aggregation = {"terms": {"field": "flag"}, "aggs": {"inner": aggregation}}
        before = {"lt": self.time(3)}
        query = {"bool": {"filter": [{"range": {"when": before}}, {"range": {"nanos": before}}]}}
        return {"size": 0, "query": self.pick([query] * 4 + [{"match_all": {}}]), "aggs": {"outer": aggregation}}

    def more_like_this(self, documents):
        def item():
            return self.pick([self.words(3, 25), self.words(3, 25), {"_id": str(self.random.randrange(documents + 2))},
                              {"doc": {"title": self.words(2, 6), "body": self.words(5, 20)}}])
        options = self.some(max_query_terms=[2, 5], max_doc_freq=[40], min_word_length=[4], max_word_length=[5],
                            include=[True], stop_words=[self.words(3, 3).split()], minimum_should_match=[1, "60%"],
                            boost_terms=[2], unlike=[item()])
        fields = self.pick([["body"], ["title", "body"], ["title.stems"], ["tag", "body"], ["absent", "title"]])
        return {"more_like_this": {"fields": fields, "like": [item() for _ in range(self.pick([1, 1, 3]))],
                                   "min_term_freq": self.pick([1, 1, 2]), "min_doc_freq": self.pick([1, 5]), **options}}
