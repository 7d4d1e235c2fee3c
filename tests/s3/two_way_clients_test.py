"""boto3 writes to both sites of a pair, which are 50 ms apart, and also while the link is cut."""
import concurrent.futures
import io
import os
import random
from contextlib import closing
from typing import Any

import boto3
from feed_kit import Site
from pair_kit import DistantPort, start_behind
from s3_kit import KEY, MIB, SECRET, S3Test

# isort: split
import harness

ROUND_TRIP_S = 0.05
KEYS = [f"shared/ü {number}+" for number in range(8)]


def write(client: Any, seed: int) -> dict[tuple[str, str], bytes | None]:
    """Returns the content of each version that it has made, by key and version ID."""
    dice = random.Random(seed)
    made: dict[tuple[str, str], bytes | None] = {}
    for _ in range(100):
        where = {"Bucket": "data", "Key": dice.choice(KEYS)}
        body = None if dice.random() < 0.2 else dice.randbytes(dice.choice([10, 10, 50_000]))
        version = (client.put_object(**where, Body=body) if body else client.delete_object(**where))["VersionId"]
        made[where["Key"], version] = body
        if body and dice.random() < 0.2:
            tags = {"TagSet": [{"Key": "seed", "Value": str(seed)}]}
            client.put_object_tagging(**where, VersionId=version, Tagging=tags)
    return made


def state_of(client: Any) -> dict[tuple[str, str], object]:
    state: dict[tuple[str, str], object] = {}
    for page in client.get_paginator("list_object_versions").paginate(Bucket="data", PaginationConfig={"PageSize": 7}):
        for marker in page.get("DeleteMarkers", []):
            state[marker["Key"], marker["VersionId"]] = marker["IsLatest"], marker["LastModified"]
        for one in page.get("Versions", []):
            tags = client.get_object_tagging(Bucket="data", Key=one["Key"], VersionId=one["VersionId"])["TagSet"]
            state[one["Key"], one["VersionId"]] = one["IsLatest"], one["LastModified"], one["ETag"], tags
    return state


class Boto3AtBothSites(S3Test):
    def test_both_sites_end_with_the_same_versions(self) -> None:
        os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
        links = [self.enterContext(closing(DistantPort(ROUND_TRIP_S))) for _ in range(2)]
        sites = [start_behind(self.cluster(size=1), link) for link in links]
        clients = [boto3.client("s3", endpoint_url=site.url, aws_access_key_id=KEY, aws_secret_access_key=SECRET,
                                region_name="us-east-1") for site in sites]
        for client in clients:
            client.create_bucket(Bucket="data")
            client.put_bucket_versioning(Bucket="data", VersioningConfiguration={"Status": "Enabled"})
        far = [Site(link.port) for link in links]
        far[0].do("replicate", "add", "pair", "s3://data", *far[1].as_target("data"), "--two-way")
        film = os.urandom(20 * MIB)
        clients[1].upload_fileobj(io.BytesIO(film), "data", "film")
        made: dict[tuple[str, str], bytes | None] = {}
        for number, is_cut in enumerate([False, True, False]):
            for link in links:
                link.is_cut = is_cut
            with concurrent.futures.ThreadPoolExecutor() as pool:
                for versions in pool.map(write, clients, [2 * number, 2 * number + 1]):
                    made |= versions
        sites[0].do("replicate", "status", "pair", "--wait=2m")
        states = [state_of(client) for client in clients]
        self.assertEqual(states[0], states[1])
        self.assertEqual(len(states[0]), len(made) + 1)
        for client in clients:
            for (key, version), body in made.items():
                if body:
                    self.assertEqual(client.get_object(Bucket="data", Key=key, VersionId=version)["Body"].read(), body)
        self.assertEqual(clients[0].get_object(Bucket="data", Key="film", ChecksumMode="ENABLED")["Body"].read(), film)
        harness.wait_until("conflicts are listed", lambda: any(site.feed("pair")["conflicts"] for site in sites))


if __name__ == "__main__":
    harness.main()
