"""Releases of the chart in a real Kubernetes cluster, and a client pod for each."""
import json
import os
import secrets
import subprocess
import sys
import time
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CHART = str(ROOT / "scripts/deploy/helm/sandstore")
IMAGE = os.environ.get("SANDSTORE_IMAGE", "sandstore:local")
NEXT_IMAGE, LOAD_IMAGE = "sandstore:kubernetes-next", "sandstore-load:kubernetes"
PATIENCE_S = 600


def run(*command, stdin=None, check=True):
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False)
    assert done.returncode == 0 or not check, f"{' '.join(map(str, command))}:\n{done.stdout}{done.stderr}"
    return done


def wait_until(what, happened):
    deadline = time.monotonic() + PATIENCE_S
    while not (result := happened()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(1)
    return result


def load_images():
    run("docker", "tag", IMAGE, NEXT_IMAGE)
    run("docker", "build", "--tag", LOAD_IMAGE, f"--build-arg=SANDSTORE_IMAGE={IMAGE}", ROOT / "tests/kubernetes/load")
    run(ROOT / "scripts/kubernetes", "load", IMAGE, NEXT_IMAGE, LOAD_IMAGE)
    run("docker", "rmi", "--no-prune", NEXT_IMAGE)


def image_values(image):
    repository, tag = image.rsplit(":", 1)
    return {"image.repository": repository, "image.tag": tag}


def is_ready(pod):
    conditions = {each["type"]: each["status"] for each in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


class Release:
    """`values` maps dotted keys to values, and persists over upgrades."""

    def __init__(self, namespace, release, values):
        self.namespace, self.release = namespace, release
        self.values = {**image_values(IMAGE), **values}
        self.selector = f"app.kubernetes.io/instance={release}"
        self.name = None  # The prefix of its objects.

    def kubectl(self, *arguments, **options):
        return run("kubectl", "--namespace", self.namespace, *arguments, **options)

    def get(self, *arguments):
        return json.loads(self.kubectl("get", *arguments, "-o", "json").stdout)

    def helm(self, command, *arguments, **options):
        return run(ROOT / "scripts/helm", command, "--namespace", self.namespace, f"--timeout={PATIENCE_S}s",
                   self.release, *arguments, **options)

    def deploy(self, command, values, *flags, **options):
        settings = [f"--set-json={key}={json.dumps(value)}" for key, value in {**self.values, **values}.items()]
        done = self.helm(command, CHART, *settings, *flags, **options)
        if done.returncode == 0:
            self.values.update(values)
        return done

    def install(self):
        self.deploy("install", {}, "--wait")
        self.name = min(each["metadata"]["name"] for each in self.get("services", "-l", self.selector)["items"])

    def upgrade(self, values):
        self.deploy("upgrade", values, "--wait")

    def pods(self):
        """The nodes' pods by name."""
        found = self.get("pods", "-l", f"{self.selector},sandstore/member=true")["items"]
        return {pod["metadata"]["name"]: pod for pod in found}

    def uids(self):
        return {name: pod["metadata"]["uid"] for name, pod in self.pods().items()}

    def await_pods(self, count):
        wait_until(f"exactly {count} pods are there and ready",
                   lambda: len(pods := self.pods()) == count and all(map(is_ready, pods.values())))

    def sandstore(self, *arguments):
        pod = min(name for name, pod in self.pods().items() if is_ready(pod))
        return self.kubectl("exec", pod, "--", "sandstore", *arguments).stdout

    def status(self):
        return json.loads(self.sandstore("status", "--json"))

    def secrets(self):
        return {each["metadata"]["name"]: each["data"] for each in self.get("secrets", "-l", self.selector)["items"]}


class Client:
    """The pod that runs load/load.py against a release. Its methods are those of Load."""

    def __init__(self, release):
        self.release, self.name = release, f"{release.name}-client"
        release.kubectl("create", "-f", "-", stdin=json.dumps(self.pod()))
        release.kubectl("wait", "--for=condition=Ready", f"pod/{self.name}", f"--timeout={PATIENCE_S}s")
        self.process = subprocess.Popen(
            ["kubectl", "--namespace", release.namespace, "exec", "-i", self.name, "-c", "load", "--", "python3", "-B",
             "/opt/load/load.py"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def pod(self):
        name = self.release.name
        container = {"image": LOAD_IMAGE, "imagePullPolicy": "Never",
                     "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}}
        environment = [{"name": "SERVICE", "value": f"{name}.{self.release.namespace}.svc"}] + [
            {"name": f"SANDSTORE_{kind.upper()}_KEY",
             "valueFrom": {"secretKeyRef": {"name": f"{name}-credentials", "key": f"root-{kind}-key"}}}
            for kind in ("access", "secret")]
        spec = {"terminationGracePeriodSeconds": 0,
                "securityContext": {"runAsNonRoot": True, "fsGroup": 10001,
                                    "seccompProfile": {"type": "RuntimeDefault"}},
                "containers": [{**container, "name": "load", "env": environment}]}
        if self.release.values.get("tls.enabled"):
            spec["volumes"] = [
                {"name": "tls", "emptyDir": {}},
                {"name": "ca", "secret": {"secretName": f"{name}-ca", "items": [
                    {"key": "tls.crt", "path": "ca.crt"}, {"key": "tls.key", "path": "ca.key"}]}}]
            mounts = [{"name": "tls", "mountPath": "/run/tls"}, {"name": "ca", "mountPath": "/etc/ca"}]
            spec["containers"][0]["volumeMounts"] = mounts
            spec["initContainers"] = [{**container, "name": "certificate", "volumeMounts": mounts, "command": [
                "sandstore", "cert", "client", "--dir=/etc/ca", "--name=load", "--out=/run/tls/client"]}]
        return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": self.name}, "spec": spec}

    def __getattr__(self, method):
        def call(*arguments):
            print(json.dumps([method, *arguments]), file=self.process.stdin, flush=True)
            response = json.loads(self.process.stdout.readline() or '{"error": "the client pod is gone"}')
            assert "error" not in response, f"{method}: {response['error']}"
            return response["result"]
        return call

    def close(self):
        self.process.kill()
        self.process.communicate()
        self.release.kubectl("delete", "pod", self.name, "--ignore-not-found")


class KubernetesTest(unittest.TestCase):
    """Each test has a namespace that enforces the restricted Pod Security profile."""

    def setUp(self):
        self.namespace = f"sandstore-test-{secrets.token_hex(3)}"
        self.began = time.monotonic()
        run("kubectl", "create", "namespace", self.namespace)
        if not os.environ.get("SANDSTORE_TEST_KEEP"):
            self.addCleanup(run, "kubectl", "delete", "namespace", self.namespace)
        run("kubectl", "label", "namespace", self.namespace, "pod-security.kubernetes.io/enforce=restricted")
        self.kubectl = Release(self.namespace, "", {}).kubectl
        wait_until("the namespace is usable",
                   lambda: self.kubectl("get", "serviceaccount", "default", check=False).returncode == 0)

    def _callTestMethod(self, method):
        try:
            method()
        except Exception:
            print(self.kubectl("get", "pods,jobs,pvc").stdout, file=sys.stderr)
            print(self.kubectl("logs", "-l", "app.kubernetes.io/name=sandstore", "--all-containers", "--prefix",
                               "--tail=25", "--ignore-errors", check=False).stdout, file=sys.stderr)
            raise

    def ok(self, what):
        print(f"ok ({time.monotonic() - self.began:.0f} s): {what}", flush=True)
        self.began = time.monotonic()

    def install(self, name, values):
        release = Release(self.namespace, name, values)
        release.install()
        return release

    def client(self, release):
        client = Client(release)
        self.addCleanup(client.close)
        return client
