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
    test_are_made_listed_in_pages_and_deleted_when_empty = None


class Objects(InDirectory, operations_test.Objects):
    test_a_condition_is_evaluated_or_refused = None  # Batches.
    test_a_key_of_the_client_encrypts_objects_parts_and_copies = None
    test_keys_are_flat_bytes_in_their_order = None


class Multipart(InDirectory, operations_test.Multipart):
    BLOBS_OF_TWO_PARTS = 0


class Signatures(InDirectory, protocol_test.Signatures):
    pass


class Http(InDirectory, protocol_test.Http):
    pass


class Requests(InDirectory, requests_test.Requests):
    test_a_bucket_can_block_new_objects_with_customer_keys = None
    test_forms_and_batches_follow_the_rules_of_put_object = None
    test_later_requests_of_an_upload_may_repeat_its_settings_but_not_add_any = None  # Object lock.
    test_lifecycle_returns_the_transition_minimum_that_was_put = None  # Its rule expires objects.


class Clients(InDirectory, clients_test.Clients):
    test_boto3_transfers_and_empties_a_versioned_bucket = None
    test_restic_backs_up_checks_and_restores = None  # It creates a bucket of its own.


if __name__ == "__main__":
    harness.main()
