"""The data that fixtures hold from release 381f71fb on: a node with a join token, an identity provider, a webhook,
replication rules, vector codes, a semantic index, a described mount and an unfinished import from etcd.

make_fixtures.py runs the write functions against the release, and compat_test.py the checks against the current
program. Rules keep their URLs, so the node reaches its webhook and second site by name, through an HTTP proxy.
"""
import contextlib
import datetime
import http.client
import http.server
import json
import pathlib
import random
import ssl
import threading
import time
import urllib.parse

from compat_kit import Cli, cluster_of, pattern, s3_of, s3_variables, start, stop
from embeddings_kit import FakeEmbeddings
from etcd_kit import Gateway
from feed_kit import Receiver, Site
from harness import PATIENCE_S, Etcd, Process, clean_environment, spawn, wait_until
from identity_kit import Signer, SigningKey, b64url, policy, statement
from s3_kit import KEY, S3, SECRET
from search_kit import Search
from services_data import clients_of

VARIANTS = {"site-snapshot": {}, "site-pages": {"state-cache": 0}}
WEBHOOK_HOST, TARGET_HOST = "webhook.invalid", "second-site.invalid"


class Proxy(http.server.ThreadingHTTPServer):
    """Forwards requests to the loopback port that `ports` has for their host. Any other host is down."""
    request_queue_size = 64

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            url = urllib.parse.urlsplit(self.path)
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if (port := self.server.ports.get(url.hostname)) is None:
                self.send_error(503)
                return
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
                connection.request(self.command, self.path.partition(url.netloc)[2], body, dict(self.headers))
                response = connection.getresponse()
                self.send_response_only(response.status)
                for name, value in response.getheaders():
                    if name.lower() not in ("connection", "transfer-encoding"):
                        self.send_header(name, value)
                self.end_headers()
                self.wfile.write(response.read())

        do_DELETE = do_GET = do_HEAD = do_POST = do_PUT = forward

        def log_message(self, *_):
            pass

    def __init__(self):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.ports = {}
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """A node was killed during a request."""


class Installation(contextlib.ExitStack):
    """A node with authentication, its second site, and the outside services that it calls. No node is started yet."""

    def __init__(self, program, cluster_key, **flags):
        super().__init__()
        self.proxy, self.webhook = self.enter_context(Proxy()), self.enter_context(Receiver())
        self.embeddings = self.enter_context(contextlib.closing(FakeEmbeddings()))
        self.cluster = cluster_of(program, 1, s3=True, services=True, **flags, **{
            "cluster-key-file": cluster_key, "search-embeddings-url": self.embeddings.url})
        self.target = cluster_of(program, 1, s3=True)
        self.node = self.cluster.nodes[0]
        self.node.env = clean_environment(http_proxy=f"http://127.0.0.1:{self.proxy.server_port}", no_proxy="",
                                          NO_PROXY="")
        self.site = Site(self.node.s3_port)
        self.cli = Cli(program, self.cluster, SANDSTORE_CLUSTER_KEY_FILE=cluster_key, **s3_variables(self.cluster))

    def connect(self):
        self.proxy.ports = {WEBHOOK_HOST: self.webhook.server_port, TARGET_HOST: self.target.nodes[0].s3_port}


# --- Notifications and replication ------------------------------------------------------------------------------------

# Each bucket has a rule of its name. The root group keeps the journal of the directory, and a range that of the bucket.
SOURCES = {"objects": "s3://objects", "files": ":/files"}
WEBHOOK_TOKEN = "recorded-token"
REPLICAS = {"kept.txt": pattern("kept", 9000), "late.txt": b"late"}


def write_feeds_first(site):
    cli, s3 = site.cli, site.site.s3
    cli("s3", "webhook", "set", "app", f"http://{WEBHOOK_HOST}/events", f"--webhook-token={WEBHOOK_TOKEN}")
    cli("fs", "mkdir", "/files")
    assert s3.serve("files", "/files").status == 200
    s3.put("objects")
    for bucket, source in SOURCES.items():
        s3_of(site.target).put(bucket)
        cli("s3", "events", f"s3://{bucket}", "app", "--suffix=.txt")
        cli("s3", "replicate", "add", bucket, source, f"http://{TARGET_HOST}/{bucket}", "--delete",
            f"--target-access-key={KEY}", f"--target-secret-key={SECRET}")
        s3.put(f"{bucket}/kept.txt", REPLICAS["kept.txt"])
        s3.put(f"{bucket}/removed.txt", "removed")
        site.site.await_feed(bucket, in_sync=True)
        site.webhook.await_keys(f"{bucket}/removed.txt")
    site.proxy.ports = {}
    for bucket in SOURCES:
        s3.put(f"{bucket}/late.txt", REPLICAS["late.txt"])


def write_feeds_second(site):
    for bucket in SOURCES:
        site.site.s3.ok("DELETE", f"{bucket}/removed.txt")


def check_feeds(test, site):
    """The changes of the outage arrive, from the snapshot and from the log, and so do new ones."""
    for bucket in SOURCES:
        test.assertEqual(site.webhook.history(f"{bucket}/late.txt", 1), [("Put", 4)])
        wait_until("the deletion is reported", lambda bucket=bucket: any(
            record["eventName"] == "s3:ObjectRemoved:Delete"
            for record in site.webhook.records(f"{bucket}/removed.txt")))
        added = {"new.bin": b"filtered", "new.txt": b"new"}
        for key, body in added.items():
            site.site.s3.put(f"{bucket}/{key}", body)
        site.webhook.await_keys(f"{bucket}/new.txt")
        site.site.await_feed(bucket, in_sync=True)
        test.assertEqual(Site(site.target.nodes[0].s3_port).contents(bucket), REPLICAS | added)
        test.assertNotIn(f"{bucket}/new.bin", site.webhook.arrivals)
    test.assertEqual(site.webhook.authorization, f"Bearer {WEBHOOK_TOKEN}")


# --- Identities -------------------------------------------------------------------------------------------------------

ISSUER = "https://issuer.invalid"  # The provider has a copy of its keys, so nobody calls it.
KEY_SECRET = "recorded secret"
YEAR_2200 = 7_258_118_400


def write_identities(site):
    """Returns the credentials that the checks show."""
    cli, folder = site.cli, pathlib.Path(site.cluster.folder)
    key = SigningKey(folder, "recorded")
    (folder / "jwks").write_text(json.dumps({"keys": [key.jwk]}))
    (folder / "policy").write_text(json.dumps(policy(statement("Allow", "s3:ListBucket", "objects"))))
    cli("user", "add", "app", "--policies=readwrite")
    for name, flag in ("lister", f"--policy={folder}/policy"), ("expired", "--expires=2020-01-01"):
        cli("key", "add", "app", f"--id={name}", f"--secret={KEY_SECRET}", flag)
    cli("provider", "add", "sso", f"--issuer={ISSUER}", "--audiences=store", f"--jwks={folder}/jwks",
        "--rules=sub=1 => user:app")
    claims = {"iss": ISSUER, "aud": "store", "sub": "1", "exp": YEAR_2200}
    signed = f"{b64url({'alg': 'ES256', 'kid': 'recorded'})}.{b64url(claims)}"
    with clients_of(cli) as clients:
        join_token = clients.console.ok("POST", "/access/tokens", {"ttl_seconds": 365 * 86_400})
    return {"id_token": f"{signed}.{b64url(key.sign('ES256', signed.encode()))}", "join_token": join_token}


def check_identities(test, site, credentials):
    port = site.node.s3_port
    for key, request, status in (("lister", "GET objects", 200), ("lister", "PUT objects/a", 403),
                                 ("expired", "GET objects", 400)):
        test.assertEqual(S3(port, key, KEY_SECRET).ask(*request.split()).status, status)
    temporary = Signer(port).assume(WebIdentityToken=credentials["id_token"])
    test.assertEqual(temporary.get("objects/kept.txt").body, REPLICAS["kept.txt"])


def check_join_token(test, site, credentials):
    """Restarts the node with TLS, which joining needs. A token lasts at most a year. After that, the node still tells
    it from a wrong one, because it reports the expiry only to a client that has the secret."""
    token, certs = credentials["join_token"], f"{site.cluster.folder}/certs"
    stop(site.cluster)
    site.cli("cert", "ca", f"--dir={certs}")
    site.cli("cert", "node", f"--dir={certs}", "--node-id=node-1", "--hosts=127.0.0.1")
    site.node.flags.update({"tls-ca": f"{certs}/ca.crt", "tls-ca-key-file": f"{certs}/ca.key",
                            "tls-cert": f"{certs}/node-1.crt", "tls-key": f"{certs}/node-1.key"})
    site.node.start()
    with contextlib.closing(Search(site.node.http_port, ssl.create_default_context(cafile=f"{certs}/ca.crt"))) as https:
        def join(secret):
            return https.request("POST", "/join", {"node_id": "node-1", "address": site.node.address},
                                 Authorization=f"Bearer {token['id']}:{secret}").raw.decode()
        wait_until("the node is ready", lambda: https.request("GET", "/readyz").status == 200)
        test.assertIn("is wrong", join(token["secret"][::-1]))
        is_valid = time.time() < datetime.datetime.fromisoformat(token["expires"]).timestamp()
        test.assertIn("already has this --node-id" if is_valid else f"expired at {token['expires']}",
                      join(token["secret"]))


# --- Vector codes and a semantic index --------------------------------------------------------------------------------

SPACES = ("l2", "cosinesimil", "innerproduct")  # Each has its own kind of codes.
VECTORS, DIMENSIONS = 1024, 32  # The smallest segment that gets codes.
PENDING = "See the doctor."


def vector(number):
    """All have the same length, so each is its own nearest neighbour in every space."""
    return [byte % 2 * 2 - 1 for byte in random.Random(number).randbytes(DIMENSIONS)]


def write_vectors(site):
    with clients_of(site.cli) as clients:
        fields = {space: {"type": "knn_vector", "dimension": DIMENSIONS, "space_type": space} for space in SPACES}
        clients.search.ok("PUT", "/vectors", {"settings": {"number_of_shards": 1, "number_of_replicas": 0},
                                              "mappings": {"properties": fields}})
        clients.search.load("vectors", {number: dict.fromkeys(SPACES, vector(number)) for number in range(VECTORS)})
        clients.search.ok("POST", "/vectors/_forcemerge?max_num_segments=1")
        clients.search.flush("vectors")


def check_vectors(test, site):
    with clients_of(site.cli) as clients:
        clients.search.await_green("vectors")
        for space in SPACES:
            for number in range(0, VECTORS, 93):
                found = clients.search.ok("POST", "/vectors/_search", {
                    "query": {"knn": {space: {"vector": vector(number), "k": 1}}}})
                test.assertEqual([hit["_id"] for hit in found["hits"]["hits"]], [str(number)], space)


def write_semantic(site):
    cli = site.cli
    cli("fs", "mkdir", "/notes")
    cli.put("/notes/garage", b"The car needs new brakes.")
    cli.put("/notes/kennel", b"The dog sleeps.")
    cli("index", "attach", "/notes", "--semantic", "--wait")
    site.embeddings.is_down = True
    cli.put("/notes/pending", PENDING.encode())
    wait_until("the file is pending", lambda: b"waiting for vectors: 1" in cli("index", "status"))


def check_semantic(test, site):
    """Only the pending file is embedded: the others keep their vectors."""
    cli = site.cli
    cli("index", "status", "--wait")
    test.assertEqual(site.embeddings.texts, [PENDING])
    test.assertIn(b"passage: The car needs new brakes.", cli("search", "-n1", "automobile"))
    test.assertEqual(cli("search", "-l", "-n1", "physician"), b"/notes/pending\n")


# --- An import from etcd that has not been switched -------------------------------------------------------------------

def start_etcd(site):
    """Starts the same etcd every time: its cluster ID is a hash of the advertised peer URL, which nobody calls."""
    etcd = Etcd(site.cluster.folder)
    etcd.command += ["--initial-advertise-peer-urls=http://etcd.invalid:2380", "--heartbeat-interval=20",
                     "--initial-cluster=etcd=http://etcd.invalid:2380", "--election-timeout=200"]
    site.callback(etcd.kill)
    source = site.enter_context(contextlib.closing(Gateway(etcd.start().port)))
    for value in "12":
        source.put("imported", value)
    return source, ("migrate", f"--from-etcd={etcd.endpoint}")


def write_import(site):
    _, migrate = start_etcd(site)
    follower = Process("migrate", [site.cli.program, *migrate], f"{site.cluster.folder}/migrate.log",
                       site.cli.environment()).start()
    try:
        wait_until("the copy is verified", lambda: "Following changes" in follower.log())
    finally:
        follower.kill()
    assert b"keyspace3" in site.cli("kv", "get", "--table=etcd.keyspace", "m")


def check_import(test, site):
    with clients_of(site.cli) as clients:
        wait_until("the keyspace refuses clients",
                   lambda: "being imported" in clients.etcd.request("GET", "/health")[1]["reason"])
        source, migrate = start_etcd(site)
        source.put("later", "3")
        site.cli(*migrate, "--switch")
        clients.etcd.await_healthy()
        for key in ("imported", "later"):
            test.assertEqual(clients.etcd.get(key), source.get(key))


# --- All kinds --------------------------------------------------------------------------------------------------------

MOUNT_HOST = "recorded-host"


def write_mount(site):
    """Needs root."""
    mount = spawn(["unshare", "--uts", "--mount", "sh", "-c", f'hostname {MOUNT_HOST}; exec "$@"', "-",
                   site.cli.program, "mount", "-f", site.cluster.servers(), "/mnt"], env=site.cli.environment())
    try:
        wait_until("the mount is described", lambda: MOUNT_HOST.encode() in site.cli("cluster", "mounts"))
    finally:
        mount.kill()
        mount.wait()


def write_site(site, *backup):
    """Starts the nodes, runs `backup create` with these arguments, and returns what write_identities() does."""
    start(site.target)
    start(site.cluster)
    site.connect()
    write_feeds_first(site)
    credentials = write_identities(site)
    write_semantic(site)
    site.cli("backup", "create", "--identities", *backup)  # Backups hold no codes.
    write_vectors(site)
    write_import(site)
    write_mount(site)
    site.cli("cluster", "snapshot")
    write_feeds_second(site)
    return credentials


def check_site(test, site, credentials):
    start(site.target)
    site.connect()
    start(site.cluster)
    test.assertIn(MOUNT_HOST.encode(), site.cli("cluster", "mounts"))
    check_identities(test, site, credentials)
    for check in (check_vectors, check_import, check_semantic, check_feeds):
        check(test, site)
    site.cli("fsck")
    check_join_token(test, site, credentials)


def check_restored_site(test, site, credentials):
    """The rules are restored, but must not write to a second site that may be newer."""
    check_identities(test, site, credentials)
    check_semantic(test, site)
    for bucket in SOURCES:
        site.site.await_feed(bucket, state="stopped")
    site.site.await_feed("app", "webhook", state="stopped")
