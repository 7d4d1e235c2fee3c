"""Map, shuffle and reduce without a cluster."""
import json
import sys
import threading

import pytest
from kit import map_step, reduce_step

from sandstore_workers.examples import log_stats, word_count
from sandstore_workers.inputs import batch_tasks, plan_tasks
from sandstore_workers.storage import StoredObject
from sandstore_workers.task import TaskError, mapper


def run(map_function, reduce_function, lines, reducers=1, combine=None):
    return [reduce_step(reduce_function, runs, combine=combine).decode()
            for runs in map_step(map_function, lines, reducers, combine)]


def test_output_does_not_depend_on_buffering_or_combiner(monkeypatch):
    lines = [f"w{n % 300} w{n % 7} common" for n in range(900)]
    job = word_count.map_lines, word_count.reduce_counts, lines, 3
    expected = run(*job)
    assert "common\t900\n" in "".join(expected) and all(expected)
    monkeypatch.setattr(mapper, "BUFFER_BYTES_MAX", 9000)
    assert run(*job) == run(*job, combine=word_count.reduce_counts) == expected


def test_values_arrive_in_input_order(monkeypatch):
    monkeypatch.setattr(mapper, "BUFFER_BYTES_MAX", 400)
    assert run(lambda line: [("k", line)], lambda _, values: "".join(values), "zebras") == ["k\tzebras\n"]


def test_keys_of_mixed_types_are_grouped_and_sorted():
    keys = ["b", ("a", 1), ["a", 1], 10, 2, 2.0, None, True, "tab\tline\n\\"]
    assert run(lambda _: [(key, 1) for key in keys], lambda _, values: len(values), ["x"]) == [
        'null\t1\ntrue\t1\n2\t2\n10\t1\nb\t1\ntab\\tline\\n\\\\\t1\n["a",1]\t2\n']


def test_map_may_take_the_source_and_reduce_may_yield():
    def index(line, source):
        return dict.fromkeys(line.split(), source) if line else None

    def repeated(word, sources):
        if len(sources) > 1:
            yield set(sources)

    assert run(index, repeated, ["a b", "", "b"]) == ['b\t["s3://b/k"]\n']


@pytest.mark.parametrize(("map_function", "reduce_function", "message"), [
    (lambda line: 1 / 0, max, r"(?s)map function failed on line 1 of s3://b/k.*test_steps.py.*ZeroDivisionError"),
    (lambda line: sys.exit(0), max, "SystemExit"),
    (lambda line: ("ab", 1), max, r"must yield \(key, value\) pairs, but yielded 'ab'"),
    (lambda line: [({1}, 1)], max, r"cannot use \{1} as a key"),
    (lambda line: [(float("nan"), 1)], max, "cannot use nan as a key"),
    (lambda line: [("k", threading.Lock())], max, "cannot be pickled"),
    (lambda line: [("k", 1)], lambda key, values: {}[key], r"(?s)reduce function failed for the key 'k'.*KeyError"),
    (lambda line: [("k", 1)], lambda key, values: object(), "key 'k': object has no JSON form"),
    (lambda line: [("k", 1)], lambda key, values: {"mean": float("nan")}, "key 'k': nan has no JSON form"),
    (lambda line: [("k", 1)], lambda key, values: float("-inf"), "key 'k': -inf has no JSON form"),
    (lambda line: [("k", 1)], lambda key, values: {1: 1, "1": 2}, "the same string in JSON"),
])
def test_mistake_in_user_code_is_explained(map_function, reduce_function, message):
    with pytest.raises(TaskError, match=message):
        run(map_function, reduce_function, ["x"])


def test_log_statistics():
    lines = ['192.0.2.1 - - [10/Oct/2026:13:55:36 -0700] "GET /a?x=1 HTTP/1.1" 200 100 "-" "curl"',
             '::1 - ann lee [10/Oct/2026:20:01:00 +0000] "POST /a HTTP/1.1" 404 -',
             '192.0.2.1 - - [10/Oct/2026:20:02:00 +0000] "-" 408 5', "", "not a log line",
             '192.0.2.1 - - [31/Feb/2026:20:02:00 +0000] "GET / HTTP/1.1" 200 5']
    [text] = run(log_stats.map_requests, log_stats.reduce_totals, lines, combine=log_stats.reduce_totals)
    totals = {key: json.loads(value) for key, value in (line.split("\t") for line in text.splitlines())}
    assert {key: (value["requests"], value["bytes"]) for key, value in totals.items()} == {
        "total": (3, 105), "hour 2026-10-10T20Z": (3, 105), "malformed": (2, 0), "method GET": (1, 100),
        "method POST": (1, 0), "path /a": (2, 100), "status 200": (1, 100), "status 404": (1, 0), "status 408": (1, 5)}


def test_plan_cuts_large_objects_and_groups_small_ones():
    [first, second] = plan_tasks([StoredObject("b", "large", 100 << 20, "")], 64 << 20)
    assert [(split.start, split.end) for split in first + second] == [(0, 64 << 20), (64 << 20, 100 << 20)]
    small = [StoredObject("b", f"{number:05}", 10, "") for number in range(6400)]
    tasks = plan_tasks(small, 64 << 20)
    assert len(tasks) == 64 and [split.source for task in tasks for split in task] == small


@pytest.mark.parametrize(("size", "slots", "batches"), [(10, 2, 6), (10, 32, 64), (10, 0, 64), (1 << 20, 2, 64)])
def test_small_tasks_are_batched_without_idling_a_slot(size, slots, batches):
    tasks = plan_tasks([StoredObject("b", str(number), size, "") for number in range(64)], 64 << 20)
    found = batch_tasks(tasks, slots)
    assert len(found) == batches and [task for batch in found for task in batch] == tasks


@pytest.mark.parametrize("combined", [False, True])
def test_keys_do_not_share_a_value(combined):
    def count(line):
        one = {"lines": 1}
        return [(word, one) for word in line.split()]

    def add_in_place(_, values):
        for value in values[1:]:
            values[0]["lines"] += value["lines"]
        return values[0]

    assert run(count, add_in_place, ["a b"] * 2, combine=add_in_place if combined else None) == [
        'a\t{"lines":2}\nb\t{"lines":2}\n']


def test_every_function_yields_the_current_state_of_an_object():
    def prefixes(_, items):
        seen = []
        for item in items:
            seen.append(item)
            yield seen

    def letters(line):
        return [("k", letter) for letter in line]

    expected = ['k\t["a"]\nk\t["a","b"]\n']
    assert run(lambda line: (("k", seen) for seen in prefixes("k", line)), lambda _, v: iter(v), ["ab"]) == expected
    assert run(letters, lambda _, values: iter(values), ["ab"], combine=prefixes) == expected
    assert run(letters, prefixes, ["ab"]) == expected
    assert run(lambda _: [("k", b"raw")], lambda _, values: values[0].decode(), ["x"]) == ["k\traw\n"]


def test_result_may_have_keys_of_several_types():
    assert run(lambda _: [("k", 1)], lambda *_: [{"a": {2, 1}, 200: 1, None: 2}], ["x"]) == [
        'k\t[{"null":2,"200":1,"a":[1,2]}]\n']


def test_only_a_string_with_the_text_of_another_key_is_marked():
    keys = [200, "200", "404", None, "null", ("a\tb",), '["a\tb"]']
    lines = "".join(run(lambda _: [(key, 1) for key in keys], lambda *_: 0, ["x"], reducers=3)).splitlines()
    assert {line[:-2] for line in lines} == {"200", r'\"200\"', "404", "null", r'\"null\"', r'["a\tb"]',
                                             r'\"["a\tb"]\"'}
