"""The suites of ordinary buckets, run against directory buckets. `scripts/test-long directory-buckets` runs this.

A test that is set to None needs something in which the two kinds differ; directory_test.py checks that difference.
"""
import clients_test
import operations_test
import protocol_test
import requests_test
from s3_kit import InDirectory

# isort: split
import harness


class Buckets(InDirectory, operations_test.Buckets):
    pass


class Objects(InDirectory, operations_test.Objects):
    pass


class Multipart(InDirectory, operations_test.Multipart):
    pass


class Signatures(InDirectory, protocol_test.Signatures):
    pass


class Http(InDirectory, protocol_test.Http):
    pass


class Requests(InDirectory, requests_test.Requests):
    pass


class Clients(InDirectory, clients_test.Clients):
    test_boto3_transfers_and_empties_a_versioned_bucket = None
    test_restic_backs_up_checks_and_restores = None  # It creates a bucket of its own.


if __name__ == "__main__":
    harness.main()
