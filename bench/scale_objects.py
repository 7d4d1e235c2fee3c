"""The client of bench/scale for objects, with the actions and the key layout of scale_load.cc."""
import base64
import json
import random
import sys
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus

from s3_kit import S3

OBJECT_BYTES = 200
BATCH_ITEMS = 100


def key_of(item: int) -> str:
    return f"{item // 1000 * 0x9E3779B97F4A7C15 % 2**64:016x}/{item % 1000:03}"


def content_of(item: int) -> bytes:
    return str(item).encode().ljust(OBJECT_BYTES, b"v")


def send_batch(s3: S3, writes: bool, items: range) -> None:
    data = {key_of(item): base64.b64encode(content_of(item)).decode() for item in items}
    steps = [{"put": key, "data": value} if writes else {"get": key} for key, value in data.items()]
    answer = s3.batch("scale", *steps)
    if answer.status == HTTPStatus.CONFLICT and len(items) > 1:  # The keys are in two ranges.
        send_batch(s3, writes, items[:len(items) // 2])
        send_batch(s3, writes, items[len(items) // 2:])
    elif answer.status != HTTPStatus.OK:
        sys.exit(f"bench/scale: the batch at {key_of(items[0])} failed: {answer.body.decode()}")
    elif not writes and {found["key"]: found.get("data") for found in json.loads(answer.body)} != data:
        sys.exit(f"bench/scale: wrong content in the batch at {key_of(items[0])}")


def run(port: int, action: str, first: int, second: int) -> None:
    def thousand(number: int) -> None:
        client = S3(port)
        for item in range(1000 * number, 1000 * (number + 1), BATCH_ITEMS):
            send_batch(client, action == "fill", range(item, item + BATCH_ITEMS))

    if action in ("fill", "verify"):
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(thousand, range(first, second)))
        return
    s3 = S3(port)
    for item in random.choices(range(1000 * first), k=second):
        if action == "write":
            s3.put(f"scale/{key_of(item)}", content_of(item))
        elif s3.get(f"scale/{key_of(item)}").body != content_of(item):
            sys.exit(f"bench/scale: wrong content in {key_of(item)}")
