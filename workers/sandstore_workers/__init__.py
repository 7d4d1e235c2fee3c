"""MapReduce workers on Dask, with Sandstore as control plane and object store. run_job() runs a job."""
from typing import TYPE_CHECKING

from .errors import JobError, UsageError

__all__ = ["JobError", "JobFailedError", "JobRecord", "UsageError", "run_job"]

if TYPE_CHECKING:
    from .api import JobFailedError, run_job
    from .records import JobRecord
else:
    def __getattr__(name):
        """Tasks import the examples, and must not need boto3 or pay for importing it."""
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from . import api

        return getattr(api, name)
