"""A receiver cannot parse a message whose text field is not UTF-8, so bytes from users must not reach one."""
import os
import socket

import harness
from harness import ClusterTest

LATIN_1 = os.fsdecode(b"caf\xe9")


class InvalidUtf8(ClusterTest):
    def test_status_names_a_chunk_directory(self):
        cluster = self.cluster(size=1)
        disk = f"{cluster.folder}/{LATIN_1}"
        os.mkdir(disk)
        cluster.nodes[0].flags["chunk-dirs"] = disk
        cluster.start().await_ready()
        done = cluster.sandstore("status", "--json")
        self.assertIn(rb"caf\\xe9", done.stdout, done.stderr)

    def test_a_table_name_is_refused(self):
        cluster = self.cluster()
        cluster.start().await_ready()
        for node in cluster.nodes:
            for method, rest in ((b"PUT", b""), (b"DELETE", b""), (b"GET", b"/row?key=a")):
                with socket.create_connection(("127.0.0.1", node.http_port), harness.PATIENCE_S) as connection:
                    connection.sendall(b"%s /api/tables/caf\xe9%s HTTP/1.1\r\nHost: localhost\r\n"
                                       b"Content-Length: 0\r\n\r\n" % (method, rest))
                    with connection.makefile("rb") as response:
                        self.assertEqual(response.readline().split()[1], b"400", method)
        for words, error in ((("get", f"--table={LATIN_1}", "a"), b"the table does not exist"),
                             (("drop", LATIN_1), b"the table does not exist"),
                             (("put", f"--table={LATIN_1}", "a", "b"), b"a table name must consist of")):
            done = cluster.sandstore("kv", *words)
            self.assertEqual(done.returncode, 1, words)
            self.assertIn(error, done.stderr)


if __name__ == "__main__":
    harness.main()
