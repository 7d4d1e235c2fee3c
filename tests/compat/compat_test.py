"""The current program against what the releases left behind: their data (make_fixtures.py), programs that use their
client library, and their public surface (surface.py). upgrade_test.py runs the releases themselves."""
import atexit
import functools
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import make_backup_lineages
import make_backup_losses
import make_census
import make_grants
import make_held_deletes
import make_hosts
import make_identities
import make_imports
import make_journals
import make_lineage
import make_mailboxes
import make_mirror
import make_mounts
import make_outages
import make_packed_backup
import make_paged_state
import make_pair
import make_part_index
import make_people
import make_rotation
import make_search_backup
import make_semantic
import make_standby
import make_unread_documents
import site_data
import surface
import surface_services
import surface_sources
from compat_kit import (
    FILES_ONLY,
    HERE,
    RELEASES,
    WITH_PAGES,
    WITH_SERVICES,
    WITH_SITES,
    WITH_TABLES,
    Cli,
    CompatTest,
    cluster_of,
    pattern,
    s3_of,
    s3_variables,
    start,
    stop,
)
from embeddings_kit import FakeEmbeddings
from harness import BINARY_DIR, SANDSTORE, SOURCE_DIR, data_parent, main, run, wait_until
from load import Load, Streams
from make_fixtures import CODED, SERVED, UNREGISTERED
from services_data import LATER_SEARCH_REQUESTS, check_services, clients_of

FOLDING = "/_template/f", {"index_patterns": ["f*"], "settings": {"analysis.filter.f.type": "file_folding"}}


@functools.cache
def unpacked(release):
    folder = tempfile.mkdtemp(prefix="sandstore-test-", dir=data_parent())
    atexit.register(shutil.rmtree, folder)
    subprocess.run(["tar", "-xf", f"{HERE}/fixtures/{release}.tar.xz", "--no-same-owner", "-C", folder], check=True)
    return folder


def unpack(release, name, folder):
    """Copies a file or directory of a fixture into `folder`; a name that ends with "/." stands for its content."""
    subprocess.run(["cp", "-a", "--sparse=always", f"{unpacked(release)}/{name}", folder], check=True)
    return f"{folder}/{name}"


class StoredData(CompatTest):
    def cluster_from(self, release, name, size=3, **options):
        cluster = self.own(cluster_of(SANDSTORE, size, **options))
        unpack(release, f"{name}/.", cluster.folder)
        return cluster

    def assert_writable(self, cli):
        cli.put("/docs/new", pattern("new", 70_000))
        cli("fs", "rm", "/docs/deep/large")
        self.assertEqual(cli("fs", "cat", "/docs/new"), pattern("new", 70_000))

    def test_cluster_without_feature_levels_opens_and_gains_every_feature(self):
        cluster = self.cluster_from(FILES_ONLY, "cluster")
        cli = Cli(SANDSTORE, start(cluster))
        self.assert_files(cli)
        wait_until("the log leaves level 0", lambda: any("All members are upgraded" in n.log() for n in cluster.nodes))
        # One node replays the whole log, and the others start from snapshots that the release computed.
        cluster.await_equal_state()
        self.assertEqual(cli.json("status")["configuration"]["feature_level"], 1)
        self.raise_features(cluster)
        cli("kv", "put", "key", "value")
        wait_until("the chunk files are migrated", lambda: not list(pathlib.Path(cluster.folder).glob("**/*.chunk")))
        stop(cluster)
        identities = [json.loads(pathlib.Path(node.data_dir, "identity.json").read_text()) for node in cluster.nodes]
        self.assertEqual({identity["format"] for identity in identities}, {2})
        # The votes are bound to their storage now, so an emptied node catches up before it votes again.
        shutil.rmtree(cluster.nodes[0].data_dir)
        start(cluster)
        wait_until("the emptied node votes again", lambda: any("promoted" in node.log() for node in cluster.nodes))
        self.assert_files(cli)
        self.assertEqual(cli("kv", "get", "key").strip(), b"value")
        self.assert_writable(cli)
        cluster.await_equal_state()

    def test_cluster_without_feature_levels_serves_while_a_node_is_missing(self):
        cluster = self.cluster_from(FILES_ONLY, "cluster")
        late = cluster.nodes[1]
        for node in (cluster.nodes[0], cluster.nodes[2]):
            node.start()
        cluster.await_leader()
        cli = Cli(SANDSTORE, cluster)
        self.assert_files(cli)
        # The missing node may still run the release, so the log stays at level 0, and the client adapts.
        content = pattern("long", 9 << 20)
        cli.put("/long", content)
        self.assertEqual(cli("fs", "cat", "/long"), content)
        self.assert_writable(cli)
        self.assertIn(b"upgrade and start all nodes", cli.attempt("fs", "ln", "-s", "small", "/docs/link").stderr)
        self.assertEqual(cli("fs", "ls", "/").split(), [b"docs", b"long"])
        late.start()
        wait_until("the log leaves level 0", lambda: any("All members are upgraded" in n.log() for n in cluster.nodes))
        cluster.await_equal_state()

    def test_s3_below_the_needed_feature_level_asks_to_retry(self):
        cluster = start(self.cluster_from(FILES_ONLY, "cluster", s3=True))
        cluster.await_equal_state()
        s3, sha512 = s3_of(cluster), {"x-amz-checksum-algorithm": "SHA512"}
        refused = s3.ask("PUT", "bucket")
        self.assertEqual(refused.outcome(), "503 ServiceUnavailable")
        self.assertIn("sandstore cluster raise-features", refused.one("Message"))
        self.raise_features(cluster)
        wait_until("the bucket is created", lambda: s3.ask("PUT", "bucket").status == 200)
        wait_until("SHA-512 is accepted", lambda: s3.ask("PUT", "bucket/key", **sha512).status == 200)

    def test_last_node_of_a_cluster_without_feature_levels_can_be_recovered(self):
        cluster = self.cluster_from(FILES_ONLY, "cluster")
        survivor = cluster.nodes[0]
        cli = Cli(SANDSTORE, cluster)
        cli("cluster", "recover", f"--data-dir={survivor.data_dir}", "--force")
        survivor.start()
        cluster.await_leader()
        self.assert_files(cli)
        cli("fs", "mkdir", "/after")

    def assert_cluster_data(self, cli):
        s3 = s3_of(cli.cluster)
        self.assert_files(cli)
        self.assert_later_data(cli, s3)
        self.assertEqual(cli("fs", "cat", "/docs/.snapshots/half/replaced"), pattern("first", 5000))
        self.assertEqual(cli("fs", "cat", "/coded/file"), CODED)
        self.assertEqual(len(cli("kv", "list", "--table=split").split()), 2 * 130)
        self.assertEqual(len(s3.keys("split")), 130)
        cli.cluster.await_equal_state()

    def assert_all_writable(self, cli):
        self.assert_writable(cli)
        cli("kv", "put", "--table=rows", "third", "3")
        s3_of(cli.cluster).put("bucket/new", b"new")

    def test_cluster_with_tables_and_buckets_opens(self):
        cluster = self.cluster_from(WITH_TABLES, "cluster", s3=True)
        cli = Cli(SANDSTORE, start(cluster))
        self.assertEqual(s3_of(cluster).ask("PUT", "bucket/new", x_amz_checksum_algorithm="SHA512").status, 503)
        self.assert_cluster_data(cli)
        self.raise_features(cluster)
        self.assert_cluster_data(cli)
        self.assert_all_writable(cli)

    def raise_features_past_13(self, cli, search):
        self.assertIn("needs feature level 14", search.refused(400, "illegal_argument_exception", "PUT", *FOLDING))
        self.assertIn(b"needs feature level 14",
                      cli.attempt("index", "attach", "/notes", "earlier", "--semantic").stderr)
        self.assertIn(b"needs feature level 15",
                      cli.attempt("index", "attach", "/notes", "earlier", "--exclude=old").stderr)
        cli("index", "attach", "/notes", "earlier", "--wait")
        self.raise_features(cli.cluster)
        wait_until("the node knows the new level", lambda: search.request("PUT", *FOLDING).status == 200)
        cli("index", "attach", "/notes", "later", "--wait")
        self.assertEqual(cli("search", "--index=earlier,later", "-l", "érasure"), b"/notes/old\n")
        self.assertIn(b"attach it again", cli.attempt("search", "--index=earlier", "érasure").stderr)

    def test_cluster_with_search_etcd_keys_and_shared_chunks_opens(self):
        for release in WITH_SERVICES:
            with self.subTest(release):
                cluster = self.cluster_from(release, "cluster", s3=True, services=True)
                cli = Cli(SANDSTORE, start(cluster))
                self.assert_cluster_data(cli)
                check_services(self, cli)
                with clients_of(cli) as clients:
                    clients.search.ok("POST", "/closed/_close")
                    for request in () if release in WITH_PAGES else LATER_SEARCH_REQUESTS:
                        reason = clients.search.refused(400, "illegal_argument_exception", "PUT", *request)
                        self.assertIn("needs feature level 12", reason)
                    if release in WITH_SITES:  # The release's own index has analysis version 3.
                        self.assertEqual(cli("search", "--index=notes", "-l", "érasure"), b"/notes/old\n")
                        self.raise_features(cluster)
                    else:
                        self.raise_features_past_13(cli, clients.search)
                    for request in LATER_SEARCH_REQUESTS:
                        clients.search.ok("PUT", *request)
                self.assert_all_writable(cli)
                cli("fsck")
                cluster.await_equal_state()

    def test_state_moves_to_disk_only_after_raise_features_and_survives_kills(self):
        for release in RELEASES[:-len(WITH_PAGES)]:
            with self.subTest(release):
                services = release in WITH_SERVICES
                cluster = self.cluster_from(release, "cluster", s3=True, services=services, **{"state-cache": 0})
                cli = Cli(SANDSTORE, start(cluster))
                cluster.await_equal_state()
                self.assertFalse(list(pathlib.Path(cluster.folder).glob("**/pages-*")))
                self.raise_features(cluster)
                for node in cluster.nodes:
                    wait_until("the conversion has begun", lambda node=node: "state to disk" in node.log())
                for node in cluster.nodes:
                    node.kill()
                start(cluster)
                (self.assert_files if release == FILES_ONLY else self.assert_cluster_data)(cli)
                if services:
                    check_services(self, cli)
                self.assert_writable(cli)
                self.assertTrue(list(pathlib.Path(cluster.folder).glob("**/*.ldb")))
                stop(cluster)

    def test_pages_open_and_a_backup_with_identities_restores(self):
        folder = unpacked(make_paged_state.NAME)
        for is_restored in (False, True):
            with self.subTest(is_restored=is_restored):
                cluster = self.own(cluster_of(SANDSTORE, 1, s3=True, services=True))
                if not is_restored:
                    unpack(make_paged_state.NAME, "encrypted/.", cluster.folder)
                cli = make_paged_state.start_with_keys(cluster, folder)
                if is_restored:
                    cli("backup", "restore", f"{folder}/backup", f"--encryption-key-file={folder}/master.key")
                else:
                    self.assertRegex(cluster.nodes[0].get("/metrics")[1], rb"state_page_reads_total [1-9]")
                self.assert_files(cli)
                self.assert_later_data(cli, s3_of(cluster))
                self.assertIn(b"ada", cli("user", "list"))
                check_services(self, cli, is_restored=is_restored)
                served = s3_of(cluster).ok("GET", "served/a/b")
                self.assertEqual((served.body, served.headers["x-amz-meta-kind"]), (b"file", "object"))
                self.assert_all_writable(cli)
                stop(cluster)

    def test_paged_node_opens_and_its_backup_on_s3_restores(self):
        for release, is_restored in itertools.product(WITH_PAGES, (False, True)):
            with self.subTest(release=release, is_restored=is_restored):
                if is_restored:
                    vault = start(self.cluster_from(release, "vault", 1, s3=True))
                    cluster = start(self.own(cluster_of(SANDSTORE, 1, s3=True, services=True)))
                    Cli(SANDSTORE, cluster, **s3_variables(vault))(
                        "backup", "restore", f"--encryption-key-file={unpacked(release)}/master.key", "s3://vault/site")
                else:
                    cluster = start(self.cluster_from(release, "paged", 1, s3=True, services=True))
                    self.assertRegex(cluster.nodes[0].get("/metrics")[1], rb"state_page_reads_total [1-9]")
                    self.assertEqual(s3_of(cluster).get("open/object").body, UNREGISTERED)
                cli, s3 = Cli(SANDSTORE, cluster), s3_of(cluster)
                self.assert_files(cli)
                self.assert_later_data(cli, s3)
                self.assertEqual({key: s3.get(f"served/{key}").body for key in s3.keys("served")}, SERVED)
                self.assertEqual(s3.get("served/object").headers["x-amz-meta-kind"], "object")
                check_services(self, cli, is_restored=is_restored)
                self.raise_features(cluster)
                self.assert_all_writable(cli)
                cli("fsck")

    def installation(self, release, variant):
        """Returns nodes without data, and the credentials that were recorded."""
        folder = pathlib.Path(unpacked(release))
        site = self.enterContext(site_data.Installation(SANDSTORE, f"{folder}/cluster.key"))
        self.own(site.cluster)
        self.own(site.target)
        return site, json.loads((folder / variant / "credentials.json").read_text())

    def test_node_with_rules_tokens_vectors_and_an_import_continues(self):
        for release, variant in itertools.product(WITH_SITES, site_data.VARIANTS):
            with self.subTest(release=release, variant=variant):
                site, credentials = self.installation(release, variant)
                unpack(release, f"{variant}/first/.", site.cluster.folder)
                unpack(release, f"{variant}/second/.", site.target.folder)
                site_data.check_site(self, site, credentials)

    def test_backup_with_rules_a_provider_and_a_semantic_index_restores(self):
        for release in WITH_SITES:  # Both variants write backups in the same format.
            with self.subTest(release):
                site, credentials = self.installation(release, "site-pages")
                start(site.cluster)
                site.cli("backup", "restore", f"{unpacked(release)}/site-pages/backup",
                         f"--encryption-key-file={unpacked(release)}/master.key")
                site_data.check_restored_site(self, site, credentials)

    def test_blobs_of_an_open_block_are_registered(self):
        for variant in make_grants.VARIANTS:
            with self.subTest(variant):
                cluster = start(self.cluster_from(make_grants.NAME, variant, 1, s3=True))
                self.assertIn(b"4 objects in 1 bucket, no problems", Cli(SANDSTORE, cluster)("fsck"))
                for path, content in make_grants.OBJECTS.items():
                    self.assertEqual(s3_of(cluster).get(path).body, content)

    def test_state_with_a_described_mount_opens(self):
        for variant in make_grants.VARIANTS:
            with self.subTest(variant):
                cli = Cli(SANDSTORE, start(self.cluster_from(make_mounts.NAME, variant, 1)))
                self.assertIn(make_mounts.HOST.encode(), cli("cluster", "mounts"))

    def test_a_recorded_census_is_used_and_follows_changes(self):
        cluster = start(self.cluster_from(make_census.NAME, "pages", 3, **make_census.FLAGS))
        cli, leader = Cli(SANDSTORE, cluster), cluster.await_leader()
        wait_until("it is healthy", lambda: leader.get("/health")[0] == 200)
        self.assertEqual(cli.json("status")["copies"]["chunks"], make_census.CHUNKS)
        self.assertIn(b"\nsandstore_mover_listed_chunks_total 0\n", leader.get("/metrics")[1])
        for path, content in make_census.FILES.items():
            self.assertEqual(cli("fs", "cat", path), content)
            cli("fs", "rm", path)
        wait_until("no chunk is left", lambda: cli.json("status")["copies"]["chunks"] == 0)

    def test_recorded_hosts_keep_their_settings_and_a_dropped_name(self):
        cluster = make_hosts.label(self.cluster_from(make_hosts.NAME, "pages", 6, **make_hosts.FLAGS))
        down = json.loads(pathlib.Path(cluster.folder, "down.json").read_text())
        for node in cluster.nodes:
            if node.node_id not in down:
                node.start()
        cli = Cli(SANDSTORE, cluster)
        cluster.await_ready()
        self.assertIn(b"Coding: auto (set here)", cli("fs", "stat", "/auto"))
        self.assertEqual([host["name"] for host in cli.json("status")["hosts"]], ["a", "b", "c"])
        refused = cluster.sandstore("kv", "put", "--table=dropped", "key", "value", "--timeout=3s")
        self.assertIn(b"may still accept writes", refused.stderr)
        for node_id in down:
            cluster.node(node_id).start()
        cli("kv", "put", "--table=dropped", "key", "value")
        self.assertEqual(cli("fs", "cat", make_hosts.PATH), make_hosts.CONTENT)
        group = next(group for group in cli.json("cluster", "groups") if group.get("table") == "dropped")
        self.assertEqual(sum(replica.get("phase") != "comes" for replica in group["replicas"]), 3)

    def test_a_recorded_outage_continues(self):
        for variant in make_grants.VARIANTS:
            with self.subTest(variant):
                first, second, third = self.cluster_from(make_outages.NAME, variant, 3, **make_outages.FLAGS).nodes
                first.start()
                second.start()
                for finding in "start or replace node-3", "1 of 1 chunks have fewer than 3 replicas":
                    wait_until(finding, lambda node=first, finding=finding: finding in str(node.get("/health")))
                third.start()
                wait_until("it is healthy", lambda node=first: node.get("/health")[0] == 200)

    def test_a_recorded_mirror_replaces_the_lost_pages(self):
        for fixture, name, path, content in ((make_mirror.NAME, "pages", make_mirror.PATH, make_mirror.CONTENT),
                                             *((each, "paged", "/served/file", SERVED["file"]) for each in WITH_SITES)):
            with self.subTest(fixture):
                cluster = self.cluster_from(fixture, name, 1)
                tables = list(pathlib.Path(cluster.folder).glob("*/snapshots/pages-*/*.ldb"))
                self.assertTrue(tables)
                for table in tables:
                    table.unlink()
                salvaged = cluster.sandstore("salvage", f"--data-dir={cluster.nodes[0].data_dir}", "--force")
                self.assertIn(b"nothing is lost", salvaged.stdout)
                self.assertEqual(Cli(SANDSTORE, start(cluster))("fs", "cat", path), content)

    def test_a_semantic_index_keeps_its_vectors(self):
        server = FakeEmbeddings()
        self.addCleanup(server.close)
        cli = Cli(SANDSTORE, start(self.cluster_from(make_semantic.NAME, "single", 1, services=True,
                                                     **{"search-embeddings-url": server.url})))
        cli.put("/notes/copy", make_semantic.LONG.encode())
        self.assertIn(b"files with refused passages: 2", cli("index", "status", "--wait"))
        self.assertEqual(server.texts, [make_semantic.PENDING])
        self.assertIn(b"passage: The car needs new brakes.", cli("search", "-n1", "automobile"))
        self.assertEqual(cli("search", "-l", "-n1", "physician"), b"/notes/pending\n")

    def test_documents_that_were_indexed_without_readers_get_their_text(self):
        cli = Cli(SANDSTORE, start(self.cluster_from(make_unread_documents.NAME, "single", 1, services=True)))
        cli("index", "status", "--wait")
        self.assertEqual(sorted(cli("search", "-l", "Kündigung").decode().split()),
                         sorted(f"/d/{name}" for name in make_unread_documents.encoded_files()))
        self.assertEqual(cli("search", "-l", "base64 | S8O8bmRpZ3VuZw*"), b"/d/plain.txt\n")

    def test_the_messages_of_a_mailbox_keep_their_documents(self):
        cli = Cli(SANDSTORE, start(self.cluster_from(make_mailboxes.NAME, "single", 1, services=True)))
        cli.put("/d/Inbox", make_mailboxes.mailbox("second", "third"))
        cli("index", "status", "--wait")
        hits = json.loads(cli("search", "--json", "plover"))["hits"]
        self.assertEqual(sorted(hit["message"]["subject"] for hit in hits), ["second", "third"])

    def test_providers_and_restricted_keys_open(self):
        cluster = self.cluster_from(make_identities.NAME, "single", 1, s3=True)
        self.assertIn(make_identities.ISSUER.encode(), make_identities.start_with_key(cluster)("provider", "list"))
        s3 = s3_of(cluster)
        s3.secret = make_identities.SECRET
        for key, request, status in (("lister", "GET photos", 200), ("lister", "PUT photos/a", 403),
                                     ("expired", "GET photos", 400)):
            s3.key = key
            self.assertEqual(s3.ask(*request.split()).status, status)

    def test_users_without_a_uid_keep_their_files_and_stop_sharing_new_ones(self):
        cluster = self.cluster_from(make_identities.NAME, "single", 1, s3=True)
        root = make_identities.start_with_key(cluster)
        root("fs", "chmod", "1777", "/")

        def user(name):
            root("user", "add", name, "--exports=/:rw")
            key = root.json("key", "add", name)
            return Cli(SANDSTORE, cluster, SANDSTORE_ACCESS_KEY=key["name"], SANDSTORE_SECRET_KEY=key["secret"])
        ann, bob = user("ann"), user("bob")
        self.assertEqual(ann.json("whoami")["uid"], 65534)
        ann.put("/old", b"old")
        root("cluster", "raise-features")
        eve = user("eve")
        ann.put("/new", b"new")
        for path, readers in ("/old", [ann, bob]), ("/new", [ann]):
            ann("fs", "chmod", "600", path)
            self.assertEqual([cli for cli in (ann, bob, eve) if not cli.attempt("fs", "cat", path).returncode], readers)

    def test_the_record_of_a_person_opens(self):
        cluster = self.cluster_from(make_people.NAME, "single", 1, s3=True)
        root = make_identities.start_with_key(cluster)
        self.assertEqual(make_people.sign_on(cluster).get("team/private").body, b"content")
        self.assertEqual([user["login"] for user in root.json("user", "list")], ["erin"])

    def test_state_with_journals_opens(self):
        for variant in make_grants.VARIANTS:
            with self.subTest(variant), make_journals.Receiver() as hook:
                site = make_journals.site_of(start(self.cluster_from(make_journals.NAME, variant, 1, s3=True)))
                site.do("webhook", "set", "app", hook.url)
                for bucket in make_journals.BUCKETS:
                    self.assertEqual(hook.history(f"{bucket}/key", 2), [("Put", 4), ("Delete", 0)])

    def test_state_with_held_deletes_opens(self):
        cluster = self.cluster_from(make_held_deletes.NAME, make_held_deletes.VARIANT, 1, s3=True)
        site = make_held_deletes.start_behind(self.enterContext(site_data.Proxy()), cluster)
        self.assertIn(b"replicate rm rule", cluster.sandstore("rm", "-r", ":/files").stderr)
        site.do("replicate", "resume", "rule")
        site.await_feed("rule", state="following", held_deletes=3)
        self.assertEqual(site.keys("replicas"), make_held_deletes.KEYS)
        site.do("replicate", "confirm", "rule")
        site.await_feed("rule", in_sync=True)
        self.assertEqual(site.keys("replicas"), [])

    def test_state_with_lineages_opens(self):
        s3 = s3_of(start(self.cluster_from(make_lineage.NAME, make_lineage.VARIANT, 1, s3=True)))
        for bucket in make_lineage.BUCKETS:
            for key, lineage in make_lineage.LINEAGES.items():
                headers = s3.ok("HEAD", f"{bucket}/{key}", x_sandstore_lineage="?").headers
                self.assertEqual(headers["x-sandstore-lineage"].partition(".")[2], lineage)

    def test_state_of_a_paired_bucket_opens(self):
        site = make_journals.site_of(start(self.cluster_from(make_pair.NAME, make_pair.VARIANT, 1, s3=True)))
        self.assertEqual(site.contents("data"), {"conflict": b"winner", "tagged": b"arrived"})
        self.assertEqual(site.s3.get("data/tagged", "tagging").one("TagSet/Tag/Value"), "other")
        (conflict,) = site.feed("pair")["latest_conflicts"]
        site.s3.ok("DELETE", "data/conflict", {"versionId": conflict["winner"]})
        self.assertEqual(site.s3.get("data/conflict").headers["x-amz-version-id"], conflict["loser"])
        histories = site.s3.get("data", {"versions": "", "prefix": "expired", "max-keys": 9}, x_sandstore_pair="list")
        self.assertIn(b"expired", histories.body)

    def test_state_with_part_indices_opens(self):
        part, parts = make_part_index.PART, make_part_index.PARTS
        border = 32 * len(part)  # Of two rows of the index.
        for variant in make_grants.VARIANTS:
            with self.subTest(variant):
                s3 = s3_of(start(self.cluster_from(make_part_index.NAME, variant, 1, s3=True)))
                listed = s3.get("data", "versions")
                self.assertEqual(listed.all("*/Key"), ["long", "long", "long", "part"])
                for version in ({"versionId": each} for each in listed.all("Version/VersionId")[:2]):
                    s3.ok("DELETE", "data/long", {**version, "tagging": ""})
                    self.assertEqual(s3.get("data/long", version, range=f"bytes={border - 5}-{border + 4}").body,
                                     part[-5:] + part[:5])
                    self.assertEqual(s3.get("data/long", {**version, "partNumber": parts}).body, part)
                    s3.ok("DELETE", "data/long", version)
                self.assertEqual(s3.keys("data"), ["part"])
                upload = {"uploadId": s3.get("data", "uploads").one("Upload/UploadId")}
                self.assertEqual(s3.get("data/open", upload).all("Part/Size"), ["10"])
                s3.ok("DELETE", "data/open", upload)
                self.assertEqual(s3.get("data", "uploads").all("Upload/Key"), [])

    def test_state_with_imported_versions_opens(self):
        ids = make_imports.IDS
        for variant in make_grants.VARIANTS:
            with self.subTest(variant):
                s3 = s3_of(start(self.cluster_from(make_imports.NAME, variant, 1, s3=True)))
                for bucket, refusal in ("opened", 403), ("closed", 409):
                    listed = s3.get(bucket, "versions")
                    self.assertEqual(listed.all("*/VersionId"), ids[::-1])
                    self.assertEqual(set(listed.all("*/LastModified")), {make_imports.TIME})
                    for version in ids[:-1]:
                        self.assertEqual(s3.get(f"{bucket}/key", {"versionId": version}).body.decode(), version)
                        self.assertEqual(s3.ask("DELETE", f"{bucket}/key", {"versionId": version}).status, refusal)
                s3.ok("DELETE", "opened/key", {"versionId": ids[-1]})
                self.assertEqual(s3.get("opened/key").headers["x-amz-version-id"], ids[-2])

    def test_single_node_without_raft_opens(self):
        for release in RELEASES:
            with self.subTest(release):
                cli = Cli(SANDSTORE, start(self.cluster_from(release, "single", 1, replicator="noop")))
                self.assert_files(cli)
                self.assert_writable(cli)

    def test_encrypted_node_opens(self):
        for release in (WITH_TABLES, *WITH_SERVICES):
            with self.subTest(release):
                services = release in WITH_SERVICES
                cluster = self.cluster_from(release, "encrypted", 1, s3=True, services=services, insecure="true")
                master_key, cluster_key = (unpack(release, f"{name}.key", cluster.folder)
                                           for name in ("master", "cluster"))
                cluster.nodes[0].flags.update({"encryption-key-file": master_key, "cluster-key-file": cluster_key})
                cli = Cli(SANDSTORE, start(cluster), SANDSTORE_CLUSTER_KEY_FILE=cluster_key)
                self.assert_files(cli)
                self.assert_later_data(cli, s3_of(cluster))
                self.assertIn(b"ada", cli("user", "list"))
                if services:
                    check_services(self, cli)
                self.assert_all_writable(cli)
                stop(cluster)

    def test_backups_verify_and_restore(self):
        for release, name in itertools.product(RELEASES, ("backup", "backup.tar", "encrypted-backup")):
            if (release, name) == (FILES_ONLY, "encrypted-backup"):
                continue
            with self.subTest(release=release, backup=name):
                cluster = self.own(cluster_of(SANDSTORE, 1, s3=True, services=release in WITH_SERVICES))
                cli = Cli(SANDSTORE, start(cluster))
                self.raise_features(cluster)
                backup = unpack(release, name, cluster.folder)
                if name.endswith(".tar"):
                    cli("backup", "restore", "-", input=pathlib.Path(backup).read_bytes())
                else:
                    key = [] if name == "backup" else [
                        f"--encryption-key-file={unpack(release, 'master.key', cluster.folder)}"]
                    cli("backup", "verify", *key, backup)
                    cli("backup", "restore", *key, backup)
                self.assert_files(cli)
                if release != FILES_ONLY:
                    self.assert_later_data(cli, s3_of(cluster))
                if release in WITH_SERVICES:
                    check_services(self, cli, is_restored=True)
                stop(cluster)

    def test_backup_with_packs_restores(self):
        cluster = start(self.own(cluster_of(SANDSTORE, 1)))
        cli = Cli(SANDSTORE, cluster)
        for name, key in make_packed_backup.KEYS.items():
            backup = unpack(make_packed_backup.NAME, name, cluster.folder)
            cli("backup", "verify", backup, *key)
            cli("backup", "restore", backup, *key, f"--into=/{name}")
            cli("backup", "restore", backup, *key, "--table=default", f"--as={name}")
            for path, content in make_packed_backup.FILES.items():
                self.assertEqual(cluster.cat(f"/{name}{path}"), content)
            self.assertEqual(cli("kv", "get", f"--table={name}", "colour").strip(), b"green")

    def test_backup_lineages_stay_apart_and_the_restored_node_continues_them(self):
        cluster = self.cluster_from(make_backup_lineages.NAME, "restored", 1)
        vault = unpack(make_backup_lineages.NAME, "vault", cluster.folder)
        cli = Cli(SANDSTORE, start(cluster))
        cli("backup", "create", vault)
        cli("backup", "prune", vault, "--keep=1")
        self.assertEqual([backup["lineage"] for backup in cli.json("backup", "list", vault)], [1, 2, 3])

    def test_the_backup_before_a_recorded_or_unrecorded_loss_is_kept(self):
        cluster = self.cluster_from(make_backup_losses.NAME, "cluster", 1, s3=True)
        cli = Cli(SANDSTORE, start(cluster))
        for name in make_backup_losses.VAULTS:
            with self.subTest(name):
                vault = unpack(make_backup_losses.NAME, name, cluster.folder)
                ids = [backup["id"] for backup in cli.json("backup", "list", vault)]
                # With other hashes than the stored ones, this would find everything lost.
                made = cli.attempt("backup", "create", vault)
                self.assertEqual((made.returncode, b"notice" in made.stderr), (0, False), made.stderr)
                self.assertEqual(cli("backup", "prune", vault, "--keep=2").decode().split(), [ids[0], ids[2]])
                self.assertEqual(cli("backup", "prune", vault, "--keep=2"), b"")

    def test_a_standby_recovers_everything(self):
        for variant in make_standby.VARIANTS:
            with self.subTest(variant):
                cluster = self.cluster_from(make_standby.NAME, variant, 1, s3=True)
                node, cli = cluster.nodes[0], Cli(SANDSTORE, cluster, **s3_variables(cluster))
                node.node_id, node.data_dir = make_standby.STANDBY, f"{cluster.folder}/{make_standby.STANDBY}"
                cli("cluster", "recover", "--force", f"--data-dir={node.data_dir}")
                cluster.start()
                wait_until("it leads", lambda cli=cli: cli.attempt("fs", "ls", "/").returncode == 0)
                cli("cluster", "recover-tables", "--force")
                self.assert_files(cli)
                self.assert_later_data(cli, s3_of(cluster))
                self.assertIn(b"minio", cli("s3", "dialect"))

    def test_a_recorded_key_rotation_continues(self):
        for variant in make_rotation.VARIANTS:
            with self.subTest(variant):
                cluster = self.cluster_from(make_rotation.NAME, variant, 1)
                cli = make_rotation.with_keys(cluster)
                start(cluster)
                self.assertIn(b"the old keys stay valid until", cli("status"))
                self.assertTrue(make_rotation.accepts_old_key(cluster))
                self.assertIn(b"Resuming", cli("cluster", "rotate-keys", "--overlap=0s"))
                self.assertFalse(make_rotation.accepts_old_key(cluster))

    def test_a_backup_brings_its_dialect(self):
        cluster = start(self.own(cluster_of(SANDSTORE, 1, s3=True)))
        cli = Cli(SANDSTORE, cluster, **s3_variables(cluster))
        cli("backup", "restore", unpack(make_standby.NAME, "backup", cluster.folder))
        self.assert_later_data(cli, s3_of(cluster))
        self.assertIn(b"minio", cli("s3", "dialect"))

    def test_backup_directories_are_continued(self):
        for release in RELEASES:
            with self.subTest(release=release):
                cluster = start(self.cluster_from(release, "cluster", 3))
                cli, backup = Cli(SANDSTORE, cluster), unpack(release, "backup", cluster.folder)
                cli.put("/added", b"later")
                made = cli.json("backup", "create", backup)
                self.assertLess(made["new_chunks"], made["chunks"])
                cli("backup", "prune", backup, "--keep=1")
                cli("backup", "verify", backup)

    def test_backup_of_search_restores(self):
        cluster = self.own(cluster_of(SANDSTORE, 1))
        search, cli = make_search_backup.start_with_search(cluster), Cli(SANDSTORE, cluster)
        self.addCleanup(search.close)
        backup, stream = (unpack(make_search_backup.NAME, name, cluster.folder) for name in ("backup", "backup.tar"))
        cli("backup", "verify", backup)
        cli("backup", "restore", backup)
        cli("backup", "restore", "-", "--index=logs", "--as=copy", input=pathlib.Path(stream).read_bytes())
        for index in ("now", "copy"):
            self.assertEqual(search.ok("GET", f"/{index}/_count?q=text:line")["count"], 10)
            routed = search.ok("GET", f"/{index}/_doc/routed?routing=r")
            self.assertEqual((routed["_version"], routed["_source"]), (42, {"number": 1}))
        search.ok("PUT", "/logs-2")
        self.assertEqual(search.ok("GET", "/logs-2/_count")["_shards"]["total"], 2)
        self.assertEqual(search.ok("GET", "/_cluster/settings")["persistent"], {"search": {"max_buckets": "77"}})

    def test_traces_print(self):
        for release in RELEASES:
            with self.subTest(release), tempfile.TemporaryDirectory() as folder:
                done = run([SANDSTORE, "trace", "print", unpack(release, "node.trace", folder)])
                self.assertEqual(done.returncode, 0, done.stderr.decode())
                self.assertIn(b"/docs/deep/large", done.stdout)


class Programs(CompatTest):
    """The build compiles the releases' programs, unchanged, against the current library (tests/CMakeLists.txt)."""

    def test_programs_of_the_releases_work(self):
        cluster = start(self.own(cluster_of(SANDSTORE)))
        self.raise_features(cluster)
        for release in (FILES_ONLY, WITH_TABLES):  # Later ones have the same load.cc and row_load.cc as fd27732.
            for load in (Load(cluster, 2, f"/load-{release}"), Streams(cluster, 1, f"/streams-{release}")):
                with self.subTest(release=release, load=load.MODE):
                    load.command[0] = os.path.join(BINARY_DIR, "tests", f"{release}_load")
                    self.addCleanup(load.kill)
                    load.start().await_acknowledged(6)
                    load.finish()
                    self.assertEqual((load.failures(), load.problems()), ([], []))
        done = run([os.path.join(BINARY_DIR, "tests", f"{WITH_TABLES}_row_load"), f"--servers={cluster.servers()}",
                    "--table=rows", "--rows=20", "--bytes=8"])
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        self.assertEqual(json.loads(done.stdout)["rows"], 20)
        for release in WITH_SERVICES[:1]:  # Likewise for these two programs.
            printed = Cli(os.path.join(BINARY_DIR, "tests", f"{release}_example"), cluster)()
            self.assertEqual(printed, b"/example.txt: Hello, file\ngreeting: Hello, key\n")
            Cli(os.path.join(BINARY_DIR, "tests", f"{release}_checks"), cluster)("sinks", cluster.servers())


class FeatureLevels(CompatTest):
    """The feature table against the rows that surface.txt has recorded of the releases."""

    def setUp(self):
        self.header = surface_sources.feature_headers(SOURCE_DIR)
        rows = (row.split("=") for row in surface.read_record()[surface_sources.FEATURES])
        self.released = {name: int(level) for name, level in rows}
        self.last = max(self.released.values())

    def check(self, header):
        rows, latest = surface_sources.feature_rows(header)
        for name, level in self.released.items():
            self.assertEqual(rows.get(name), level, f"{name} is released: old logs replay through it")
        self.assertLessEqual(latest, self.last + 1, "a release adds only one level")
        for name in rows.keys() - self.released.keys():
            self.assertEqual(rows[name], self.last + 1, f"{name} is new: released nodes cannot apply it")
        self.assertEqual(latest, max(rows.values()), "kLatest is the highest row's level")

    def test_released_rows_stay_and_new_rows_share_the_next_level(self):
        self.check(self.header)

    def test_wrong_tables_are_noticed(self):
        def header(latest, **changes):
            rows = self.released | changes | {"kLatest": latest}
            return "".join(f"inline constexpr Level {name} = {level};\n" for name, level in rows.items() if level)
        last = self.last
        self.check(header(last + 1, kNew=last + 1))
        for why, wrong in (("kPosix is released", header(last, kPosix=5)),
                           ("kPosix is released", header(last, kPosix=None)),
                           ("kNew is new", header(last, kNew=last)),
                           ("only one level", header(last + 2, kNew=last + 1)),
                           ("highest row", header(last, kNew=last + 1)),
                           ("as numbers", header(last, kNew="kPosix"))):
            self.assertRaisesRegex(AssertionError, why, self.check, wrong)


class Surface(CompatTest):
    def test_nothing_that_a_release_offered_is_missing(self):
        recorded, current = surface.read_record(), surface.new_surface()
        surface.add_commands(current, SANDSTORE)
        surface_sources.add_sources(current, SOURCE_DIR)
        cli = surface.start_filled(self.own(cluster_of(SANDSTORE, s3=True, services=True)), SANDSTORE)
        surface.add_routes(current, cli, surface_services.candidates_in_record(recorded))

        def complete():  # Some metrics and fields appear with the first periodic report.
            surface.add_running(current, cli)
            return not surface.missing(recorded, current)
        try:
            wait_until("the whole surface has appeared", complete)
        except AssertionError:
            self.fail(f"missing since a release: {json.dumps(surface.missing(recorded, current), indent=1)}")
        self.assertIn("--node-id", recorded["flags of sandstore node"])


if __name__ == "__main__":
    main()
