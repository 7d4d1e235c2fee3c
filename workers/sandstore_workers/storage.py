"""S3 access for the submitter and the driver, through boto3."""
import contextlib
import os
import re
import ssl
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
from botocore import exceptions
from botocore.config import Config

from .errors import JobError, UnavailableError, UsageError
from .s3_settings import endpoint_from_environment, with_scheme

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
    def parse(cls, text: str) -> "S3Url":
        found = re.fullmatch(r"s3a?://([\w.-]+)(?:/([^\ud800-\udfff]*))?", text, re.IGNORECASE | re.ASCII)
        if not found:
            raise UsageError(f"{text!r} is not an S3 URL; expected s3://BUCKET/PREFIX")
        return cls(found[1], found[2] or "")

    def __str__(self) -> str:
        return f"s3://{self.bucket}/{self.key}"

    def as_folder(self) -> "S3Url":
        return self if not self.key or self.key.endswith("/") else S3Url(self.bucket, self.key + "/")

    def child(self, name: str) -> "S3Url":
        return S3Url(self.bucket, self.key + name)

    def covers(self, other: "S3Url") -> bool:
        return self.bucket == other.bucket and other.key.startswith(self.key)


@dataclass(frozen=True)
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
    """An S3 client. Thread-safe. Requests raise UnavailableError, S3Error or JobError.

    `task_endpoint` is the endpoint in presigned URLs, if tasks reach the store at another address.
    """

    def __init__(self, task_endpoint: str | None = None) -> None:
        self.endpoint = endpoint_from_environment()
        os.environ.setdefault("AWS_EC2_METADATA_DISABLED", "true")
        try:
            session = boto3.session.Session(region_name=os.environ.get("AWS_REGION") or None)
            self._client = self._signer = session.client("s3", endpoint_url=self.endpoint, config=_CONFIG)
            if task_endpoint:
                self._signer = session.client("s3", endpoint_url=with_scheme(task_endpoint), config=_CONFIG)
        except (ValueError, exceptions.BotoCoreError) as error:
            raise UsageError(f"cannot set up the S3 client: {error}") from None

    @contextlib.contextmanager
    def _errors(self, action: str, url: S3Url) -> Iterator[None]:
        what = f"cannot {action} {url} at {self.endpoint}"
        try:
            yield
        except exceptions.ClientError as error:
            code = error.response.get("Error", {}).get("Code", "")
            status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
            message = f"{what}: {code} ({error.response.get('Error', {}).get('Message', '')})"
            if (status >= 500 and status != 501) or status in (408, 409, 429):
                raise UnavailableError(message) from None
            raise S3Error(message, code, status) from None
        except exceptions.NoCredentialsError:
            raise UsageError(f"{what}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY") from None
        except (exceptions.ConnectionError, exceptions.HTTPClientError, exceptions.IncompleteReadError) as error:
            raise UnavailableError(f"{what}: {error}") from None
        except exceptions.BotoCoreError as error:
            raise JobError(f"{what}: {error}") from None

    def request(self, operation: str, url: S3Url, **parameters: object) -> dict[str, Any]:
        """Calls a boto3 method on one object. A response's `Body` is returned as bytes."""
        with self._errors(operation.replace("_", " "), url):
            response: dict[str, Any] = getattr(self._client, operation)(Bucket=url.bucket, Key=url.key, **parameters)
            if "Body" in response:
                response["Body"] = response["Body"].read()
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
        with self._errors("sign a URL for", url):
            return str(self._signer.generate_presigned_url(
                operation, Params={"Bucket": url.bucket, "Key": url.key, **parameters}, ExpiresIn=URL_VALIDITY_S))

    def ca_pem(self) -> str:
        """Returns the certificates of AWS_CA_BUNDLE if tasks need them, or an empty string."""
        path = os.environ.get("AWS_CA_BUNDLE")
        if not path or not self._signer.meta.endpoint_url.startswith("https:"):
            return ""
        try:
            text = Path(path).read_text(encoding="ascii", errors="ignore")
        except OSError as error:
            raise UsageError(f"cannot read AWS_CA_BUNDLE ({path}): {error.strerror}") from None
        # The file may also hold a private key, which must stay here.
        return "\n".join(re.findall(f"{ssl.PEM_HEADER}.*?{ssl.PEM_FOOTER}", text, re.DOTALL))
