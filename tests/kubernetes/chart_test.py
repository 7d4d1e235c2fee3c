"""The Helm chart without a cluster: it passes `helm lint`, renders as its values say, and refuses wrong values."""
import re
import subprocess
import unittest

from kubernetes_kit import CHART, ROOT

NO_HELM = 127
EVERYTHING = ("roles.enabled=true,tls.enabled=true,encryption.enabled=true,backup.enabled=true,"
              "networkPolicy.enabled=true,serviceMonitor.enabled=true,ingress.enabled=true,"
              "ingress.hosts.s3=s3.example.com,ingress.hosts.etcdApi=kv.example.com,restore.claim=old,"
              "restore.directory=old,encryption.formerSecret=former")


def helm(*arguments):
    return subprocess.run([ROOT / "scripts/helm", *arguments], capture_output=True, text=True, check=False)


def setUpModule():
    done = helm("version")
    if done.returncode == NO_HELM:
        raise unittest.SkipTest("needs helm, or micromamba to install it")
    assert done.returncode == 0, done.stderr


class Chart(unittest.TestCase):
    def render(self, settings, release="sandstore"):
        """The text of each object, by "Kind/name"."""
        done = helm("template", release, CHART, "--namespace=ns", f"--set={settings}")
        self.assertEqual(done.returncode, 0, done.stderr)
        objects = {}
        for text in done.stdout.split("\n---\n"):
            key = "/".join(re.search(rf"^{field}: (.*)$", text, re.MULTILINE)[1] for field in ("kind", "  name"))
            self.assertNotIn(key, objects)
            self.assertNotRegex(text, "<nil>|<no value>|%!")
            objects[key] = text
        return objects

    def test_lint(self):
        for settings in ("replicas=3", EVERYTHING):
            done = helm("lint", "--strict", CHART, f"--set={settings}")
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_version_is_the_programs(self):
        version = re.search(r"project\(sandstore VERSION ([0-9.]+)", (ROOT / "CMakeLists.txt").read_text())[1]
        self.assertIn(f"appVersion: {version}\n", helm("show", "chart", CHART).stdout)

    def test_the_default_serves_every_api_with_authentication(self):
        objects = self.render("config.range-rows=5000000")
        self.assertEqual(set(objects), {
            "StatefulSet/sandstore", "Service/sandstore", "Service/sandstore-headless", "Pod/sandstore-smoke",
            "PodDisruptionBudget/sandstore", "Secret/sandstore-credentials", "Job/sandstore-pre-upgrade",
            "Job/sandstore-pre-rollback"})
        for text in ("--s3-listen=:9000", "--etcd-api-listen=:2379", "--search-listen=:9200", "/readyz?rollout",
                     "SANDSTORE_CLUSTER_KEY_FILE", "--range-rows=5000000", ",sandstore.ns.svc.cluster.local,"):
            self.assertIn(text, objects["StatefulSet/sandstore"])
        self.assertNotEqual(objects["Secret/sandstore-credentials"],
                            self.render("replicas=3")["Secret/sandstore-credentials"])

    def test_scaling_changes_no_pod_and_drains_first(self):
        three, five, one = (self.render(f"replicas={count}") for count in (3, 5, 1))
        self.assertEqual(three["StatefulSet/sandstore"].replace("replicas: 3", "replicas: 5"),
                         five["StatefulSet/sandstore"])
        self.assertIn("value: sandstore-0=sandstore-0.sandstore-headless.ns.svc.cluster.local:8080\n",
                      one["StatefulSet/sandstore"])
        for hook in ("pre-upgrade", "pre-rollback"):
            self.assertRegex(five[f"Job/sandstore-{hook}"], r"- scale-down\s+- --timeout=1h\s+- sandstore=5\n")
        self.assertEqual([key for key in self.render("scaleDown.enabled=false") if key.startswith("Job/")], [])

    def test_roles_and_all_options(self):
        objects = self.render(EVERYTHING + ",roles.data.config.storage-tier=hot,roles.data.persistence.size=1Ti")
        sets = {role: objects[f"StatefulSet/sandstore-{role}"] for role in ("master", "data", "coordination")}
        for text, roles in [("--storage-tier=hot", ["data"]), ("storage: 1Ti", ["data"]),
                            ("--s3-listen", ["coordination"]), ("--maintenance", ["master", "data"]),
                            ("--encryption=on", list(sets)), ("SANDSTORE_TLS_CERT", list(sets)),
                            (",kv.example.com,s3.example.com", list(sets)),
                            ("value: sandstore-master-0=", list(sets))]:
            self.assertEqual([role for role in sets if text in sets[role]], roles, text)
        self.assertIn("component: coordination", objects["Service/sandstore"])
        self.assertIn("/backups/sandstore-encrypted", objects["CronJob/sandstore-backup"])
        for text in (objects["CronJob/sandstore-backup"], *sets.values()):
            self.assertRegex(text, r"(?s)SANDSTORE_ENCRYPTION_FORMER_KEY_FILE.* name: former\n")
        self.assertIn("/backups/old", objects["Job/sandstore-restore"])
        self.assertIn("port: {name: etcd-api}", objects["Ingress/sandstore"])
        self.assertIn("scheme: https", objects["ServiceMonitor/sandstore"])
        self.assertIn("port: 9200", objects["NetworkPolicy/sandstore"])
        for key, text in objects.items():
            if key.startswith(("Secret/", "PersistentVolumeClaim/")):
                self.assertIn("helm.sh/resource-policy: keep", text, key)

    def test_existing_secrets_and_disabled_apis_leave_nothing_behind(self):
        objects = self.render("auth.existingSecret=a,tls.enabled=true,tls.existingSecret=t,encryption.enabled=true,"
                              "encryption.existingSecret=e,backup.enabled=true,backup.existingClaim=b,"
                              "search.enabled=false,etcdApi.enabled=false")
        self.assertEqual([key for key in objects if key.startswith(("Secret/", "PersistentVolumeClaim/"))], [])
        self.assertNotRegex("".join(objects.values()), "sandstore-(credentials|ca|encryption|backups)|9200|2379")

    def test_any_release_name_gives_valid_and_distinct_names(self):
        seen = set()
        for release in ("x" * 52 + "a", "x" * 52 + "b", "1.2", "1-2"):
            objects = self.render("roles.enabled=true,backup.enabled=true", release)
            self.assertFalse(seen & set(objects), release)
            seen |= set(objects)
        for key in seen:
            kind, name = key.split("/")
            self.assertRegex(name, "^[a-z][-a-z0-9]*[a-z0-9]$")
            self.assertLessEqual(len(name), 52 if kind in ("StatefulSet", "CronJob") else 63, key)

    def test_wrong_values_are_refused_by_name(self):
        for settings, named in [
                ("replicaz=3", "replicaz"), ("tls.enable=true", "enable"), ("roles.data.replica=4", "replica"),
                ("resources.limit.memory=1Gi", "limit"), ("resources.limits.memroy=1Gi", "memroy"),
                ("podSecurityContext.runAsUsr=1", "runAsUsr"), ("ingress.hosts.S3=a", "S3"), ("replicas=0", "replicas"),
                ("tls.enabled=yes", "enabled"), ("persistence.size=10GB", "size"), ("config.peers=a", "peers"),
                ("backup.schedule=daily", "schedule"), ("ingress.enabled=true", "ingress.hosts"),
                ("ingress.enabled=true,ingress.hosts.s3=a,s3.enabled=false", "s3.enabled"),
                ("encryption.formerSecret=old", "encryption.enabled"),
                ("tls.existingSecret=ca", "tls.enabled"), ("restore.claim=old", "restore.directory"),
                ("backup.enabled=true,restore.claim=sandstore-backups,restore.directory=sandstore", "restore.backup")]:
            done = helm("template", "sandstore", CHART, f"--set={settings}")
            self.assertNotEqual(done.returncode, 0, settings)
            self.assertIn(named, done.stderr, settings)


if __name__ == "__main__":
    unittest.main()
