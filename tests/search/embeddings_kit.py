"""A stand-in for an OpenAI-compatible embeddings server. Texts are close if they share words or synonyms."""
import http.server
import json
import re
import select
import threading
import time
import zlib

SYNONYMS = {"automobile": "car", "physician": "doctor", "puppy": "dog", "silica": "quartz"}
PROBE = "Seven boats left the harbor at dawn."


def vector_of(text, dimension=256, salt=""):
    vector = [0.0] * dimension
    vector[0] = 0.01
    for word in set(re.findall(r"\w+", text.lower())):
        vector[zlib.crc32((salt + SYNONYMS.get(word, word)).encode()) % dimension] += 1
    return vector


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        server = self.server
        texts = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["input"]
        words = set(re.findall(r"\w+", " ".join(texts)))
        if "SLOW" in words:
            server.held.append(texts)
            server.release.wait()
        if server.load_s:  # As Ollama does, it gives up loading the model if the client leaves.
            if select.select([self.connection], [], [], server.load_s)[0]:
                return
            server.load_s = 0
        if "BUSY" in words:
            server.busy_times.append(time.monotonic())
        if "BUSY" in words and len(server.busy_times) == 1:
            self.respond(429, {}, retry_after=server.retry_after())
        elif server.is_silent or "HANG" in words:
            server.is_hanging = True
            self.rfile.read()  # Until the node closes the connection.
        elif (self.path, self.headers["Authorization"]) != ("/v1/embeddings", server.authorization):
            self.respond(401, {})
        elif server.is_down or "UNLUCKY" in words:
            self.respond(503, {})
        elif "POISON" in words or max(len(text.encode()) for text in texts) > server.bytes_max:
            self.respond(500, {"error": {"message": "input is too large"}})  # As llama.cpp does.
        else:
            server.texts += [text for text in texts if PROBE not in text and "NAN" not in text]
            server.batches.append(texts)
            data = [{"index": index, "embedding": [None] if "NAN" in text else vector_of(text, **server.model)}
                    for index, text in enumerate(texts)]
            self.respond(200, {"data": data[::-1]})

    def respond(self, status, body, retry_after=None):
        self.send_response(status)
        if retry_after:
            self.send_header("Retry-After", retry_after)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_):
        pass


class FakeEmbeddings(http.server.ThreadingHTTPServer):
    """`texts` are those that it has embedded, without probes. `held` are SLOW requests, which wait for `release`."""

    request_queue_size = 64

    def __init__(self, key=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.authorization = key and f"Bearer {key}"
        self.reset()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def reset(self):
        self.texts, self.model, self.bytes_max = [], {}, 2000
        self.held, self.release = [], threading.Event()
        self.batches, self.busy_times, self.retry_after, self.load_s = [], [], lambda: None, 0
        self.is_down = self.is_silent = self.is_hanging = False

    def close(self):
        self.shutdown()
        self.server_close()
