#!/usr/bin/env bash
# Tests the object store of the simulated clouds (make sim-up). Two clients each write 1 MB, each reads both objects
# back, and all checksums must match: boto3 on a worker in AWS, and `sandstore s3` on the control-plane node in GCP.
set -euo pipefail
cd "$(dirname "$0")/.."

if (($# > 0)); then
    sed -n '2,/^set/s/^# \{0,1\}//p' "$0"
    [ "$1" = --help ] || exit 2
    exit 0
fi

container() { # container SERVICE
    local id
    id=$(scripts/clouds compose ps -q "$1")
    [ -n "$id" ] || { echo "test-storage: $1 is not running; start it with: make sim-up" >&2; exit 1; }
    echo "$id"
}
worker=$(container worker-aws-1)
node=$(container cp-gcp-1)
readonly bucket=pipeline-data prefix=test-storage/$$-$RANDOM

with_boto3() { # with_boto3 put|get KEY
    docker exec -i "$worker" python3 -c '
import os, sys, boto3
s3 = boto3.client("s3", endpoint_url=os.environ["MINIO_ENDPOINT"])
_, action, bucket, key = sys.argv
if action == "put":
    s3.put_object(Bucket=bucket, Key=key, Body=sys.stdin.buffer.read())
else:
    sys.stdout.buffer.write(s3.get_object(Bucket=bucket, Key=key)["Body"].read())
' "$1" "$bucket" "$2"
}

with_sandstore() { # with_sandstore put|get KEY
    local paths=("s3://$bucket/$2" -)
    [ "$1" = get ] || paths=(- "s3://$bucket/$2")
    docker exec -i "$node" sandstore s3 cp --quiet "${paths[@]}"
}

checksum() { python3 -c 'import hashlib, sys; print(hashlib.sha256(sys.stdin.buffer.read()).hexdigest())'; }

data=$(mktemp)
trap 'rm -f "$data"; docker exec "$node" sandstore s3 rm --recursive --quiet "s3://$bucket/$prefix/" || true' EXIT

for writer in boto3 sandstore; do
    head -c 1048576 /dev/urandom >"$data"
    written=$(checksum <"$data")
    "with_$writer" put "$prefix/$writer" <"$data"
    printf '%-9s wrote 1 MB  sha256 %s\n' "$writer" "$written"
    for reader in boto3 sandstore; do
        found=$("with_$reader" get "$prefix/$writer" </dev/null | checksum)
        printf '%-9s read  1 MB  sha256 %s\n' "$reader" "$found"
        [ "$found" = "$written" ] || { echo "test-storage: $reader read other bytes than $writer wrote" >&2; exit 1; }
    done
done
echo "STORAGE OK"
