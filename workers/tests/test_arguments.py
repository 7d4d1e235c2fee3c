"""Sizes are written as for the sandstore command."""
from sandstore_workers import arguments


def test_size_accepts_fractions_and_every_unit():
    sizes = {"70": 70, "10 GB": 10 << 30, "1.5GiB": 3 << 29, "64Mi": 64 << 20, "1t": 1 << 40, "0.0001K": 1}
    assert {text: arguments.size(text) for text in sizes} == sizes
