"""The program that runs one map or reduce task in a process of its own.

The driver sends this package to the Dask workers as source code, under another name. It therefore uses only the
standard library and relative imports, and reaches S3 through presigned URLs.
"""


class TaskError(Exception):
    """The task failed, and would fail again. The message is for the user."""


class TransientError(Exception):
    """The task failed, but another attempt may succeed."""
