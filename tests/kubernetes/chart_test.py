"""The Helm chart without a cluster: it passes `helm lint`, renders as its values say, and refuses wrong values."""
import base64
import json
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from api_server import ApiServer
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


class Rendering(unittest.TestCase):
    def render(self, settings, release="sandstore", flags=(), chart=CHART):
        """The text of each object, by "Kind/name"."""
        done = helm("template", release, chart, "--namespace=ns", f"--set={settings}", *flags)
        self.assertEqual(done.returncode, 0, done.stderr)
        objects = {}
        for text in done.stdout.split("\n---\n"):
            key = "/".join(re.search(rf"^{field}: (.*)$", text, re.MULTILINE)[1] for field in ("kind", "  name"))
            self.assertNotIn(key, objects)
            self.assertNotRegex(text, "<nil>|<no value>|%!")
            objects[key] = text
        return objects


class Chart(Rendering):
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
        self.assertIn("--rejoin-removed=true", five["StatefulSet/sandstore"])
        self.assertIn("value: sandstore-0=sandstore-0.sandstore-headless.ns.svc.cluster.local:8080\n",
                      one["StatefulSet/sandstore"])
        for hook in ("pre-upgrade", "pre-rollback"):
            self.assertRegex(five[f"Job/sandstore-{hook}"], r"- scale-down\s+- sandstore=5\n")
            self.assertRegex(five[f"Job/sandstore-{hook}"], r'SANDSTORE_SHRINK\s+value: "true"')
        self.assertRegex(self.render("scaleDown.timeout=2h")["Job/sandstore-pre-upgrade"],
                         r"- scale-down\s+- --timeout=2h\s+- sandstore=3\n")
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

    def test_a_backup_run_prunes_first_is_strict_and_has_a_time_limit_only_on_request(self):
        self.assertNotIn("activeDeadlineSeconds", self.render("backup.enabled=true")["CronJob/sandstore-backup"])
        self.assertRegex(self.render("backup.enabled=true,backup.timeoutHours=12")["CronJob/sandstore-backup"],
                         r"(?s)activeDeadlineSeconds: 43200\n.*backoffLimit: 3.*- prune\n.*--keep-unfinished\s+"
                         r"- --best-effort.*- create\n.*--strict.*- prune\n")

    def test_temporary_files_of_backups_go_to_a_writable_volume(self):
        objects = self.render(EVERYTHING)
        for key in ("CronJob/sandstore-backup", "Job/sandstore-restore", "StatefulSet/sandstore-data"):
            self.assertIn("mountPath: /tmp}", objects[key])
            self.assertEqual(len(re.findall(r"name: TMPDIR\s+value: /tmp\n", objects[key])),
                             objects[key].count("mountPath: /tmp}"), key)

    def test_backups_to_s3_need_no_claim(self):
        bucket = "{0}.s3.bucket=vault,{0}.s3.endpoint=https://s3.example.com,{0}.s3.existingSecret=keys,"
        objects = self.render(bucket.format("backup") + bucket.format("restore") +
                              "backup.enabled=true,backup.keepMonthly=6,backup.readPercent=5,restore.directory=old")
        self.assertNotIn("sandstore-backups", "".join(objects.values()))
        self.assertRegex(objects["CronJob/sandstore-backup"],
                         r"(?s)s3://vault/sandstore\n.*--keep-monthly=6.*--read-percent=5.*s3.example.com.*keys")
        self.assertRegex(objects["Job/sandstore-restore"], r"(?s)s3://vault/old\n.*s3.example.com.*keys")

    def test_existing_secrets_and_disabled_apis_leave_nothing_behind(self):
        objects = self.render("auth.existingSecret=a,tls.enabled=true,tls.existingSecret=t,encryption.enabled=true,"
                              "encryption.existingSecret=e,backup.enabled=true,backup.existingClaim=b,"
                              "search.enabled=false,etcdApi.enabled=false")
        self.assertEqual([key for key in objects if key.startswith(("Secret/", "PersistentVolumeClaim/"))], [])
        self.assertNotRegex("".join(objects.values()), "sandstore-(credentials|ca|encryption|backups)|9200|2379")

    def test_keys_that_are_rendered_without_a_cluster_cannot_replace_others(self):
        objects = self.render(EVERYTHING)
        for name in ("credentials", "encryption", "ca"):
            self.assertIn("\nimmutable: true\ntype: sandstore/generated", objects[f"Secret/sandstore-{name}"])
            self.assertNotIn("helm.sh/hook", objects[f"Secret/sandstore-{name}"])  # Argo CD would recreate it.
        self.assertIn("\nimmutable: true", objects["ConfigMap/sandstore-ca"])

    def test_pods_renew_their_certificates_or_share_one(self):
        nodes = self.render("tls.enabled=true,tls.overlap=1h")["StatefulSet/sandstore"]
        self.assertRegex(nodes, r"(?s)- watch\n.*--overlap=1h.*SANDSTORE_TLS_CA\s+value: /run/tls/ca.crt")
        shared = self.render(EVERYTHING + ",tls.certificateSecret=own")
        self.assertNotRegex("".join(shared.values()), "sandstore-ca|/run/ca|- cert\n")
        self.assertRegex(shared["StatefulSet/sandstore-data"], r"(?s)key: ca.crt.*secretName: own.*path: pod.key")

    def test_the_usual_values(self):
        digest = "sha256:" + "0" * 64
        objects = self.render(
            f"{EVERYTHING},image.repository=old.example.com/team/sandstore,global.imageRegistry=mirror:5000,"
            f"image.digest={digest},global.imagePullSecrets[0]=a,imagePullSecrets[0].name=b,commonLabels.team=x,"
            "commonLabels.app\\.kubernetes\\.io/name=hijacked,commonAnnotations.owner=me,serviceAccount.create=true,"
            "serviceAccount.annotations.role=r,service.labels.tier=t,extraEnvFrom[0].secretRef.name=env,"
            "extraVolumes[0].name=mine,extraVolumeMounts[0].name=mine,extraVolumeMounts[0].mountPath=/mine,"
            "extraContainers[0].name=beside,extraInitContainers[0].name=before")
        for key, text in objects.items():
            self.assertRegex(text, r"(?s)\n    owner: me\n", key)
            self.assertRegex(text, r"\n    team: x\n", key)
            self.assertNotIn("hijacked", text)
            if "containers:" in text:
                self.assertEqual(set(re.findall('image: "(.*)"', text)), {f"mirror:5000/team/sandstore@{digest}"})
                self.assertRegex(text, r"imagePullSecrets:\s+- name: b\s+- name: a\n")
                # These hooks can run before the account exists.
                self.assertEqual('serviceAccountName: "sandstore"' in text, "-pre-" not in key, key)
        self.assertIn("role: r", objects["ServiceAccount/sandstore"])
        self.assertIn("tier: t", objects["Service/sandstore"])
        self.assertRegex(objects["StatefulSet/sandstore-data"],
                         r"(?s)team: x.*team: x.*name: before\n +containers:.*envFrom:.*mountPath: /mine\n.*"
                         r"\n {8}- name: beside\n +volumes:.*- name: mine\n")

    def test_as_a_dependency_twice(self):
        with tempfile.TemporaryDirectory() as parent:
            shutil.copytree(CHART, f"{parent}/charts/sandstore")
            Path(parent, "Chart.yaml").write_text(json.dumps({
                "apiVersion": "v2", "name": "app", "version": "1.0.0", "dependencies": [
                    {"name": "sandstore", "version": "*", "alias": alias, "condition": f"{alias}.enabled"}
                    for alias in ("hot", "cold", "unused")]}))
            objects = self.render("hot.enabled=true,cold.nameOverride=cold,unused.enabled=false,"
                                  "global.imageRegistry=r.io", "app", chart=parent)
        self.assertEqual([key for key in sorted(objects) if key.startswith("StatefulSet")],
                         ["StatefulSet/app-cold", "StatefulSet/app-sandstore"])
        self.assertIn("app.kubernetes.io/name: cold", objects["Service/app-cold"])
        self.assertIn('"r.io/sandstore:local"', objects["StatefulSet/app-cold"])

    def test_values_that_an_earlier_chart_lacked_may_be_missing(self):
        """As after `helm upgrade --reuse-values`."""
        added = ("enabled image.registry image.digest imagePullSecrets nameOverride commonLabels commonAnnotations "
                 "serviceAccount extraEnvFrom extraVolumes extraVolumeMounts extraContainers extraInitContainers "
                 "tls.certificateSecret tls.renew tls.overlap service.labels global").split()
        own = EVERYTHING + ",auth.existingSecret=a,tls.existingSecret=t,encryption.existingSecret=e"
        self.assertEqual(self.render(own + "".join(f",{key}=null" for key in added)), self.render(own))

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
                ("backup.s3.bucket=vault", "endpoint"),
                ("encryption.formerSecret=old", "encryption.enabled"),
                ("image.digest=latest", "digest"), ("extraVolumes[0].name=data", "extraVolumes"),
                ("tls.enabled=true,tls.existingSecret=a,tls.certificateSecret=b", "not both"),
                ("tls.existingSecret=ca", "tls.enabled"), ("restore.claim=old", "restore.directory"),
                ("backup.enabled=true,restore.claim=sandstore-backups,restore.directory=sandstore", "restore.backup")]:
            done = helm("template", "sandstore", CHART, f"--set={settings}")
            self.assertNotEqual(done.returncode, 0, settings)
            self.assertIn(named, done.stderr, settings)


def secret(name, **data):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
            "data": {key.replace("_", "." if key.startswith("tls") else "-"): base64.b64encode(value.encode()).decode()
                     for key, value in data.items()}}


class WithACluster(Rendering):
    SECURE = "tls.enabled=true,encryption.enabled=true"

    def setUp(self):
        self.server = ApiServer()
        self.addCleanup(self.server.close)
        self.upgrade = [*self.server.flags, "--is-upgrade"]

    def install_chart_0_1(self):
        annotations = {"sandstore/tls": "required", "sandstore/encryption": "true",
                       "sandstore/secrets": "sandstore-credentials,sandstore-ca,sandstore-encryption"}
        self.server.objects = [
            {"apiVersion": "apps/v1", "kind": "StatefulSet",
             "metadata": {"name": "sandstore", "annotations": annotations},
             "spec": {"replicas": 3, "template": {"spec": {"containers": [{"image": "sandstore:local"}]}}},
             "status": {"readyReplicas": 3}},
            secret("sandstore-credentials", cluster_key="c"), secret("sandstore-encryption", encryption_key="e"),
            secret("sandstore-ca", tls_crt="-----" + "A" * 99 + "-----", tls_key="a")]

    def test_keys_are_created_once_and_belong_to_no_revision(self):
        created = self.render(self.SECURE, flags=self.server.flags)
        for key in ("Secret/sandstore-credentials", "Secret/sandstore-encryption", "Secret/sandstore-ca",
                    "ConfigMap/sandstore-ca"):
            self.assertIn("helm.sh/hook: pre-install,pre-upgrade\n", created[key])
            self.assertNotIn("immutable", created[key])
        self.install_chart_0_1()
        upgraded = self.render(self.SECURE, flags=self.upgrade)
        self.assertEqual([key for key in upgraded if key.startswith("Secret/")], [])
        self.assertIn("A" * 99, upgraded["ConfigMap/sandstore-ca"])

    def test_the_sidecar_waits_for_an_image_that_has_its_command(self):
        self.install_chart_0_1()
        for settings, expected in [("", False), (",image.tag=next", True), (",tls.renew=true", True)]:
            nodes = self.render(self.SECURE + settings, flags=self.upgrade)["StatefulSet/sandstore"]
            self.assertEqual("name: renewal" in nodes, expected, settings)

    def test_another_secret_must_fit_the_running_cluster(self):
        self.install_chart_0_1()
        self.server.objects += [
            secret("fits", cluster_key="c\n", encryption_key="e", tls_key="b",
                   tls_crt="-----" + "B" * 99 + "-----\n-----" + "A" * 99 + "-----"),
            secret("other", cluster_key="x", encryption_key="x", tls_key="b", tls_crt="-----" + "B" * 99 + "-----")]
        self.render(self.SECURE + ",auth.existingSecret=fits,tls.existingSecret=fits,encryption.existingSecret=fits",
                    flags=self.upgrade)
        self.render(self.SECURE + ",encryption.existingSecret=other,encryption.formerSecret=fits", flags=self.upgrade)
        for feature, why in [("auth", "another cluster-key"), ("encryption", "formerSecret=sandstore-encryption"),
                             ("tls", "put it into the Secret sandstore-ca")]:
            done = helm("template", "sandstore", CHART, f"--set={self.SECURE},{feature}.existingSecret=other",
                        *self.upgrade)
            self.assertIn(why, done.stderr)


if __name__ == "__main__":
    unittest.main()
