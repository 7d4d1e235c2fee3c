"""Day-two operations on a real Kubernetes, under S3, key-value and search load (`make test-kubernetes`).

The load runs in a pod and uses the client Service. After every operation, no request may have failed despite retries,
and every acknowledged write must be readable. SANDSTORE_TEST_KEEP=1 keeps the namespaces.
"""
import base64
import functools
import json
import tempfile
import unittest
from pathlib import Path

from kubernetes_kit import (
    CHART,
    IMAGE,
    LOAD_IMAGE,
    NEXT_IMAGE,
    PATIENCE_S,
    KubernetesTest,
    Release,
    image_values,
    is_ready,
    load_images,
    run,
    wait_until,
)

setUpModule = load_images


class Operations(KubernetesTest):
    def start(self, name, values):
        self.release = self.install(name, values)
        self.release.helm("test")
        self.load = self.client(self.release)
        self.load.start()
        self.check("install and helm test")

    def await_writes(self, more):
        before = self.load.progress()
        wait_until("every store accepts writes",
                   lambda: all(count >= before[store] + more for store, count in self.load.progress().items()))

    def check(self, what):
        self.await_writes(3)
        wait_until("the cluster is healthy", lambda: self.load.get(9400, "/health")[0] == 200)
        counts = self.load.progress()
        self.load.verify(counts)
        self.load.progress()
        for name, pod in self.release.pods().items():
            self.assertEqual(pod["status"]["containerStatuses"][0]["restartCount"], 0, f"{name} has crashed")
        self.ok(f"{what}; verified {sum(counts.values())} writes; longest requests in s: {self.load.take_longest()}")

    def names(self, numbers, role=""):
        return [f"{self.release.name}{role}-{number}" for number in numbers]

    def assert_members(self, voters, hosts=()):
        members = self.release.status()["configuration"]
        self.assertEqual((members["voters"], members["learners"], members["hosts"]), (voters, [], list(hosts)))

    def ask_pod(self, pod, path):
        return self.load.get(9400, path, f"{pod}.{self.release.name}-headless")

    def delete(self, pod, with_claim=False):
        before = self.release.uids()
        if with_claim:
            self.kubectl("delete", "pvc", f"data-{pod}", "--wait=false")
        self.kubectl("delete", "pod", pod)
        self.release.await_pods(len(before))
        self.assertNotEqual(self.release.uids()[pod], before[pod])

    def assert_any_may_stop(self):
        def verdict(pod):  # On an overloaded machine, a running node that responds late is reported as down.
            status, why = self.ask_pod(pod, "/health?maintenance")
            return None if " is down" in why else (status, why)

        for pod in self.release.pods():
            status, why = wait_until("all nodes respond", functools.partial(verdict, pod))
            self.assertEqual(status, 200, f"all pods are ready, but {why}")

    def roll(self, values, one_at_a_time=True):
        before = self.release.uids()
        self.release.deploy("upgrade", values)

        def is_done():
            pods = self.release.pods()
            ready = {name: pod["metadata"]["uid"] for name, pod in pods.items() if is_ready(pod)}
            if one_at_a_time:
                self.assertGreaterEqual(len(ready), len(before) - 1, f"only {list(ready)} are ready")
            return len(ready) == len(before) and not set(ready.values()) & set(before.values())
        wait_until("all pods are replaced", is_done)

    def scale(self, values, pods):
        before = self.release.uids()
        self.release.upgrade(values)
        self.release.await_pods(pods)
        after = self.release.uids()
        self.assertTrue(all(after[name] == before[name] for name in set(before) & set(after)), "a pod was restarted")

    def chunks_on(self, pods):
        return [node["chunks"] for node in self.release.status()["nodes"] if node["id"] in pods]

    def reinstall(self):
        secrets = self.release.secrets()
        self.release.helm("uninstall", "--wait")
        wait_until("the pods are gone", lambda: not self.release.pods())
        self.release.install()
        self.assertEqual(self.release.secrets(), secrets)

    def back_up_and_restore(self, directory, values):
        """Takes a backup with the CronJob, and restores it into a new release after the old one's data is deleted."""
        old = self.release
        counts = self.load.progress()
        self.scale({"backup.enabled": True, "backup.schedule": "* * * * *"}, len(old.pods()))
        wait_until("the CronJob has made a backup",
                   lambda: old.get("cronjob", f"{old.name}-backup")["status"].get("lastSuccessfulTime"))
        self.check("scheduled backup")
        self.load.close()
        old.helm("uninstall", "--wait")
        self.kubectl("delete", "pvc", "-l", f"{old.selector},app.kubernetes.io/component")

        new = self.install("restored", {"restore.claim": f"{old.name}-backups", "restore.directory": directory,
                                        **values})
        self.client(new).verify(counts)
        new.helm("test")
        self.ok(f"restore into a new release; verified {sum(counts.values())} writes")

    def test_identical_nodes(self):
        self.start("sandstore", {"networkPolicy.enabled": True, "ingress.enabled": True,
                                 "ingress.hosts.console": "console.example.com"})
        release, founders = self.release, self.names(range(3))
        secrets = release.secrets()
        for port, path, refusal in [(9000, "/", 403), (9200, "/_cat/indices", 401), (9400, "/cluster/nodes", 401)]:
            self.assertEqual(self.load.get(port, path)[0], refusal, f"port {port} without credentials")
        for host in ["sandstore", f"sandstore.{self.namespace}", f"sandstore.{self.namespace}.svc.cluster.local"]:
            self.assertEqual(self.load.get(9400, "/cluster/nodes", host, True)[0], 200, host)

        self.delete(release.status()["leader"])
        self.assert_any_may_stop()
        self.check("delete the leader's pod")

        self.delete(founders[0], with_claim=True)
        self.assert_any_may_stop()
        self.assert_members(founders)
        self.check("delete a pod with its claim")

        self.roll(image_values(NEXT_IMAGE))
        self.assertEqual(release.secrets(), secrets)
        self.check("rolling upgrade")

        # The second round starts on the kept claims, and ends with a rollback in place of an upgrade.
        for is_first in (True, False):
            self.scale({"replicas": 5}, 5)
            self.assert_members(self.names(range(5)))
            self.await_writes(3)
            wait_until("the new pods hold data", lambda: all(self.chunks_on(self.names([3, 4]))))
            self.check("scale from 3 to 5" + ("" if is_first else " on kept claims"))
            if is_first:
                self.scale({"replicas": 3}, 3)
            else:
                release.helm("rollback", "--wait")
                release.values["replicas"] = 3
                release.await_pods(3)
            self.assert_members(founders)
            self.assertIn("chunks are fully replicated", release.sandstore("repair", "status"))
            self.check("scale from 5 to 3" + ("" if is_first else " by a rollback"))

        self.reinstall()
        self.check("uninstall and reinstall")
        self.back_up_and_restore("sandstore", {})

    def test_separate_roles_with_tls_and_encryption(self):
        self.start("a-release-name-that-is-as-long-as-helm-allows-it-1.53", {
            "roles.enabled": True, "roles.coordination.replicas": 1, "tls.enabled": True, "encryption.enabled": True})
        name, masters = self.release.name, self.names(range(3), "-master")
        coordination = self.names([0], "-coordination")
        self.assert_members(masters, coordination + self.names(range(3), "-data"))

        self.delete(f"{name}-data-1", with_claim=True)
        self.assert_any_may_stop()
        self.check("delete a data pod with its claim")

        self.roll(image_values(NEXT_IMAGE), one_at_a_time=False)
        self.check("rolling upgrade")

        self.scale({"roles.data.replicas": 4}, 8)
        wait_until("the new pod holds data", lambda: all(self.chunks_on([f"{name}-data-3"])))
        self.scale({"roles.data.replicas": 3}, 7)
        self.assert_members(masters, coordination + self.names(range(3), "-data"))
        self.check("scale the data nodes from 3 to 4 and back")

        self.reinstall()
        self.check("uninstall and reinstall")
        self.back_up_and_restore(f"{name}-encrypted", {"restore.encryptionSecret": f"{name}-encryption"})

    def test_one_node_grows_and_gets_tls(self):
        self.start("small", {"replicas": 1})
        release, founders = self.release, self.names(range(3))
        release.upgrade({"replicas": 3})
        self.assert_members(founders)
        self.check("scale from 1 to 3")

        self.delete(founders[0], with_claim=True)
        self.assert_members(founders)
        self.check("the first founder rejoins with an empty claim")

        # Some node can never be stopped safely now, which must not stall a rollout.
        self.load.search("PUT", "/single", {"settings": {"number_of_replicas": 0}})
        refused = release.deploy("upgrade", {"tls.enabled": True}, check=False)
        self.assertIn("tls.mode=optional", refused.stderr)
        self.roll({"tls.enabled": True, "tls.mode": "optional", "encryption.enabled": True})
        self.check("turn on TLS and encryption, with an index that has no replica")

        counts = self.load.progress()
        self.load.close()
        self.roll({"tls.mode": "required"})
        client = self.client(release)
        client.verify(counts)
        self.assertIn("volumes are encrypted",
                      release.deploy("upgrade", {"encryption.enabled": False}, check=False).stderr)
        self.ok("require TLS")

        release.upgrade({"replicas": 1})
        release.await_pods(1)
        self.assert_members(founders[:1])
        client.verify(counts)
        self.ok("scale from 3 to 1")

    def test_a_pod_that_stays_down(self):
        self.start("sandstore", {})
        release = self.release
        self.kubectl("set", "image", "pod/sandstore-0", "sandstore=sandstore:missing")
        wait_until("sandstore-0 is down", lambda: not is_ready(release.pods()["sandstore-0"]))

        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "sandstore-1"}}
        refused = self.kubectl("create", "--raw", f"/api/v1/namespaces/{self.namespace}/pods/sandstore-1/eviction",
                               "-f", "-", stdin=json.dumps(eviction), check=False)
        self.assertIn("disruption budget", refused.stderr)

        before = release.uids()
        release.deploy("upgrade", image_values(NEXT_IMAGE), "--timeout=15s", check=False)
        self.assertIn("sandstore-pre-upgrade", self.kubectl("get", "jobs").stdout)
        self.assertEqual(release.uids(), before, "an upgrade stopped a second pod")

        # Both others restart. The Service must keep one of them, and the other must hold a rollout.
        self.kubectl("delete", "pod", "sandstore-1")
        self.await_writes(3)
        self.kubectl("delete", "pod", "sandstore-2")
        wait_until("the longer-running pod is ready", lambda: is_ready(release.pods()["sandstore-1"]))
        self.await_writes(3)
        self.assertEqual(self.ask_pod("sandstore-2", "/readyz")[0], 200)
        self.assertIn("sandstore-0 is down", self.ask_pod("sandstore-2", "/readyz?rollout")[1])

        self.delete("sandstore-0")
        self.check("a pod that stays down blocks evictions and upgrades, but not clients")

    def test_refused_upgrades_and_recovery_from_quorum_loss(self):
        release = self.release = self.install("sandstore", {"encryption.enabled": True})
        release.sandstore("kv", "put", "colour", "green")
        self.assertIn("must keep persistence.size=10Gi",
                      release.deploy("upgrade", {"persistence.size": "20Gi"}, check=False).stderr)
        key = base64.b64decode(release.secrets()["sandstore-encryption"]["encryption-key"]).decode()
        self.kubectl("create", "secret", "generic", "old", f"--from-literal=encryption-key={key}")
        self.kubectl("delete", "secret", "sandstore-encryption")
        self.assertIn("sandstore-encryption is missing", release.deploy("upgrade", {}, check=False).stderr)

        self.kubectl("create", "secret", "generic", "new", f"--from-literal=encryption-key={key[::-1]}")
        self.roll({"encryption.existingSecret": "new", "encryption.formerSecret": "old"})
        self.ok("refused upgrades and key rotation")

        self.kubectl("debug", "sandstore-0", "--copy-to=recover", "--same-node", "--container=sandstore",
                     "--profile=restricted", "--", "sandstore", "health", "--delay=24h")
        self.kubectl("wait", "--for=condition=Ready", "pod/recover", f"--timeout={PATIENCE_S}s")
        self.kubectl("scale", "statefulset", "sandstore", "--replicas=0")
        release.await_pods(0)
        self.kubectl("exec", "recover", "--", "sandstore", "cluster", "recover", "--force")
        self.kubectl("delete", "pod/recover", "pvc/data-sandstore-1", "pvc/data-sandstore-2")
        release.deploy("upgrade", {"encryption.formerSecret": ""}, "--force-conflicts", "--no-hooks")
        wait_until("sandstore-0 is ready", lambda: any(map(is_ready, release.pods().values())))
        wait_until("the others have joined", lambda: len(release.status()["configuration"]["voters"]) == 3)
        release.sandstore("cluster", "recover-tables", "--force")
        release.await_pods(3)
        self.assertEqual(release.sandstore("kv", "get", "colour").strip(), "green")
        self.ok("recover from the loss of two claims")


class Keys(KubernetesTest):
    """Routine operations on a release with one pod."""

    def restart_and_read(self, release):
        self.kubectl("delete", "pod", "sandstore-0")
        release.await_pods(1)
        self.assertEqual(release.sandstore("kv", "get", "colour").strip(), "green")

    def test_applying_a_rendering_again(self):
        release = Release(self.namespace, "sandstore", {
            "replicas": 1, "scaleDown.enabled": False, "encryption.enabled": True, "tls.enabled": True})

        def apply(values):
            return self.kubectl("apply", "-f", "-", stdin=release.deploy("template", values, "--skip-tests").stdout,
                                check=False)
        self.assertEqual(apply({}).returncode, 0)
        release.await_pods(1)
        release.sandstore("kv", "put", "colour", "green")
        secrets = release.secrets()
        self.assertIn("immutable", apply({}).stderr)
        done = apply({"auth.existingSecret": "sandstore-credentials", "tls.existingSecret": "sandstore-ca",
                      "encryption.existingSecret": "sandstore-encryption"})
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(release.secrets(), secrets)
        self.restart_and_read(release)

    def test_a_rollback_keeps_a_changed_root_key(self):
        release = self.install("sandstore", {"replicas": 1, "encryption.enabled": True})
        release.sandstore("kv", "put", "colour", "green")
        self.kubectl("patch", "secret", "sandstore-credentials", "--patch",
                     json.dumps({"stringData": {"root-secret-key": "changed-after-the-installation"}}))
        secrets = release.secrets()
        release.upgrade({})
        release.helm("rollback", "1", "--wait")
        self.assertEqual(release.secrets(), secrets)
        self.restart_and_read(release)

    def test_replacing_the_ca(self):
        def write_ca(days):
            with tempfile.TemporaryDirectory() as folder:
                run("openssl", "req", "-x509", "-nodes", f"-days={days}", "-newkey=rsa:2048", "-subj=/CN=own",
                    f"-keyout={folder}/key", f"-out={folder}/crt")
                made = self.kubectl("create", "secret", "tls", "own", f"--cert={folder}/crt", f"--key={folder}/key",
                                    "--dry-run=client", "--output=json")
            self.kubectl("apply", "-f", "-", stdin=made.stdout)

        def expiry_s():
            self.assertEqual(release.sandstore("kv", "get", "colour").strip(), "green")
            return json.loads(release.sandstore("cert", "show", "--json", "/run/tls/pod.crt"))[0]["until_s"]

        write_ca(90)
        release = self.install("sandstore", {"replicas": 1, "tls.enabled": True, "tls.existingSecret": "own",
                                             "tls.overlap": "15s"})
        release.sandstore("kv", "put", "colour", "green")
        pods, first_s = release.uids(), expiry_s()
        write_ca(3650)
        wait_until("the certificate outlasts the first CA", lambda: expiry_s() > first_s + 700 * 86400)
        wait_until("a pod with only the new CA connects", lambda: release.helm("test", check=False).returncode == 0)
        self.assertEqual(release.uids(), pods)


class MountExample(KubernetesTest):
    def test_the_application_shares_files_with_the_cluster(self):
        release = self.install("sandstore", {"replicas": 1})
        release.sandstore("fs", "mkdir", "/app")
        release.sandstore("fs", "chown", "1000:1000", "/app")
        self.kubectl("label", "namespace", self.namespace, "--overwrite",
                     "pod-security.kubernetes.io/enforce=privileged")
        example = Path(CHART).with_name("mount-example.yaml").read_text()
        self.kubectl("create", "-f", "-",
                     stdin=example.replace("sandstore:local", IMAGE).replace("debian:bookworm-slim", LOAD_IMAGE))

        def has_started():
            pod = release.get("pod", "mount-example")
            for container in pod["status"].get("initContainerStatuses", []):
                ended = container["lastState"].get("terminated", {})
                if (container["name"], ended.get("reason")) == ("mount", "StartError") and \
                        "operation not permitted" in ended["message"]:
                    self.skipTest("this cluster's runtime cannot start privileged containers")
            return is_ready(pod)
        wait_until("the example's pod is ready", has_started)
        self.kubectl("exec", "mount-example", "--", "sh", "-c", "echo hello >/sandstore/files/app/greeting")
        self.kubectl("delete", "pod", "mount-example")
        self.assertEqual(release.sandstore("fs", "cat", "/app/greeting"), "hello\n")


if __name__ == "__main__":
    unittest.main()
