"""chaos_load for search: the same arguments and history (history.h), of documents. SEARCH_PORTS lists the nodes."""
import http.client
import itertools
import os
import random
import sys
import threading
import time

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "search"))
from search_kit import Search, ndjson, wait_until  # noqa: E402

PORTS = [int(port) for port in os.environ["SEARCH_PORTS"].split(",")]
MODE, HISTORY = sys.argv[1:3]
SETTINGS = {name: int(value) for name, value in (word.split("=") for word in sys.argv[3:])}
KEYS, OPERATIONS_PER_DIRECTORY, TIMEOUT_S, BULK_ITEMS_MAX, PAGE_HITS = 3, 60, 4, 5, 2000
# Odd journals have three data replicas, and the other indices two and a witness.
JOURNALS = {f"journal-{number}": 1 + number % 2 for number in range(SETTINGS.get("journals", 0))}
numbers, lock, over = itertools.count(1), threading.RLock(), threading.Event()
history = open(HISTORY, "a", buffering=1)  # noqa: SIM115


def note(what, *words):
    with lock:
        print(what, time.monotonic_ns() // 1000, *words, file=history)


def document_of(token):
    """Some documents add a field, which needs the catalog."""
    return {"token": token, "text": f"document {token} " * (1 + token % 50), f"field-{token // 500 % 500}": token}


def ask(dice, method, path, body=None):
    """Returns the response, or the outcome of a request without one."""
    search = Search(dice.choice(PORTS))
    search.connection.timeout = TIMEOUT_S
    try:
        return search.request(method, path, body)
    except ConnectionRefusedError:
        return "fail"
    except (OSError, http.client.HTTPException):
        return "unknown"
    finally:
        search.close()


def outcome_of(status, body):
    """The checker verifies that a write which is reported as not applied never appears."""
    if status in (200, 201):
        return ["ok"]
    reason = " ".join(str(body.get("error", body)).split())
    if "outcome is unknown" in reason:
        return ["unknown", reason]
    return [{409: "exists", 429: "fail", 503: "fail"}.get(status, "absurd"), status, reason]


def record(number, response, meaning=outcome_of):
    outcome = [response] if isinstance(response, str) else meaning(response.status, response.body)
    note(outcome[0], number, *outcome[1:])


def token_in(status, body):
    if "found" not in body:
        return outcome_of(status, body)
    if not body["found"]:
        return ["ok", "-"]
    token = body["_source"].get("token", 0)
    return ["ok", token] if body["_source"] == document_of(token) else ["absurd", "a document that nobody wrote"]


def next_directory(client, group, turns):
    """The checker models files that are created before they are written, so a missing document is an empty file."""
    with lock:
        directory, turn = divmod(next(turns), OPERATIONS_PER_DIRECTORY)
        for key in range(KEYS if turn == 0 else 0):
            note("invoke", number := next(numbers), client, f"{group}-{directory}", "create", key)
            note("ok", number)
    return f"{group}-{directory}"


def race(client, dice, group, turns):
    directory, number, key = next_directory(client, group, turns), next(numbers), dice.randrange(KEYS)
    path = f"/races/_doc/{directory}-{key}"
    if dice.random() < 0.5:
        note("invoke", number, client, directory, "write", key, 1)
        record(number, ask(dice, "PUT", path, document_of(number)))
    else:
        note("invoke", number, client, directory, "read", key)
        record(number, ask(dice, "GET", path), token_in)


def create(client, dice, journal):
    """One bulk request. Half of the ids are generated, so a write that is applied twice can appear twice."""
    batch = [next(numbers) for _ in range(dice.randint(1, BULK_ITEMS_MAX))]
    lines = []
    for number in batch:
        note("invoke", number, client, journal, "make", number)
        lines += [{"create": {"_id": str(number)} if number % 2 else {}}, document_of(number)]
    response = ask(dice, "POST", f"/{journal}/_bulk", ndjson(*lines))
    for position, number in enumerate(batch):
        if isinstance(response, str) or response.status != 200:
            record(number, response)
        else:
            item = response.body["items"][position]["create"]
            record(number, response._replace(status=item["status"], body=item))


def maintain(_client, dice):
    """Faults also hit flushes, merges and searches."""
    ask(dice, "POST", dice.choice(["/_flush", "/_refresh", "/_search?q=document", "/_forcemerge?max_num_segments=2"]))
    over.wait(0.5)


def be_client(client, step, *arguments):
    dice = random.Random(f"{SETTINGS['seed']} {client}")
    try:
        while not over.wait(dice.random() * SETTINGS["pause_ms"] / 500):
            step(client, dice, *arguments)
    except Exception as error:
        sys.excepthook(type(error), error, error.__traceback__)
        os._exit(1)


def run():
    search = Search(PORTS[0]).await_ready()
    for index, replicas in {"races": 1, **JOURNALS}.items():
        search.ok("PUT", f"/{index}", {"settings": {"number_of_shards": 2, "number_of_replicas": replicas}})
    work = [(race, group, itertools.count()) for group in range(SETTINGS["groups"])] * SETTINGS["clients"]
    work += [(create, journal) for journal in JOURNALS] + [(maintain,)]
    for client, what in enumerate(work):
        threading.Thread(target=be_client, args=(client, *what)).start()
    sys.stdin.read()
    over.set()


def tokens_in(search, index, preference):
    """The intact documents that a search finds on the preferred replicas."""
    tokens = []
    response = search.ok("POST", f"/{index}/_search?scroll=1m&preference={preference}",
                         {"query": {"match": {"text": "document"}}, "size": PAGE_HITS, "sort": ["_doc"]})
    while True:
        assert response["_shards"]["failed"] == 0, response["_shards"]
        sources = [hit["_source"] for hit in response["hits"]["hits"]]
        if not sources:
            return tokens
        tokens += [source["token"] for source in sources if source == document_of(source["token"])]
        response = search.ok("POST", "/_search/scroll", {"scroll": "1m", "scroll_id": response["_scroll_id"]})


def final():
    """Reads every data replica of every shard. They must agree."""
    search = Search(PORTS[0])

    def are_all_replicas_started():
        health = search.request("GET", "/_cluster/health").body
        return health.get("status") == "green" or (len(PORTS) < 3 and health.get("initializing_shards") == 0)
    wait_until("all replicas are started", are_all_replicas_started, 120)
    search.ok("POST", "/_refresh")
    copies = {}
    for row in search.ok("GET", "/_cat/shards/journal-*?format=json"):
        if row["node"]:
            tokens = sorted(tokens_in(search, row["index"], f"_shards:{row['shard']}%7C_only_nodes:{row['node']}"))
            first = copies.setdefault(row["index"], {}).setdefault(row["shard"], tokens)
            assert tokens == first, f"the replica {row} differs from another one in {set(tokens) ^ set(first)}"
    for index, shards in copies.items():
        note("final", "make", index, ",".join(map(str, itertools.chain(*shards.values()))) or "-")


{"run": run, "final": final}[MODE]()
