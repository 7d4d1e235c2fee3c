"""Random Painless programs, and searches with scripts, for differential_test.py."""
from random_searches import NUMBERS, Generator

PARAMS = {"i": 7, "big": 5000000000, "d": 2.5, "s": "Fox", "list": [3, 1, 2], "map": {"a": 1, "bb": 2.5, "c": "x"}}
LITERALS = {
    "byte": ["(byte)-128", "(byte)100"], "short": ["(short)30000", "(short)-2"], "char": ["(char)65", "(char)40000"],
    "int": ["0", "1", "-1", "3", "33", "-7", "2147483647", "-2147483648", "0x7A", "017"],
    "long": ["0L", "-1L", "65L", "4000000000L", "Long.MIN_VALUE", "9007199254740993L"],
    "float": ["0.1f", "-2.5f", "16777216f", "3e38f"], "double": ["0.5", "-0.0", "-2.5", "1e10", "0.1", "1e300", "3d"]}
WHOLE = ["byte", "short", "char", "int", "long"]
STRINGS = ["'a,b,,c'", '"Straße"', "' x '", "''", "'ΟΔΟΣ'", "'12'", "'-3'", "'1.5e1'", "'Aa'", "'BB'", "params.s"]
# Nested loops can double the text in each turn, until it fills the heap of OpenSearch.
LIMIT_TEXT = "if (text.length() > 2000) { text = 'long'; }"
# A number is shown with its class and as a double, whose text is the same in all versions of Java.
SHOW = ("def show(def v) { if (v instanceof Character) { return ['C', (int)v]; } if (!(v instanceof Number)) "
        "{ return v; } [v instanceof Integer, v instanceof Long, v instanceof Float, v instanceof Double, "
        "v.longValue(), v.doubleValue()] } ")


class ScriptGenerator(Generator):
    """Programs are valid as far as static types go, though they may fail at run time."""

    def number(self, depth, is_whole=False):
        kinds = WHOLE if is_whole else list(LITERALS)
        if depth == 0:
            kind = self.pick(kinds)
            return self.pick([self.pick(LITERALS[kind]), f"{kind}_", f"{kind}_", "whole" if is_whole else "any",
                              self.pick(["params.i", "params.big", "params.list[-1]", "list.size()", "text.length()"])])

        def same():
            return self.number(self.random.randrange(depth), is_whole)

        def whole():
            return self.number(self.random.randrange(depth), True)

        def real():
            return self.number(self.random.randrange(depth))
        forms = [lambda: f"({same()} {self.pick('+-*/%')} {same()})", lambda: f"{same()} {self.pick('+-*')} {same()}",
                 lambda: f"({whole()} {self.pick(['&', '|', '^', '<<', '>>', '>>>'])} {whole()})",
                 lambda: f"({self.pick('-+')}({same()}))", lambda: f"~({whole()})",
                 lambda: f"({self.pick(kinds)})({real()})", lambda: f"Math.round({real()})",
                 lambda: f"({self.condition(depth - 1)} ? {same()} : +({same()}))",
                 lambda: f"{self.string(depth - 1)}.{self.pick(['indexOf', 'compareTo'])}({self.string(0)})",
                 lambda: f"({self.pick(kinds)}_{self.pick(['++', '--'])})"]
        if not is_whole:
            forms += [lambda: f"Math.{self.pick(['abs', 'floor', 'ceil', 'rint', 'sqrt', 'signum'])}({real()})",
                      lambda: f"Math.{self.pick(['max', 'min'])}({real()}, {real()})"]
        return self.pick(forms)()

    def condition(self, depth):
        comparison = self.pick(["<", "<=", ">", ">=", "==", "!="])
        if depth == 0:
            return f"{self.pick(['any', 'whole', 'int_', 'float_', 'long_'])} {comparison} {self.number(0)}"
        return self.pick([
            lambda: f"any + {self.number(depth - 1)} {comparison} {self.number(depth - 1)}",
            lambda: f"({self.condition(depth - 1)} {self.pick(['&&', '||', '^'])} {self.condition(depth - 1)})",
            lambda: f"!({self.condition(depth - 1)})", lambda: f"text == {self.string(depth - 1)}",
            lambda: f"text.{self.pick(['contains', 'startsWith', 'endsWith', 'equalsIgnoreCase'])}({self.string(0)})",
            lambda: f"{self.pick(['list', 'set', 'map.keySet()', 'map.values()'])}.contains({self.item()})"])()

    def string(self, depth):
        if depth == 0:
            return self.pick([*STRINGS, "text", "text"])
        inner = self.string(depth - 1)
        return self.pick([
            f"({inner} + ({self.number(1, True)}))", f"({self.number(0, True)} + {self.number(0, True)} + {inner})",
            f"{inner}.{self.pick(['toLowerCase', 'toUpperCase', 'trim'])}()", f"{inner}.substring(int_ & 1)",
            f"{inner}.replace({self.string(0)}, {self.string(0)})", f"{inner}.splitOnToken(',')[-1]",
            f"String.valueOf({self.pick(['list', 'set', 'map', 'params.map', 'null'])})"])

    def item(self):
        return self.pick([self.string(0), str(self.random.randrange(40)), f"{self.random.randrange(4)}L", "params.i",
                          f"'k' + {self.number(0, True)}", "0.5", "true", "null"])

    def statement(self, depth):
        def inner():
            return " ".join(self.statement(depth - 1) for _ in range(self.random.randint(1, 2)))
        target = self.pick([*(f"{kind}_" for kind in LITERALS), "any", "any", "box.n", "box['n']", "array[1]"])
        forms = [
            lambda: f"{target} {self.pick('+-*/%')}= {self.number(2)};", lambda: f"any = {self.number(3)};",
            lambda: f"box.n = {self.number(2)};", lambda: f"whole = {self.number(3, True)};",
            lambda: f"double_ = {self.number(3)};", lambda: f"{self.pick(['++', '--'])}{target};",
            lambda: f"whole {self.pick(['<<', '>>>', '^'])}= {self.number(1, True)};",
            lambda: f"{self.pick(WHOLE)}_ {self.pick(['<<', '>>', '>>>', '&'])}= {self.pick(WHOLE)}_;",
            lambda: f"text {self.pick(['=', '+='])} {self.string(2)}; {LIMIT_TEXT}",
            lambda: f"{self.pick(['list', 'set'])}.add({self.item()});", lambda: f"map[{self.item()}] = {self.item()};",
            lambda: f"{self.pick(['set', 'map'])}.remove({self.item()});",
            lambda: self.pick(["list.remove(0);", "set.addAll(list);", "map.putAll(params.map);", "list.addAll(set);",
                               "set = new HashSet(list);", "map = new HashMap(map);", "set.retainAll(list);",
                               "list.removeIf(x -> x instanceof String);", "map.values().removeIf(x -> x == null);",
                               "int_ = Integer.parseInt(text);", "double_ = Double.parseDouble(text);",
                               "long_ = whole;", "int_ = whole;", "int_ = list.hashCode() + map.hashCode();"])]
        if depth > 0:
            forms += [
                lambda: f"if ({self.condition(2)}) {{ {inner()} }} else {{ {inner()} }}",
                lambda: f"for (int i{depth} = 0; i{depth} < 4; i{depth}++) {{ set.add(text + i{depth}); {inner()} "
                        f"if ({self.condition(1)}) {{ {self.pick(['break', 'continue'])}; }} whole += i{depth}; }}",
                lambda: f"for (e{depth} in {self.pick(['list', 'set', 'map.entrySet()'])}) {{ text += e{depth}; "
                        f"{LIMIT_TEXT} {inner()} }}",
                lambda: f"try {{ {inner()} }} catch (Exception x{depth}) {{ list.add('caught'); }}"]
        return self.pick(forms)()

    def program(self):
        start = " ".join(f"{kind} {kind}_ = {self.pick(values)};" for kind, values in LITERALS.items())
        start += (f" def any = {self.pick(LITERALS[self.pick(list(LITERALS))])}; String text = {self.pick(STRINGS)};"
                  f" def whole = {self.pick(LITERALS[self.pick(WHOLE)])}; def box = ['n': 3]; int[] array = new int[2];"
                  " List list = [1, 'a']; Set set = new HashSet(); Map map = [:]; ")
        statements = " ".join(self.statement(2) for _ in range(self.random.randint(2, 5)))
        shown = ", ".join(f"show({name})" for name in [*(f"{kind}_" for kind in LITERALS), "any", "whole", "box.n"])
        return {"source": f"{SHOW}{start}{statements} [{shown}, array[1], text + list + set + map]", "params": PARAMS}

    def document_number(self):
        field = self.pick(NUMBERS)
        return self.pick([f"(doc['{field}'].size() == 0 ? 1 : doc['{field}'].value)", f"doc['{field}'].length",
                          f"(doc.{field}.empty ? params.d : doc.{field}[-1] % 7)",
                          "(doc['at'].empty ? 0 : doc['at'].value.hour)"])

    def script_query(self):
        number = self.document_number()
        test = {"script": {"script": {"source": f"{number} > params.d", "params": PARAMS}}}
        score = {"source": f"Math.abs({number}) + {self.pick(['_score', '1', '_score * params.i'])}", "params": PARAMS}
        field = self.pick(NUMBERS)
        unguarded = {"script": {"script": f"doc['{field}'].value > 2"}}
        required = self.pick([{"minimum_should_match_field": "rank"}, {"minimum_should_match_script": {
            "source": f"Math.min(params.num_terms, {number})", "params": PARAMS}}])
        return self.pick([
            {"bool": {self.pick(["must", "filter", "should", "must_not"]): [test, self.term_query()]}},
            {"bool": {"filter": {"exists": {"field": field}}, self.pick(["must", "must_not"]): unguarded}},
            {"script_score": {"query": self.text_query(), "script": score, **self.some(boost=[2], min_score=[3.3])}},
            {"function_score": {"query": self.text_query(), **self.some(boost_mode=["replace", "sum"], boost=[2]),
                                "functions": [{"script_score": {"script": score}, **self.some(weight=[3])},
                                              {"filter": test, "weight": 2}]}},
            {"terms_set": {"title": {"terms": self.words(1, 5).lower().split(), **required, **self.some(boost=[2])}}}])

    def document_string(self):
        return self.pick(["doc.tag.empty ? 'none' : doc.tag.value.toUpperCase()", f"'n' + {self.document_number()}"])

    def script_sort(self):
        kind, source = self.pick([("number", self.document_number()), ("string", self.document_string())])
        script = {"source": source, "params": PARAMS}
        return [{"_script": {"type": kind, "script": script, "order": self.pick(["asc", "desc"])}}, "_id"]

    def script_aggregation(self):
        script = {"source": self.pick([self.document_number(), f"doc['{self.pick(NUMBERS)}']"]), "params": PARAMS}
        values = self.pick([{"script": script, **self.some(missing=[4], value_type=["long", "double"])},
                            {"field": self.pick(NUMBERS), "script": "_value * 2 + 0.25", **self.some(missing=[4])}])
        metric = {self.pick(["sum", "avg", "max", "stats", "value_count", "cardinality"]): values}
        words = self.pick([{"script": {"source": self.document_string(), "params": PARAMS}}, {"script": "doc.tag"},
                           {"field": "tag", "script": "_value.length() + 'x'", "missing": "none"}])
        return self.pick([
            metric, {"cardinality": words}, {"histogram": {**values, "interval": 20}},
            {"terms": {**self.pick([words, values]), "size": 500}, **self.some(aggs=[{"inner": metric}])}])

    def script_pipeline(self):
        options = {"buckets_path": self.pick(["m", "_count"]), **self.some(gap_policy=["insert_zeros"])}
        paths = {**options, "buckets_path": {"a": "m", "b": "_count"}}
        function = self.pick(["max(values)", "min(values)", "sum(values)", "unweightedAvg(values)", "ewma(values, 0.4)",
                              "linearWeightedAvg(values)", "holt(values, 0.3, 0.2)", "stdDev(values, 3)"])
        model = self.pick([
            {}, {"model": "linear"}, {"model": "ewma", "settings": {"alpha": 0.6}}, {"model": "holt"},
            {"model": "holt_winters", "minimize": False,
             "settings": {"period": 2, "type": self.pick(["add", "mult"])}}])
        pipeline = self.pick([
            {"bucket_script": {**paths,
                               "script": self.pick(["params.a / params.b", "params.b > 1 ? params.a : null"])}},
            {"bucket_selector": {**paths, "script": "params.a > 20 || params.b == 1"}},
            {"moving_fn": {**options, "window": self.pick([1, 4]), "script": f"MovingFunctions.{function}",
                           **self.some(shift=[1, -2, 3])}},
            {"moving_avg": {**options, **model, **self.some(window=[4, 9], predict=[3])}}])
        parent = self.pick([{"histogram": {"field": "price", "interval": self.pick([0.5, 10])}},
                            {"date_histogram": {"field": "at", "calendar_interval": "day"}}])
        return {**parent, "aggs": {"m": {self.pick(["avg", "sum"]): {"field": "count"}}, "p": pipeline}}
