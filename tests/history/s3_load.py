"""chaos_load for S3: the same arguments and the same history (history.h), of objects. S3_PORTS: where the nodes are."""
import http.client
import itertools
import os
import random
import sys
import threading
import time

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "s3"))
from s3_kit import S3, wait_until  # noqa: E402

PORTS = [int(port) for port in os.environ["S3_PORTS"].split(",")]
MODE, HISTORY = sys.argv[1:3]
SETTINGS = {name: int(value) for name, value in (word.split("=") for word in sys.argv[3:])}
KEYS, OPERATIONS_OF_DIRECTORY, TIMEOUT_S = 3, 60, 4
numbers, lock, over = itertools.count(1), threading.RLock(), threading.Event()
history = open(HISTORY, "a", buffering=1)


def note(what, *words):
    with lock:
        print(what, time.monotonic_ns() // 1000, *words, file=history)


def content_of(token):
    """Every other one is too long for a row."""
    return b"%09d " % token * (3000 if token % 2 else 5)


def connect(dice):
    s3 = S3(dice.choice(PORTS))
    s3.connection.timeout = TIMEOUT_S
    return s3


def record(number, ask, meaning=lambda answer: ["ok"]):
    try:
        answer = ask()
        known = {412: "exists", 503: "unknown", 507: "unknown"}
        if answer.outcome() == "403 RequestTimeTooSkewed":  # A clock fault of over 15 minutes. It must have no effect.
            known[403] = "fail"
        outcome = (meaning(answer) if answer.outcome() in ("200", "404 NoSuchKey") else
                   [known.get(answer.status, "absurd"), answer.outcome(), answer.one("Message")])
    except ConnectionRefusedError:
        outcome = ["fail"]
    except (OSError, http.client.HTTPException):
        outcome = ["unknown"]
    note(outcome[0], number, *outcome[1:])


def token_in(answer):
    if answer.status == 404:
        return ["ok", "-"]
    is_whole = answer.body[:9].isdigit() and answer.body == content_of(int(answer.body[:9]))
    return ["ok", int(answer.body[:9])] if is_whole else ["absurd", "bytes that nobody has put"]


def next_directory(client, group, turns):
    """The checker knows files, made before they are written: to it a key without an object is an empty one."""
    with lock:
        directory, turn = divmod(next(turns), OPERATIONS_OF_DIRECTORY)
        for key in range(KEYS if turn == 0 else 0):
            note("invoke", number := next(numbers), client, f"chaos/{group}-{directory}", "create", key)
            note("ok", number)
    return f"chaos/{group}-{directory}"


def race(client, dice, group, turns):
    directory, number = next_directory(client, group, turns), next(numbers)
    key, s3 = dice.randrange(KEYS), connect(dice)
    if dice.random() < 0.5:
        note("invoke", number, client, directory, "write", key, len(content_of(number)))
        record(number, lambda: s3.ask("PUT", f"{directory}/{key}", None, content_of(number)))
    else:
        note("invoke", number, client, directory, "read", key)
        record(number, lambda: s3.ask("GET", f"{directory}/{key}"), token_in)


def make(client, dice, journal):
    number = next(numbers)
    note("invoke", number, client, journal, "make", number)
    record(number, lambda: connect(dice).ask("PUT", f"{journal}/{number}", None, content_of(number), if_none_match="*"))


def be_client(client, step, *arguments):
    dice = random.Random(f"{SETTINGS['seed']} {client}")
    while not over.wait(dice.random() * SETTINGS["pause_ms"] / 500):
        step(client, dice, *arguments)


def run():
    wait_until("there is a bucket", lambda: S3(PORTS[0]).ask("PUT", "chaos").status in (200, 409))
    work = [(race, group, itertools.count()) for group in range(SETTINGS["groups"])] * SETTINGS["clients"]
    work += [(make, f"chaos/j{journal}") for journal in range(SETTINGS["journals"])]
    for client, what in enumerate(work):
        threading.Thread(target=be_client, args=(client, *what)).start()
    sys.stdin.read()
    over.set()


def final():
    s3 = S3(PORTS[0])
    for prefix in s3.keys("chaos", prefix="j", delimiter="/"):
        there = [int(key[len(prefix):]) for key in s3.keys("chaos", prefix=prefix)]
        whole = [str(number) for number in there if s3.get(f"chaos/{prefix}{number}").body == content_of(number)]
        note("final", "make", f"chaos/{prefix[:-1]}", ",".join(whole) or "-")


{"run": run, "final": final}[MODE]()
