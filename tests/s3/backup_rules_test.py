"""A restore brings back webhooks, notification rules and replication rules, or names them."""
from feed_kit import Receiver, Site
from s3_kit import start_with_s3
from tools_kit import ToolsTest

# isort: split
import harness


class RestoredRules(ToolsTest):
    def setUp(self):
        self.receiver = self.enterContext(Receiver())
        self.target = Site(start_with_s3(self.cluster(size=1)).nodes[0].s3_port)
        self.target.s3.put("replicas")
        self.start_site()
        self.site.s3.put("photos")
        self.do("fs", "mkdir", "/home")
        for name in "thumbnails", "unused":
            self.site.do("webhook", "set", name, self.receiver.url)
        self.site.do("events", "s3://photos", "thumbnails")
        for name, source in ("offsite", "s3://photos"), ("homes", ":/home"):
            self.site.do("replicate", "add", name, source, *self.target.as_target(f"replicas/{name}"))
        for key in "delete/pending/1", "request/pending", "future/row":
            self.do("kv", "put", "--force", "--table=s3.feed", key, "{}")
        self.vault = f"{self.nodes.folder}/backup"
        self.do("backup", "create", self.vault)

    def start_site(self):
        self.start_node()
        self.site = Site(self.s3_port, self.root["SANDSTORE_ACCESS_KEY"], self.root["SANDSTORE_SECRET_KEY"])

    def restore(self, *flags, status=0, **options):
        done = self.ask({}, "backup", "restore", self.vault, f"--cluster-key-file={self.key_file}", *flags, **options)
        self.assertEqual(done.returncode, status, done.stderr.decode())
        return done.stderr.decode()

    def await_events(self):
        def has_arrived():
            self.site.s3.put("photos/new", b"1")
            return "photos/new" in self.receiver.arrivals
        harness.wait_until("the restored rule sends events", has_arrived)

    def test_rules_are_merged_into_those_of_a_new_cluster(self):
        self.start_site()
        self.site.do("webhook", "set", "thumbnails", self.receiver.url)
        said = self.restore()
        for line in ("webhook thumbnails .* keeps its own", "webhook unused .* restored, but stopped",
                     "rule offsite .* restored, but stopped.* diff offsite.* resync offsite",
                     "future/row .* not restored",
                     "offsite: its secret cannot be decrypted with this cluster's key", "the backup has no users"):
            self.assertRegex(said, line)
        self.assertNotIn(b"/pending", self.do("kv", "list", "--table=s3.feed"))
        self.await_events()
        self.site.await_feed("unused", "webhook", state="stopped")
        self.site.do("replicate", "set", "offsite", *self.target.as_target("")[1:])
        self.site.await_feed("offsite", state="stopped")
        self.assertNotIn("offsite/new", self.target.keys("replicas"))
        self.site.do("replicate", "resync", "offsite")
        harness.wait_until("the rule runs", lambda: "offsite/new" in self.target.keys("replicas"))

    def test_partial_restores_bring_or_name_the_rules_of_their_data(self):
        stream = self.do("backup", "create", "-")
        self.assertNotIn("delete", self.restore("--bucket=photos", status=1))
        self.assertIn("so does every other table", self.restore("--only=tables", status=1))
        self.assertRegex(self.restore("--into=/old"), "rule homes .* is not restored")
        said = self.restore("--bucket=photos", "--as=copy")
        self.assertRegex(said, "new name: the notification rules .*\n.*new name: replication rule offsite")
        self.assertNotIn("thumbnails", self.site.do("events", "s3://copy"))

        for name in "offsite", "homes":
            self.site.do("replicate", "rm", name)
        self.site.do("rb", "s3://photos")
        self.vault = "-"
        self.assertNotRegex(self.restore("--bucket=photos", input=stream), "decrypted|homes|unused")
        self.await_events()
        self.site.await_feed("offsite", state="stopped")

        self.site.do("replicate", "add", "other", "s3://copy", *self.target.as_target("replicas/homes"))
        self.assertRegex(self.restore("--only=tables", input=stream, status=1),
                         "homes .* its own replication rule other")
        self.site.do("replicate", "rm", "other")
        self.restore("--only=tables", input=stream)
        self.site.await_feed("homes", state="stopped")


if __name__ == "__main__":
    harness.main()
