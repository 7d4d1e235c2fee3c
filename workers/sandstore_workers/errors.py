"""Operating errors. Their messages are written for the user."""


class JobError(Exception):
    """An operation failed, and would fail again."""


class UsageError(JobError):
    """An argument or a setting is invalid."""


class UnavailableError(JobError):
    """A service did not respond in time. A write may or may not have been applied."""


class OutageError(UnavailableError):
    """S3 or all gateways are down. Waiting may help, and is no reason to discard any work."""


class SupersededError(JobError):
    """Another driver took over the job, or this scheduler lost its lease. The caller must leave the job alone."""
