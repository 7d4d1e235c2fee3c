"""Runs in the client pod. Each line of stdin is a JSON list, a method of Load and its arguments, and gets one line of
JSON in response: {"result": ...} or {"error": "..."}."""
import json
import random
import sys
import threading
import time
import traceback

from stores import HOST, KEY, SECRET, STORES, Retry, Search, connect

# Longer than a cluster takes to be uninstalled and installed again.
RETRY_FOR_S = 300


def retrying(request, *arguments):
    deadline = time.monotonic() + RETRY_FOR_S
    while True:
        try:
            return request(*arguments)
        except Retry:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


class Load:
    def __init__(self):
        self.acknowledged = dict.fromkeys(STORES, 0)
        self.longest_s = dict.fromkeys(STORES, 0.0)
        self.failures = []

    def start(self):
        for name in STORES:
            threading.Thread(target=self._run, args=(name,), daemon=True).start()

    def _run(self, name):
        store = STORES[name]()
        try:
            retrying(store.create)
            while True:
                began = time.monotonic()
                retrying(store.write, self.acknowledged[name])
                self.acknowledged[name] += 1
                retrying(store.read, random.randrange(self.acknowledged[name]))
                self.longest_s[name] = max(self.longest_s[name], round(time.monotonic() - began, 1))
                time.sleep(store.pause_s)
        except Exception as error:
            self.failures.append(f"{name}: {error!r}")

    def progress(self):
        """The number of acknowledged writes of each store. Fails if any request has failed."""
        assert not self.failures, self.failures
        return self.acknowledged

    def take_longest(self):
        """The longest write and read of each store since the last call, in seconds and with their retries."""
        longest, self.longest_s = self.longest_s, dict.fromkeys(STORES, 0.0)
        return longest

    @staticmethod
    def verify(counts):
        for name, count in counts.items():
            retrying(STORES[name]().verify, count)

    @staticmethod
    def search(method, path, document=None):
        return retrying(Search().call, method, path, document)

    @staticmethod
    def get(port, path, host=HOST, as_root=False):
        """[status, body], without retries."""
        connection = connect(host, port)
        connection.request("GET", path, headers={"authorization": f"Bearer {KEY}:{SECRET}"} if as_root else {})
        response = connection.getresponse()
        return [response.status, response.read().decode()]


def main():
    load = Load()
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        try:
            response = {"result": getattr(load, method)(*arguments)}
        except Exception:
            response = {"error": traceback.format_exc()}
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
