"""A collection that a combine function returns is one value. A job that means several is refused, never wrong."""
import collections
import functools
import heapq
import itertools
import json
import operator
import random

import pytest
from kit import map_step, reduce_step

from sandstore_workers.task import TaskError

NUMBERS = [0, 1, 1, 2, 7, -3, 40]
FLOATS = [0.1, 0.2, 0.7, 1e9, 2.5]
NAMES = ["ann", "bob", "cy", "dee", "x", "Ann"]
PAIRS = [("ann", 1), ("bob", 2), ("cy", 2)]


class Visit:
    def __init__(self, number):
        self.number = number


def run(tasks, combine, reduce, stream_values=False):
    """Each task is a list of values of the only key."""
    def combiner(_, values):
        return combine(values)

    runs = [run for task in tasks for run in map_step(lambda value: [("k", value)], task, combine=combiner)[0]]
    line = reduce_step(lambda _, values: reduce(values), runs, "jsonl", stream_values, combiner)
    return json.loads(line)["value"] if line else None


def random_tasks(pool):
    draw = random.Random(1)
    yield from ([pool], [pool[:1]], [pool[:1], pool[1:2]])
    for _ in range(25):
        yield [draw.choices(pool, k=draw.randint(1, 5)) for _ in range(draw.randint(1, 3))]


def as_json(value):
    return json.loads(json.dumps(value))


def flat(collections_):
    return list(itertools.chain.from_iterable(collections_))


def sum_and_count(values):
    pairs = [value if isinstance(value, tuple) else (value, 1) for value in values]
    return tuple(map(sum, zip(*pairs, strict=True)))


def merge_in_place(sets):
    for other in sets[1:]:
        sets[0] |= other
    return sorted(sets[0])


def mean(values):
    return sum(values) / len(values)


def distinct(values):
    return len(set(values))


@pytest.mark.parametrize(("pool", "combine", "reduce", "expected"), [
    (NUMBERS, lambda v: (sum(v), len(v)), lambda v: sum(s for s, _ in v) / sum(n for _, n in v), mean),
    (NUMBERS, lambda v: [sum(v), len(v)], lambda v: sum(p[0] for p in v) / sum(p[1] for p in v), mean),
    (NUMBERS, sum_and_count, lambda v: operator.truediv(*sum_and_count(v)), mean),
    (FLOATS, sum_and_count, lambda v: operator.truediv(*sum_and_count(v)), mean),
    ([(4, 1), (2, 1)], sum_and_count, sum_and_count, sum_and_count),
    (NUMBERS, lambda v: (min(v), max(v)), lambda v: max(flat(v)) - min(flat(v)), lambda v: max(v) - min(v)),
    (NAMES, lambda v: (min(v), max(v)), lambda v: [min(p[0] for p in v), max(p[-1] for p in v)],
     lambda v: [min(v), max(v)]),
    (NUMBERS, lambda v: heapq.nlargest(2, v), lambda v: heapq.nlargest(2, flat(v)), lambda v: heapq.nlargest(2, v)),
    (PAIRS, lambda v: heapq.nlargest(2, v), lambda v: [repr(item) for item in sorted(flat(v), key=repr)[-1:]],
     lambda v: [repr(max(v))]),
    (NUMBERS, lambda v: [n for n in v if n > 1], lambda v: sum(map(len, v)), lambda v: sum(n > 1 for n in v)),
    (NAMES, set, lambda v: len(set().union(*v)), distinct),
    (NAMES, set, merge_in_place, lambda v: sorted(set(v))),
    (NAMES, lambda v: tuple(set(v)), lambda v: ",".join(sorted(set(flat(v)))), lambda v: ",".join(sorted(set(v)))),
    (NAMES, list, lambda v: functools.reduce(operator.add, v), list),
    (NAMES, list, lambda v: sum(map(len, v)), len),
    (NAMES, lambda v: list(collections.Counter(v).items()), lambda v: sum(n for _, n in flat(v)), len),
    ([{"a", "b"}, {"b"}, set()], lambda v: set.intersection(*v), lambda v: len(set.intersection(*v)),
     lambda v: len(set.intersection(*v))),
])
def test_collection_that_is_meant_as_one_value_is_reduced(pool, combine, reduce, expected):
    for tasks in random_tasks(pool):
        result, wanted = run(tasks, combine, reduce), as_json(expected(flat(tasks)))
        assert result == (pytest.approx(wanted) if isinstance(wanted, float) else wanted), tasks


@pytest.mark.parametrize(("pool", "combine", "reduce"), [
    *((pool, lambda v, kind=kind: kind(set(v)), distinct) for pool in (NAMES, NUMBERS, PAIRS)
      for kind in (tuple, list, set, frozenset)),
    (NAMES, lambda v: tuple(name.lower() for name in set(v)), lambda v: len({str(name).lower() for name in v})),
    (NAMES, lambda v: tuple(set(v)), lambda v: len({name[0] for name in v})),
    (NAMES, lambda v: tuple(set(v)), lambda v: sorted(set(v))),
    (NAMES, lambda v: tuple(set(v)), lambda v: distinct(v) > 3),
    (NAMES, list, len),
    (NAMES, lambda v: [min(v)], min),
    (NUMBERS, lambda v: [max(v)], lambda v: {"largest": max(v)}),
    (NUMBERS, lambda v: [sum(v)], sum),
    (NUMBERS, lambda v: sorted(v)[:2], lambda v: sorted(v)[:2]),
    (NUMBERS, lambda v: [n for n in v if n > 1], lambda v: sum(n not in (0, 1, -3) for n in v) or None),
    (PAIRS, lambda v: heapq.nlargest(2, v), lambda v: heapq.nlargest(2, v)),
    ([Visit(1), Visit(2)], lambda v: [Visit(visit.number) for visit in v], len),
])
def test_collection_that_is_meant_as_several_values_is_right_or_refused(pool, combine, reduce):
    refusals = []
    for tasks in random_tasks(pool):
        expected = as_json(reduce(flat(tasks)))
        assert run(tasks, lambda values: iter(combine(values)), reduce) == expected
        try:
            assert run(tasks, combine, reduce) == expected, tasks
        except TaskError as error:
            refusals.append(str(error))
    assert refusals and all("for the key 'k'" in text and "yield from" in text for text in refusals)


def test_streamed_values_cannot_be_checked():
    assert run([[1, 2]], lambda v: (sum(v), len(v)), list, stream_values=True) == [[3, 2]]
    with pytest.raises(TaskError, match="--stream-values.*yield from"):
        run([[1, 2]], set, list, stream_values=True)
