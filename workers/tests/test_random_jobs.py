"""Seeded random jobs give the same result as a dict in memory."""
import collections
import dataclasses
import json
import random
from datetime import date
from decimal import Decimal

import pytest
from kit import map_step, reduce_step

from sandstore_workers.task import mapper, shuffle

Pair = collections.namedtuple("Pair", "name size")


@dataclasses.dataclass(frozen=True)
class Shop:
    number: int


# Each gives the nth object of a kind, and its form in JSON Lines.
KINDS = [lambda n: (1, 1), lambda n: (n, n), lambda n: (str(n), str(n)), lambda n: (None, None),
         lambda n: (f"é\t{n}\n" * n,) * 2, lambda n: (Decimal(f"{n}.10"), Decimal(f"{n}.10")),
         lambda n: (date(2000 + n, 1, 2), f"{2000 + n}-01-02"), lambda n: (("a", n), ["a", n]),
         lambda n: (Pair("b", n), {"name": "b", "size": n}), lambda n: (Shop(n), {"number": n})]


@pytest.mark.parametrize("seeds", [range(30), pytest.param(range(30, 1000), marks=pytest.mark.slow)])
def test_random_job_equals_the_job_in_memory(monkeypatch, seeds):
    for seed in seeds:
        draw = random.Random(seed)
        monkeypatch.setattr(mapper, "BUFFER_BYTES_MAX", draw.choice([20, 3000, 1 << 20]))
        monkeypatch.setattr(shuffle, "MERGE_BYTES_MAX", draw.choice([1, 9000, 1 << 20]))
        monkeypatch.setattr(shuffle, "BLOCK_BYTES", draw.choice([100, 1 << 16]))
        keys, values, spread = draw.sample(KINDS, 4), [KINDS[0], *draw.sample(KINDS, 2)], draw.randint(1, 30)
        tasks = [[(draw.choice(keys)(draw.randrange(spread)), draw.choice(values)(draw.randrange(50)))
                  for _ in range(draw.randrange(60))] for _ in range(draw.randint(1, 4))]
        expected = {}
        for (key, key_form), (_, value_form) in (pair for task in tasks for pair in task):
            expected.setdefault(key, {"key": key_form, "value": []})["value"].append(value_form)

        reducers, combine = draw.randint(1, 3), draw.choice([None, lambda _, items: iter(items)])
        outputs = [map_step(lambda pair: [(pair[0][0], pair[1][0])], task, reducers, combine, "jsonl")
                   for task in tasks]
        files = [reduce_step(lambda _, items: list(items), [run for output in outputs for run in output[index]],
                             "jsonl", draw.random() < 0.5, combine) for index in range(reducers)]
        rows = [json.loads(line, parse_float=Decimal) for line in b"".join(files).splitlines()]
        assert sorted(rows, key=repr) == sorted(expected.values(), key=repr), seed
