"""sandstore s3, sandstore migrate, and /.buckets."""
import os
import unittest

from clients_test import InShell
from s3_kit import KEY, MIB, S3, SECRET, start_with_s3

import harness
from mount_test import can_mount

HELPERS = """
set -o pipefail
s3() { sandstore s3 "$@"; }
fails() { local status=0; "${@:3}" 2>said || status=$?; cat said; [ $status = $1 ]; grep -q -- "$2" said; }
"""


class Commands(InShell):
    def shell(self, text):
        self.script("bash", HELPERS + text)

    def test_s3_copies_syncs_moves_and_removes(self):
        self.shell("""
            s3 sync in s3://$B/a; [ -z "$(s3 sync in s3://$B/a)" ]
            s3 sync s3://$B/a out; diff -r in out; [ -z "$(s3 sync s3://$B/a out)" ]
            rm in/empty; printf TEXT >in/a*; echo spared | s3 cp - s3://$B/ab
            s3 sync --delete --dryrun in s3://$B/a | grep "(dryrun) delete"
            s3 sync --delete --exclude='x,em*' in s3://$B/a; s3 stat s3://$B/a/empty | grep 'content-length: 0'
            s3 sync --delete in s3://$B/a
            s3 mb s3://$B-2; s3 mv --recursive s3://$B/a s3://$B-2; s3 ls s3://$B-2 | grep ' PRE deep/'
            s3 cp --recursive s3://$B-2 back; diff -r in back
            cat in/deep/er/long | s3 cp - s3://$B-2/piped; s3 cp s3://$B-2/piped - | cmp - in/deep/er/long
            s3 mv in/a* s3://$B-2/deep/; [ ! -e in/a* ]; s3 rm --recursive s3://$B-2/deep; s3 rm s3://$B-2/piped
            s3 ls --recursive --summarize s3://$B-2 | grep 'Total Objects: 1'
            fails 1 BucketNotEmpty s3 rb s3://$B-2; s3 rb --force s3://$B-2; s3 ls | grep "$B$"
            [ "$(curl -sS "$(s3 presign s3://$B/ab)")" = spared ]""")
        self.assertEqual(self.s3.keys(self.bucket), ["ab"])

    def test_s3_shows_and_sets_what_a_bucket_has(self):
        self.shell("""
            s3 versioning s3://$B enable; s3 versioning s3://$B | grep Enabled
            s3 consistency s3://$B one,all; s3 consistency s3://$B | grep 'Writes: all'
            echo '<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>
                  </CORSRule></CORSConfiguration>' >rules
            s3 cors s3://$B rules; s3 cors s3://$B | cmp - rules
            s3 cors --delete s3://$B; fails 1 NoSuchCORS s3 cors s3://$B
            fails 1 MalformedPolicy s3 policy s3://$B rules""")

    def test_s3_loses_nothing_by_a_slip_or_a_hostile_key(self):
        for key in ("key", "../escaped"):
            self.s3.put(f"{self.bucket}/{key}", b"x")
        self.shell("""
            fails 1 'not a valid file name' s3 cp --recursive s3://$B out; [ -e out/key ]; [ ! -e escaped ]
            fails 2 'onto itself' s3 mv s3://$B/key s3://$B/
            fails 2 overlap s3 mv --recursive s3://$B s3://$B/below
            fails 1 'No such file' s3 sync --delete misspelt s3://$B
            fails 1 'source is empty' s3 sync --delete s3://$B/misspelt in
            fails 2 commas s3 rm --recursive --exclude=key --exclude=other s3://$B
            ln -s deep in/link; fails 1 'a link to one' s3 sync --delete --exclude='*' --include=link,key in s3://$B
            echo kept >out/key; ln out/key other; s3 sync --exclude='../*' s3://$B out; grep kept other
            SANDSTORE_RECURSIVE=1 fails 2 'is a bucket' s3 rm s3://$B
            fails 1 NoSuchBucket s3 mv in/empty s3://misspelt; [ -e in/empty ]
            AWS_SECRET_ACCESS_KEY=wrong fails 1 SignatureDoesNotMatch s3 cp out/key s3://$B
            fails 2 'the endpoint must be' s3 ls --endpoint-url=ftp://a""")
        self.assertEqual(len(self.s3.keys(self.bucket)), 2)

    def test_migrate_keeps_etags_and_metadata_and_goes_on_where_it_was(self):
        source = S3(start_with_s3(self.cluster(size=1)).nodes[0].s3_port)
        source.put("old")
        source.put("old/a//../b c+", b"odd", x_amz_meta_by="ada", x_amz_tagging="k=v", content_type="a/b")
        source.put("old/folder/")
        source.put("old/whole", os.urandom(9 * MIB))
        source.complete("old/parts", *source.begin_upload("old/parts", [os.urandom(6 * MIB), b"end"]))
        migrate = (f"sandstore migrate --from s3://old --from-endpoint-url=http://127.0.0.1:{source.port} "
                   f"--from-access-key={KEY} --from-secret-key={SECRET} --to s3://new")
        self.shell(f"{migrate} | grep '^4 objects'")
        self.s3.put("new/a//../b c+", b"ODD")
        self.s3.ok("DELETE", "new/parts")
        foreign, _ = self.s3.begin_upload("new/parts", [b"of another client"])
        self.shell(f"""fails 1 'not older' {migrate}; {migrate} --overwrite | grep '^1 objects.*3 already present'
                       {migrate} --read-back | grep '^0 objects'""")
        source.put("old/folder/", content_type="c/d")
        source.ok("DELETE", "old/a//../b c+", "tagging")
        source.ok("PUT", "old/whole", "tagging",
                  b"<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
        self.shell(f"{migrate} | grep '^3 objects'; {migrate} | grep '^0 objects'")
        for key in source.keys("old"):
            old, new = source.get(f"old/{key}"), self.s3.get(f"new/{key}")
            self.assertTrue(old.body == new.body)
            for name in ["x-amz-meta-by", "x-amz-tagging-count", "content-type"] + ["etag"] * (key != "whole"):
                self.assertEqual(old.headers[name], new.headers[name])
        self.assertEqual(self.s3.get("new", "uploads").all("Upload/UploadId"), [foreign])

    def test_migrate_counts_what_it_leaves_behind(self):
        old = f"{self.bucket}-old"
        self.s3.put(old, x_amz_bucket_object_lock_enabled="true")
        lock = {"x_amz_object_lock_mode": "COMPLIANCE", "x_amz_object_lock_retain_until_date": "2099-01-01T00:00:00Z"}
        for key, headers in [("ledger", lock), ("ledger", lock), ("held", {"x_amz_object_lock_legal_hold": "ON"}),
                             ("public", {"x_amz_acl": "public-read"}), ("gone", {}),
                             ("summed", {"x_amz_checksum_algorithm": "SHA256", "x_amz_storage_class": "STANDARD_IA"})]:
            self.s3.put(f"{old}/{key}", b"data", **headers)
        self.s3.ok("DELETE", f"{old}/gone")
        self.s3.put(f"{old}/long", bytes(9 * MIB))
        self.s3.begin_upload(f"{old}/unfinished")
        expected = ["2 noncurrent versions", "1 delete markers", "5 current versions", "1 objects .* retention",
                    "1 objects .* legal hold", "1 objects .* ACL", "1 objects .* checksum",
                    "1 objects .* storage class", "5 objects .* modification time", "1 objects .* new ETag",
                    "1 unfinished uploads", "2 bucket settings .*: versioning, object-lock"]
        checks = "; ".join(f"grep '^warning: {line}' said" for line in expected)
        for _ in range(2):  # A run that copies nothing says the same.
            self.shell(f"sandstore migrate --from s3://{old} --to s3://$B 2>said; cat said; {checks}; "
                       f"[ $(wc -l <said) = {len(expected)} ]")

    def test_fs_shows_a_bucket_where_keys_allow_it(self):
        for key in ("empty/hidden", "deep//x", "../x", "deep/", "x" * 256):
            self.s3.put(f"{self.bucket}/{key}")
        self.shell("""
            echo before its directory >in/deep.txt; s3 sync in s3://$B
            sandstore fs ls /.buckets | grep $B
            sandstore fs sync :/.buckets/$B out; diff -r in out
            for change in rm mkdir 'put in/empty'; do fails 1 Read-only sandstore fs $change /.buckets/$B/empty; done
            fails 1 'No such' sandstore fs ls /.buckets/misspelt""")

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_the_mount_shows_it_too_as_it_is_now(self):
        for hundred in range(11):
            self.s3.batch(self.bucket, *({"put": f"many/{hundred}-{n // 2}" + (".x", "/x")[n % 2], "data": ""}
                                         for n in range(100)))
        self.shell("""
            mkdir mnt; sandstore mount $PWD/mnt; trap 'umount -l mnt' EXIT; here=mnt/.buckets/$B
            [ ! -e $here/in ]; s3 sync in s3://$B/in; diff -r in $here/in; [ $(ls $here/many | wc -l) = 1100 ]
            echo newer | s3 cp - s3://$B/in/empty; cp $here/in/empty copy; grep newer copy
            flock -s 9 9<$here/in/empty
            fails 1 Read-only touch $here/new; fails 1 Read-only rm $here/in/empty""")


if __name__ == "__main__":
    harness.main()
