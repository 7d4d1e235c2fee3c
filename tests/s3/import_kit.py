"""For tests of `sandstore migrate --from-server`: servers, a history with every oddity, and a reader that is
independent of the command."""
import hashlib
import pathlib
import random
import subprocess
import tempfile
import urllib.parse
import xml.etree.ElementTree as ElementTree
import zlib
from collections.abc import Iterator
from typing import Any

from altered_source import AlteredSource
from s3_kit import KEY, MIB, S3, SECRET, Answer, S3Test, b64, xml

# isort: split
from harness import PATIENCE_S, SANDSTORE, Process, clean_environment, data_parent, free_port, http_get, run, wait_until

HEADER, PARAMETER = "x_amz_sandstore_import", "sandstore-import"
LOCK = {"x_amz_object_lock_mode": "COMPLIANCE", "x_amz_object_lock_retain_until_date": "2099-01-01T00:00:00.123Z"}
PARTS = [random.Random(1).randbytes(5 * MIB + 1), bytes(6 * MIB), b"end"]
KEPT_HEADERS = ("etag last-modified content-type content-encoding cache-control expires x-amz-storage-class "
                "x-amz-object-lock-mode x-amz-object-lock-retain-until-date x-amz-checksum-crc32").split()


def md5_of(body: bytes) -> str:
    return b64(hashlib.md5(body).digest())


def put(s3: S3, path: str, body: bytes = b"data", **headers: str) -> str:
    """Returns the version ID."""
    return s3.put(path, body, content_md5=md5_of(body), **headers).headers.get("x-amz-version-id", "null")


def configure(s3: S3, path: str, query: str | dict[str, str], document: str, **headers: str) -> Answer:
    return s3.ok("PUT", path, query, document, content_md5=md5_of(document.encode()), **headers)


def tagging(**tags: str) -> str:
    return xml(Tagging={"TagSet": {"Tag": [{"Key": key, "Value": value} for key, value in tags.items()]}})


def put_parts(s3: S3, path: str, numbers: tuple[int, ...] = (1, 2, 3), **headers: str) -> None:
    upload, listed = s3.ok("POST", path, "uploads", **headers).one("UploadId"), []
    for number, part in zip(numbers, PARTS, strict=True):
        checksum = b64(zlib.crc32(part).to_bytes(4, "big")) if "x_amz_checksum_algorithm" in headers else None
        sent = s3.ok("PUT", path, {"uploadId": upload, "partNumber": number}, part, x_amz_checksum_crc32=checksum)
        listed.append({"PartNumber": number, "ETag": sent.headers["etag"], "ChecksumCRC32": checksum or []})
    assert s3.complete(path, upload, listed).status == 200


def fill(s3: S3) -> None:
    """Creates the buckets vault, mixed and plain."""
    s3.put("vault", x_amz_bucket_object_lock_enabled="true")
    put(s3, "vault/before-the-default")
    configure(s3, "vault", "object-lock", xml(ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 3}}}))
    for body in b"first", b"second":
        put(s3, "vault/ledger", body, **LOCK, x_amz_tagging="b=c%20d&a=e%2B")
    put(s3, "vault/held", x_amz_object_lock_legal_hold="ON")
    s3.ok("DELETE", "vault/held")
    s3.put("mixed")
    s3.versioning("mixed")
    put(s3, "mixed/a b+ü", b"named")
    s3.versioning("mixed", "Suspended")
    put(s3, "mixed/a b+ü", b"null in the middle")
    s3.versioning("mixed")
    s3.ok("DELETE", "mixed/a b+ü")
    put(s3, "mixed/a b+ü", b"1", x_amz_meta_by="Adä", cache_control="no-cache", content_encoding="gzip",
        expires="Thu, 01 Dec 2044 16:00:00 GMT", x_amz_storage_class="REDUCED_REDUNDANCY",
        x_amz_checksum_crc32=b64(zlib.crc32(b"1").to_bytes(4, "big")), **{"x-amz-meta-odd!": "1"})
    put_parts(s3, "mixed/gaps", (1, 3, 7), x_amz_checksum_algorithm="CRC32")
    configure(s3, "mixed", "tagging", tagging(team="data"))
    configure(s3, "mixed", "lifecycle", xml(LifecycleConfiguration={"Rule": {
        "ID": "old", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 30}}}))
    s3.put("plain")
    put(s3, "plain/folder/", b"")
    put(s3, "plain/empty", b"")
    put(s3, "plain/one-piece", PARTS[0] * 2)
    configure(s3, "plain", "policy", '{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": '
              '["*"]}, "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::plain/empty"]}]}')


def versions_of(s3: S3, bucket: str, page_size: int = 1000) -> Iterator[dict[str, str]]:
    query: dict[str, Any] = {"versions": "", "encoding-type": "url", "max-keys": page_size}
    while True:
        page = s3.get(bucket, query)
        for element in ElementTree.fromstring(page.body):
            fields = {child.tag.split("}")[-1]: child.text or "" for child in element}
            if "VersionId" in fields:
                yield {**fields, "Key": urllib.parse.unquote_plus(fields["Key"]), "Kind": element.tag.split("}")[-1]}
        if page.one("IsTruncated") != "true":
            return
        query |= {"key-marker": urllib.parse.unquote_plus(page.one("NextKeyMarker")),
                  "version-id-marker": page.one("NextVersionIdMarker")}


def snapshot(s3: S3, bucket: str) -> list[dict[str, Any]]:
    """All that a client can see of each version, in the order of the listing."""
    seen = []
    for listed in versions_of(s3, bucket):
        entry: dict[str, Any] = {name: listed[name] for name in "Kind Key VersionId LastModified IsLatest".split()}
        if listed["Kind"] == "Version":
            path, version = f"{bucket}/{listed['Key']}", {"versionId": listed["VersionId"]}
            got, tags = s3.get(path, version, x_amz_checksum_mode="ENABLED"), s3.get(path, {**version, "tagging": ""})
            entry |= {name.lower(): value for name, value in got.headers.items()
                      if name.lower() in KEPT_HEADERS or name.lower().startswith("x-amz-meta-")}
            entry |= {"md5": md5_of(got.body), "held": got.headers["x-amz-object-lock-legal-hold"] == "ON",
                      "tags": dict(zip(tags.all("TagSet/Tag/Key"), tags.all("TagSet/Tag/Value"), strict=True))}
        seen.append(entry)
    return seen


class RawImport:
    """The requests of the import, without the command."""

    def __init__(self, s3: S3, bucket: str, has_lock: bool = True) -> None:
        self.s3, self.bucket, self.run = s3, bucket, ""
        s3.put(bucket, x_amz_bucket_object_lock_enabled="true" if has_lock else None, **{HEADER: "source=old"})
        self.run = self.advance("begin").one("Run")

    def advance(self, action: str) -> Answer:
        document = xml(Import={"Action": action, "Source": "old", "Run": self.run})
        return self.s3.ask("PUT", self.bucket, PARAMETER, document)

    def header(self, version: str = "", after: str = "", time_us: int = 1_500_000_000_123_000) -> dict[str, str]:
        return {HEADER: f"run={self.run}&id={version}&after={after}&time-us={time_us}&fingerprint=print"}

    def append(self, key: str, version: str, after: str = "", **headers: str) -> Answer:
        """The content is the version ID."""
        return self.s3.ask("PUT", f"{self.bucket}/{key}", None, version, **self.header(version, after), **headers)


class Site:
    """A server on loopback, with the key of the tests."""

    def __init__(self, process: Process, port: int, data: pathlib.Path, servers: str = "") -> None:
        self.process, self.port, self.data, self.servers = process, port, data, servers
        self.url = f"http://127.0.0.1:{port}"
        self.start()

    def start(self) -> None:
        def answers() -> bool:
            assert self.process.running(), self.process.log()
            return http_get(f"{self.url}/minio/health/cluster")[0] == 200 and S3(self.port).ask("GET", "").status == 200
        self.process.start()
        wait_until(f"{self.process.name} serves", answers, 4 * PATIENCE_S)
        self.s3 = S3(self.port)


class ImportTest(S3Test):
    def setUp(self) -> None:
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))

    def server(self, program: str = SANDSTORE, port: int = 0, **variables: str) -> Site:
        """`sandstore server`, or MinIO."""
        folder, port = pathlib.Path(tempfile.mkdtemp(dir=self.home)), port or free_port()
        servers = f"127.0.0.1:{free_port()}"
        environment = clean_environment(
            HOME=str(folder), MINIO_ROOT_USER=KEY, MINIO_ROOT_PASSWORD=SECRET, MINIO_UPDATE="off", MINIO_BROWSER="off",
            MINIO_CALLHOME_ENABLE="off", SANDSTORE_LISTEN=servers, **variables)
        process = Process(folder.name, [program, "server", f"--address=127.0.0.1:{port}", folder / "data"],
                          folder / "log", environment)
        self.addCleanup(process.kill)
        return Site(process, port, folder / "data", servers)

    def altered(self, site: Site) -> AlteredSource:
        source = AlteredSource(site.port)
        self.addCleanup(source.close)
        return source

    def environment(self, site: Site, **more: str) -> dict[str, str]:
        return clean_environment(**{"AWS_ENDPOINT_URL": site.url, "AWS_ACCESS_KEY_ID": KEY,
                                    "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_EC2_METADATA_DISABLED": "true", **more})

    def command(self, site: Site, *words: object, status: int = 0, **variables: str) -> str:
        done: subprocess.CompletedProcess[str] = run(
            [str(word) for word in words], env=self.environment(site, **variables), text=True, timeout=20 * PATIENCE_S,
            cwd=self.home)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def migrate(self, old: Site | AlteredSource, new: Site, *flags: str, status: int = 0) -> str:
        return self.command(new, SANDSTORE, "migrate", f"--from-server={old.url}", *flags, status=status)

    def assert_same(self, old: Site, new: Site, *buckets: str) -> None:
        for bucket in buckets:
            self.assertEqual(snapshot(new.s3, bucket), snapshot(old.s3, bucket))
