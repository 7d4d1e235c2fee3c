"""S3 access for the submitter and the driver, through boto3."""
import contextlib
import os
import re
import ssl
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
import botocore.session
from botocore import exceptions
from botocore.config import Config
from botocore.httpsession import get_cert_path

from .errors import JobError, OutageError, UsageError
from .outages import announce_wait
from .s3_settings import configured_endpoint, with_scheme

URL_VALIDITY_S = 7 * 24 * 3600  # The longest that Signature Version 4 allows.
_CONFIG = Config(signature_version="s3v4", s3={"addressing_style": "path"}, connect_timeout=5, read_timeout=30,
                 retries={"mode": "standard", "total_max_attempts": 4}, request_checksum_calculation="when_required",
                 response_checksum_validation="when_required")


@dataclass(frozen=True)
class S3Url:
    """A bucket and a key or prefix. The key is literal: `%`, `?` and `#` have no special meaning."""

    bucket: str
    key: str

    @classmethod
    def parse(cls, text: str) -> S3Url:
        found = re.fullmatch(r"s3a?://([\w.-]+)(?:/([^\ud800-\udfff]*))?", text, re.IGNORECASE | re.ASCII)
        if not found:
            raise UsageError(f"{text!r} is not an S3 URL; expected s3://BUCKET/PREFIX")
        return cls(found[1], found[2] or "")

    def __str__(self) -> str:
        return f"s3://{self.bucket}/{self.key}"

    def as_folder(self) -> S3Url:
        return self if not self.key or self.key.endswith("/") else S3Url(self.bucket, self.key + "/")

    def child(self, name: str) -> S3Url:
        return S3Url(self.bucket, self.key + name)

    def covers(self, other: S3Url) -> bool:
        return self.bucket == other.bucket and other.key.startswith(self.key)


@dataclass(frozen=True, slots=True)
class StoredObject:
    bucket: str
    key: str
    size: int
    etag: str

    @property
    def is_folder_marker(self) -> bool:
        return self.size == 0 and self.key.endswith(("/", "_$folder$"))


class S3Error(JobError):
    """The server refused a request. `code` is S3's error code, and `status` the HTTP status."""

    def __init__(self, message: str, code: str, status: int) -> None:
        super().__init__(message)
        self.code = code
        self.status = status


class Storage:
    """An S3 client. Thread-safe. Requests raise OutageError, S3Error or JobError.

    `task_endpoint` is the endpoint in presigned URLs, if tasks reach the store at another address.
    """

    def __init__(self, task_endpoint: str | None = None) -> None:
        self.endpoint = configured_endpoint()
        os.environ.setdefault("AWS_EC2_METADATA_DISABLED", "true")
        self._task_endpoint = with_scheme(task_endpoint) if task_endpoint else self.endpoint
        self._lock = threading.Lock()
        self._has_responded = False
        self._regions: dict[str, str] = {}  # By bucket: the region in which the server accepted a signature.
        try:
            self._settings = botocore.session.Session()
            self._session = boto3.session.Session(botocore_session=self._settings,
                                                  region_name=os.environ.get("AWS_REGION") or None)
            profile = self._settings.get_scoped_config().get("s3")
            virtual = isinstance(profile, dict) and profile.get("addressing_style") == "virtual"
            self._config = _CONFIG.merge(Config(s3={"addressing_style": "virtual"})) if virtual else _CONFIG
            self._client = self._session.client("s3", endpoint_url=self.endpoint, config=self._config)
            self._signers = {self._client.meta.region_name: self._client}  # By region.
            if task_endpoint:
                self._signers.clear()
                self._signer_for(self._client.meta.region_name)
        except (ValueError, exceptions.BotoCoreError) as error:
            raise UsageError(f"cannot set up the S3 client: {error}") from None
        self._client.meta.events.register("before-parameter-build.s3", self._note_bucket)
        self._client.meta.events.register("after-call.s3", self._note_region)

    @staticmethod
    def _note_bucket(params: dict[str, Any], context: dict[str, Any], **_: object) -> None:
        context["sandstore_bucket"] = params.get("Bucket")

    def _note_region(self, http_response: Any, context: dict[str, Any], **_: object) -> None:
        """boto3 corrects a wrong region from the server's response, but presigns with the configured one."""
        self._has_responded |= http_response.status_code < 300
        if http_response.status_code < 300 and (region := context.get("signing", {}).get("region")):
            self._regions[context["sandstore_bucket"]] = region

    def _signer_for(self, region: str) -> Any:
        with self._lock:
            if region not in self._signers:
                self._signers[region] = self._session.client("s3", region_name=region, config=self._config,
                                                             endpoint_url=self._task_endpoint)
            return self._signers[region]

    @contextlib.contextmanager
    def _errors(self, action: str, url: S3Url) -> Iterator[None]:
        what = f"cannot {action} {url} at {self.endpoint}"
        advice = "Check that the store is up, and that this is its S3 address (AWS_ENDPOINT_URL)"
        try:
            with announce_wait(f"waiting for S3 at {self.endpoint}. {advice}.", lambda: self._has_responded):
                yield
        except exceptions.ClientError as error:
            code = error.response.get("Error", {}).get("Code", "")
            status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
            message = f"{what}: {code} ({error.response.get('Error', {}).get('Message', '')})"
            if (status >= 500 and status != 501) or status in (408, 409, 429) or code == "RequestTimeout":
                raise OutageError(message) from None
            if code.isdigit() and not self._has_responded:  # The response had no S3 error code.
                message += f". {advice}."
            raise S3Error(message, code, status) from None
        except exceptions.NoCredentialsError:
            raise UsageError(f"{what}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY") from None
        except (exceptions.ConnectionError, exceptions.HTTPClientError, exceptions.IncompleteReadError) as error:
            if "CERTIFICATE_VERIFY_FAILED" in str(error):
                raise JobError(f"{what}: {error}. Name the server's CA in AWS_CA_BUNDLE.") from None
            if isinstance(error, exceptions.SSLError) and not re.search("EOF|reset|closed|timed out", str(error)):
                raise JobError(f"{what}: {error}") from None
            hint = "" if self._has_responded else f". {advice}"
            raise OutageError(f"{what}: {str(error).rstrip('.')}{hint}") from None
        except exceptions.BotoCoreError as error:
            raise JobError(f"{what}: {error}") from None

    def request(self, operation: str, url: S3Url, **parameters: object) -> dict[str, Any]:
        """Calls a boto3 method on one object. A response's `Body` is returned as bytes.

        The names in its `Metadata` are in lower case, whatever a proxy has made of the headers.
        """
        with self._errors(operation.replace("_", " "), url):
            response: dict[str, Any] = getattr(self._client, operation)(Bucket=url.bucket, Key=url.key, **parameters)
            if "Body" in response:
                response["Body"] = response["Body"].read()
            if "Metadata" in response:
                response["Metadata"] = {name.lower(): value for name, value in response["Metadata"].items()}
            return response

    def find(self, operation: str, url: S3Url, **parameters: object) -> dict[str, Any] | None:
        """Like request(), but returns None if the object or upload does not exist."""
        try:
            return self.request(operation, url, **parameters)
        except S3Error as error:
            if error.status != 404:
                raise
            return None

    def objects(self, prefix: S3Url) -> Iterator[StoredObject]:
        with self._errors("list", prefix):
            for page in self._client.get_paginator("list_objects_v2").paginate(Bucket=prefix.bucket, Prefix=prefix.key):
                for item in page.get("Contents", []):
                    yield StoredObject(prefix.bucket, item["Key"], item["Size"], item["ETag"])

    def uploads(self, prefix: S3Url) -> Iterator[tuple[str, str]]:
        """Yields the key and ID of each incomplete multipart upload."""
        with self._errors("list the uploads of", prefix):
            paginator = self._client.get_paginator("list_multipart_uploads")
            for page in paginator.paginate(Bucket=prefix.bucket, Prefix=prefix.key):
                yield from ((item["Key"], item["UploadId"]) for item in page.get("Uploads", []))

    def presign(self, operation: str, url: S3Url, **parameters: object) -> str:
        """Signs for the bucket's region. If that is not known yet, it reads the first byte of the object."""
        if url.bucket not in self._regions:
            with contextlib.suppress(S3Error):  # The task reports the error.
                self.request("get_object", url, Range="bytes=0-0")
        with self._errors("sign a URL for", url):
            signer = self._signer_for(self._regions.get(url.bucket, self._client.meta.region_name))
            return str(signer.generate_presigned_url(
                operation, Params={"Bucket": url.bucket, "Key": url.key, **parameters}, ExpiresIn=URL_VALIDITY_S))

    def trusted_cas(self) -> dict[str, Any]:
        """Returns the certificates that boto3 trusts if tasks need them, and whether tasks also trust their system."""
        if not self._task_endpoint.lower().startswith("https:"):
            return {"ca_pem": "", "system_cas": True}
        configured = self._settings.get_config_variable("ca_bundle") or os.environ.get("REQUESTS_CA_BUNDLE")
        path = configured or get_cert_path(True)
        try:
            text = Path(path).read_text(encoding="ascii", errors="ignore")
        except OSError as error:
            raise UsageError(f"cannot read the CA bundle {path}: {error.strerror}") from None
        # The file may also hold a private key, which must stay here.
        return {"ca_pem": "\n".join(re.findall(f"{ssl.PEM_HEADER}.*?{ssl.PEM_FOOTER}", text, re.DOTALL)),
                "system_cas": not self._settings.get_config_variable("ca_bundle")}
