"""The commit protocol of a job's output prefix.

1. The submitter claims the empty prefix with a conditional PUT of `_JOB`, which holds the manifest.
2. Each reducer sends its file to a multipart upload that the driver opened. Nothing is visible yet.
3. The driver completes the uploads and writes `_SUCCESS`, all with `If-None-Match: *`, and deletes `_JOB`.

With `overwrite`, the prefix may hold an earlier result, which stays untouched until step 3. That step then deletes its
`_SUCCESS`, replaces its files and deletes those that remain. From that point on it is repeated, and never undone.

A task that outlives its job cannot change the prefix, because its upload no longer exists. Every object carries the
job's ID as metadata, so each step can be repeated, and no step touches another job's objects.
"""
import contextlib
import hashlib
import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from .errors import JobError, OutageError, UnavailableError
from .storage import S3Error, S3Url, Storage

CLAIM_NAME = "_JOB"
SUCCESS_NAME = "_SUCCESS"
_OWNER_METADATA = "sandstore-job"
_PARALLEL_REQUESTS = 8
_CONTENT_TYPES = {"": "text/tab-separated-values; charset=utf-8", "csv": "text/csv; charset=utf-8",
                  "jsonl": "application/x-ndjson", "parquet": "application/vnd.apache.parquet"}
_PART_NAME = re.compile(r"part-\d{5}(\.(csv|jsonl|parquet))?")


def part_name(index: int, output_format: str = "tsv") -> str:
    return f"part-{index:05}" + ("" if output_format == "tsv" else f".{output_format}")


def _for_each[T](function: Callable[[str], T], names: Iterable[str]) -> list[T]:
    with ThreadPoolExecutor(_PARALLEL_REQUESTS) as pool:
        return list(pool.map(function, names))


class Output:
    """One job's view of its output prefix, which ends with a slash or is a whole bucket."""

    def __init__(self, storage: Storage, prefix: S3Url, job_id: str, overwrite: bool = False) -> None:
        self._overwrite = overwrite
        self._storage = storage
        self.prefix = prefix
        self._job_id = job_id
        self._metadata = {_OWNER_METADATA: job_id}

    def _owner_of(self, name: str) -> str | None:
        """Returns the ID of the job that wrote an object, "" for any other writer, and None if it does not exist."""
        found = self._storage.find("head_object", self.prefix.child(name))
        return None if found is None else str(found.get("Metadata", {}).get(_OWNER_METADATA, ""))

    def _owns(self, name: str) -> bool:
        return self._owner_of(name) == self._job_id

    def _create(self, name: str, body: bytes) -> bool:
        try:
            self._storage.request("put_object", self.prefix.child(name), Body=body, IfNoneMatch="*",
                                  Metadata=self._metadata, ContentType="application/json")
        except S3Error as error:
            if error.status != 412:
                raise
            return self._owns(name)  # An earlier try may have succeeded without a response.
        return True

    def _delete_if_owned(self, name: str) -> None:
        self._delete_if(name, lambda owner: owner == self._job_id)

    def _delete_earlier(self, name: str) -> None:
        # The claim is checked after the object was read, so the object cannot belong to a later job.
        self._delete_if(name, lambda owner: owner != self._job_id and self._owns(CLAIM_NAME))

    def _delete_if(self, name: str, condition: Callable[[str], bool]) -> None:
        found = self._storage.find("head_object", self.prefix.child(name))
        if found and condition(found.get("Metadata", {}).get(_OWNER_METADATA, "")):
            try:
                self._storage.find("delete_object", self.prefix.child(name), IfMatch=found["ETag"])
            except S3Error as error:
                if error.status != 412:
                    raise

    def _in_use(self) -> JobError:
        owner = self._owner_of(CLAIM_NAME)
        return JobError(f"the output {self.prefix} is in use by {f'job {owner}' if owner else 'another job'}. Wait for "
                        f"it, or run `sandstore-job cancel {owner or 'ID'}`. If its submitter ran it and is gone, "
                        f"`sandstore-job resume {owner or 'ID'}` continues it. If that job has no record and is not "
                        f"running, delete {self.prefix.child(CLAIM_NAME)}.")

    def _names(self) -> Iterator[str]:
        return (item.key.removeprefix(self.prefix.key) for item in self._storage.objects(self.prefix)
                if not item.is_folder_marker)

    def _require_free(self) -> None:
        for name in self._names():
            if name == CLAIM_NAME:
                if not self._owns(CLAIM_NAME):
                    raise self._in_use()
            elif name != SUCCESS_NAME and not _PART_NAME.fullmatch(name):
                limit = " --overwrite replaces only the files that jobs write." if self._overwrite else ""
                raise JobError(f"the output {self.prefix} is not empty (it has {name!r}).{limit} Choose another "
                               "prefix, or delete its objects.")
            elif not self._overwrite:
                state = "already holds a complete result" if name == SUCCESS_NAME else f"is not empty (it has {name!r})"
                raise JobError(f"the output {self.prefix} {state}. Choose another prefix, or replace it with "
                               "--overwrite.")

    def claim(self, manifest: bytes) -> None:
        """Reserves the prefix, or raises JobError. After a failure the caller must repeat it, or call release()."""
        self._require_free()
        if not self._create(CLAIM_NAME, manifest):
            raise self._in_use()
        self._require_free()  # Another job may have run to completion since the first check.

    def read_manifest(self, sha256: str) -> bytes:
        claim = self.prefix.child(CLAIM_NAME)
        found = self._storage.find("get_object", claim)
        if found is None:
            raise JobError(f"{claim} does not exist at {self._storage.endpoint}. It was deleted, or the submitter uses "
                           "another S3 store.")
        # The manifest holds code. Permission to write to the bucket must not be enough to run code on the workers.
        if hashlib.sha256(found["Body"]).hexdigest() != sha256:
            raise JobError(f"{claim} was replaced after the job was submitted")
        return bytes(found["Body"])

    def open_uploads(self, names: list[str]) -> dict[str, str]:
        """Returns a new upload ID for each file."""
        def open_upload(name: str) -> str:
            content_type = _CONTENT_TYPES[name.partition(".")[2]]
            return str(self._storage.request("create_multipart_upload", self.prefix.child(name),
                                             Metadata=self._metadata, ContentType=content_type)["UploadId"])

        return dict(zip(names, _for_each(open_upload, names), strict=True))

    def upload_url(self, name: str, upload_id: str) -> str:
        return self._storage.presign("upload_part", self.prefix.child(name), UploadId=upload_id, PartNumber=1)

    def abort_upload(self, name: str, upload_id: str) -> None:
        self._storage.find("abort_multipart_upload", self.prefix.child(name), UploadId=upload_id)

    def _conflict(self, name: str) -> JobError:
        return JobError(f"cannot commit {self.prefix.child(name)}: another program wrote that object while the job ran")

    def _complete(self, name: str, part: Mapping[str, Any]) -> None:
        try:
            self._storage.request("complete_multipart_upload", self.prefix.child(name), UploadId=part["upload_id"],
                                  MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["etag"]}]},
                                  **({} if self._overwrite else {"IfNoneMatch": "*"}))
        except S3Error as error:
            owner = self._owner_of(name)
            if self._overwrite and owner != self._job_id:
                owner = None
            if owner is None and error.code == "NoSuchUpload":  # The previous driver may be completing it right now.
                raise UnavailableError(str(error)) from None
            if owner is None:
                raise
            if owner != self._job_id:
                raise self._conflict(name) from None

    def _require_claim(self) -> None:
        if not self._owns(CLAIM_NAME) and not self._owns(SUCCESS_NAME):
            raise JobError(f"cannot commit: {self.prefix.child(CLAIM_NAME)} was deleted while the job ran")

    def _require_upload(self, name: str, part: Mapping[str, Any]) -> None:
        try:
            listed = self._storage.find("list_parts", self.prefix.child(name), UploadId=part["upload_id"])
        except S3Error:  # Listing parts needs a permission of its own.
            return
        etags = [item["ETag"].strip('"') for item in (listed or {}).get("Parts", [])]
        if etags != [part["etag"].strip('"')] and not self._owns(name):
            raise UnavailableError(f"cannot commit {self.prefix.child(name)}: its upload was aborted or changed")

    def commit(self, parts: Mapping[str, Mapping[str, Any]]) -> None:
        """Makes the uploaded files visible, then marks the result as complete. After OutageError, repeat it."""
        if self._owns(SUCCESS_NAME):
            return
        if self._overwrite:
            self._require_claim()
            _for_each(lambda name: self._require_upload(name, parts[name]), parts)
            self._delete_earlier(SUCCESS_NAME)
        try:
            _for_each(lambda name: self._complete(name, parts[name]), parts)
            if self._overwrite:
                _for_each(self._delete_earlier, [name for name in self._names()
                                                 if name not in parts and _PART_NAME.fullmatch(name)])
            self._mark_complete(parts)
        except S3Error as error:
            if self._overwrite:  # A rollback would now leave neither result.
                raise OutageError(str(error)) from None
            raise

    def _mark_complete(self, parts: Mapping[str, Mapping[str, Any]]) -> None:
        self._require_claim()
        files = [{"name": name, **{field: parts[name][field] for field in ("size", "lines", "sha256")}}
                 for name in sorted(parts)]
        if not self._create(SUCCESS_NAME, json.dumps({"files": files}, indent=1).encode() + b"\n"):
            raise self._conflict(SUCCESS_NAME)

    def roll_back(self, parts: Mapping[str, Mapping[str, Any]]) -> None:
        """Deletes what a failed commit made visible. The uploads go first, so that no old driver completes them."""
        _for_each(lambda name: self.abort_upload(name, parts[name]["upload_id"]), parts)
        self._delete_if_owned(SUCCESS_NAME)
        _for_each(self._delete_if_owned, parts)

    def release(self) -> None:
        """Aborts the job's remaining uploads, and deletes its claim."""
        uploads = []
        with contextlib.suppress(S3Error):  # Listing uploads needs a permission of its own.
            uploads = list(self._storage.uploads(self.prefix.child("part-")))
        # The listing precedes this check, so it cannot contain uploads of a later job with the same output.
        if self._owns(CLAIM_NAME):
            for key, upload_id in uploads:
                if _PART_NAME.fullmatch(name := key.removeprefix(self.prefix.key)):
                    self.abort_upload(name, upload_id)
            self._delete_if_owned(CLAIM_NAME)
