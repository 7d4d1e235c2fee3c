"""Buckets with random keys that are larger than the cache."""
import hashlib
import pathlib

from s3_kit import S3, S3Test, b64, start_with_s3, wait_until


def key_of(number):
    return hashlib.md5(b"%d" % number).hexdigest()


def content_of(number, size=4000):
    return hashlib.shake_128(b"%d" % number).digest(size)


def page_files(node, pattern="*"):
    return sorted(pathlib.Path(node.data_dir).glob(f"**/pages-*/{pattern}"))


class PagedTest(S3Test):
    def begin(self, cluster):
        self.store = start_with_s3(cluster)
        self.node = cluster.nodes[0]
        self.s3 = S3(self.node.s3_port)
        self.s3.put("data")

    def restart(self):
        wait_until("the node is ready", self.node.start().ready)
        self.s3 = S3(self.node.s3_port)

    def command(self, status, *words, cluster=None):
        done = (cluster or self.store).sandstore(*words)
        output = (done.stdout + done.stderr).decode(errors="replace")
        self.assertEqual(done.returncode, status, output[-3000:])
        return output

    def put_many(self, numbers, bucket="data"):
        return self.s3.batch(bucket, *({"put": key_of(n), "data": b64(content_of(n))} for n in numbers))

    def load(self, count, bucket="data"):
        for first in range(0, count, 100):
            self.assertEqual(self.put_many(range(first, first + 100), bucket).status, 200)
