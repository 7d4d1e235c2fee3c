"""Hosts for `sandstore init` and `join`: each is a directory and five ports on loopback."""
import http.client
import json
import ssl
import tempfile
from pathlib import Path

from access_kit import settings_in
from harness import PATIENCE_S, SANDSTORE, ClusterTest, Process, clean_environment, data_parent, free_port, run

LISTENERS = ("listen", "http-listen", "s3-listen", "etcd-api-listen", "search-listen")


def output_of(done):
    assert done.returncode == 0, f"{done.args}: {done.stdout}{done.stderr}"
    return done.stdout


def bearer(key):
    return f"Bearer {key['SANDSTORE_ACCESS_KEY']}:{key['SANDSTORE_SECRET_KEY']}"


class Host(Process):
    def __init__(self, parent, name):
        self.folder = parent / name
        self.etc, self.data = self.folder / "etc", self.folder / "data"
        self.etc.mkdir(parents=True)
        self.settings = self.etc / "sandstore.env"
        self.ports = {flag: free_port() for flag in LISTENERS}
        super().__init__(name, [SANDSTORE, "node", f"--settings-file={self.settings}"], parent / f"{name}.log")

    def address(self, listener="listen"):
        return f"127.0.0.1:{self.ports[listener]}"

    def ask(self, *words, input="", **variables):
        return run([SANDSTORE, *words, f"--settings-file={self.settings}"], input=input, text=True,
                   env=clean_environment(**variables), timeout=5 * PATIENCE_S)

    def ok(self, *words, **options):
        return output_of(self.ask(*words, **options))

    def set_up(self, command, *words, **options):
        listeners = [f"--{flag}={self.address(flag)}" for flag in LISTENERS]
        return self.ask(command, f"--node-id={self.name}", f"--data-dir={self.data}", *listeners, *words, **options)

    def serve(self):
        self.start().ok("health", f"--wait={2 * PATIENCE_S}")
        return self

    def token(self, *flags):
        return self.ok("token", "create", *flags).strip()

    def user(self, name, *flags):
        self.ok("user", "add", name, *flags)
        return settings_in(self.ok("key", "add", name))

    def files(self):
        return {path: path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}

    def audit(self, **wanted):
        lines = (self.etc / "log/audit").read_text().split("\n")[:-1]
        return [line for line in map(json.loads, lines) if wanted.items() <= line.items()]

    def tls(self):
        return ssl.create_default_context(cafile=self.etc / "ca.crt")

    def https(self, listener, method, path, key, body=None):
        connection = http.client.HTTPSConnection(self.address(listener), context=self.tls(), timeout=2 * PATIENCE_S)
        try:
            connection.request(method, path, None if body is None else json.dumps(body),
                               {"Authorization": bearer(key), "Content-Type": "application/json"})
            response = connection.getresponse()
            text = response.read()
            assert response.status < 300, (method, path, response.status, text)
            return json.loads(text)
        finally:
            connection.close()


class SetupTest(ClusterTest):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))

    def host(self, name):
        host = Host(self.folder, name)
        self.addCleanup(self.end_host, host)
        return host

    def end_host(self, host):
        host.kill()
        if host.child and self._failed():
            print(f"--- {host.name}, the end of its log", *host.log().splitlines()[-25:], sep="\n", flush=True)

    def founder(self, *flags, name="first", settings=""):
        host = self.host(name)
        host.settings.write_text("SANDSTORE_REPAIR_INTERVAL=500ms\n" + settings)
        host.printed = output_of(host.set_up("init", *flags))
        return host.serve()

    def joined(self, name, token):
        host = self.host(name)
        output_of(host.set_up("join", "--token-file=-", input=token + "\r\n"))
        return host.serve()

    def assert_fails(self, done, why):
        self.assertIn(done.returncode, (1, 2), done.stdout + done.stderr)
        self.assertIn(why, done.stderr)
