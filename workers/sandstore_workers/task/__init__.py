"""The program that runs map and reduce tasks, each in a process of its own.

The driver sends this package to the Dask workers as source code, under another name. It therefore uses only the
standard library, relative imports and, for Parquet, pyarrow. It reaches S3 through presigned URLs.
"""


class TaskError(Exception):
    """The task failed, and would fail again. The message is for the user."""


class TransientError(Exception):
    """S3 is unavailable. Another attempt may succeed."""


class ExpiredError(Exception):
    """A presigned URL has expired. An attempt with a new URL may succeed."""
