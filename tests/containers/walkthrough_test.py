"""Runs docs/operations/production.md with the Debian package: three hosts, a balancer and the administrator's machine,
each a container with systemd, on a network without a way out. `<!-- on: NAME... -->` says where a block runs."""
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE_DIR = Path(__file__).resolve().parents[2]
BINARY_DIR = Path(os.environ.get("SANDSTORE_BINARY_DIR", SOURCE_DIR / "build/release"))
NAME = f"sandstore-walkthrough-{os.getpid()}"
HOSTS = ("host-1", "host-2", "host-3")
# systemd gets the container's own part of the cgroup tree, and none of the units that configure a kernel.
DOCKERFILE = """
FROM debian:{release}-slim
RUN apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -yq --no-install-recommends \\
    systemd haproxy prometheus etcd-client awscli curl fuse3
RUN rm -rf /lib/systemd/system/*.target.wants /etc/systemd/system/*.wants
COPY sandstore.deb /
RUN apt-get update -q && apt-get install -yq --no-install-recommends /sandstore.deb
ENV container=docker AWS_EC2_METADATA_DISABLED=true
CMD umount -R /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup && exec /lib/systemd/systemd
"""


def docker(*words, input=""):
    done = subprocess.run(["docker", *words], input=input, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=1200, check=False)
    assert done.returncode == 0, f"docker {' '.join(words)}\n{done.stdout}"
    return done.stdout


def on(machine, script, input=""):
    return docker("exec", "-i", "-w/srv", f"{NAME}-{machine}", "bash", "-euo", "pipefail", "-c", script, input=input)


def eventually(machine, condition):
    on(machine, f"until {condition}; do ((SECONDS < 120)); sleep 0.3; done")


def address_of(machine):
    return on(machine, "hostname -i").strip()


class WalkThrough(unittest.TestCase):
    def setUp(self):
        release = re.search(r"VERSION_CODENAME=(\w+)", Path("/etc/os-release").read_text())[1]
        with tempfile.TemporaryDirectory() as context:
            shutil.copy(max(BINARY_DIR.glob("sandstore_*.deb"), key=os.path.getmtime), f"{context}/sandstore.deb")
            Path(context, "Dockerfile").write_text(DOCKERFILE.format(release=release))
            docker("build", "-t", NAME, context)
        self.addCleanup(docker, "rmi", NAME)
        docker("network", "create", "--internal", NAME)
        self.addCleanup(docker, "network", "rm", NAME)
        for machine in (*HOSTS, "balancer", "admin"):
            docker("run", "--detach", f"--name={NAME}-{machine}", f"--hostname={machine}", f"--network={NAME}",
                   f"--network-alias={'store.example.com' if machine == 'balancer' else machine}", "--tmpfs=/run",
                   "--cgroupns=private", "--cap-add=SYS_ADMIN", "--security-opt=apparmor=unconfined",
                   "--device=/dev/fuse", NAME)
            self.addCleanup(docker, "rm", "--force", "--volumes", f"{NAME}-{machine}")
            eventually(machine, "systemctl start systemd-journald")

    def configure(self, machine, service, name, text):
        on(machine, f"cat > /etc/{service}/ca.crt", input=on("host-1", "cat /etc/sandstore/ca.crt"))
        on(machine, f"cat > /etc/{service}/{name}", input=text)

    def run_block(self, machine, script):
        """Fills in what a reader copies from earlier output."""
        for word, pattern in ("TOKEN", r"sandstore join (SST\S+)"), ("FINGERPRINT", r"--fingerprint=(\w+)"):
            if word in script:
                script = script.replace(word, re.search(pattern, self.printed)[1])
        key = " ".join(re.findall(r"^export (SANDSTORE_\w+_KEY=\S+)", self.printed, re.M))
        script = script.replace("sandstore login", f"{key} sandstore login")
        script = script.replace("10.0.0.10", address_of("balancer"))
        output = on(machine, script)
        print(f"--- {machine}\n{output}", flush=True)
        self.printed += output
        for expected in re.findall(r"# prints (.*)", script):
            self.assertIn(expected, output)

    def test_the_page(self):
        self.printed = ""
        # One host keeps its data where the shipped unit may not write.
        on("host-3", "echo SANDSTORE_DATA_DIR=/srv/disk/data >> /etc/sandstore/sandstore.env")
        page = (SOURCE_DIR / "docs/operations/production.md").read_text()
        for machines, language, text in re.findall(r"(?:<!-- on: ([^\n]+) -->\n)?```(\w+)\n(.*?)```", page, re.S):
            if language == "text":
                self.configure("balancer", "haproxy", "haproxy.cfg", text)
                on("balancer", "systemctl restart haproxy")
            elif language == "yaml":
                self.configure("admin", "prometheus", "prometheus.yml", text)
                on("admin", "systemd-run prometheus; ls /usr/share/sandstore/monitoring/dashboards/*.json")
                eventually("admin", "promtool query instant http://127.0.0.1:9090 'sum(up)' | grep '=> 3'")
                self.assertIn("SandstoreNodeDown", on("admin", "curl -s http://127.0.0.1:9090/api/v1/rules"))
            else:
                self.assertTrue(machines, f"nothing says where this runs:\n{text}")
                for machine in machines.split():
                    self.run_block(machine, text)

        audit = "".join(on(host, "cat /var/log/sandstore/audit") for host in HOSTS)
        [upload] = re.findall(r".*s3 PUT /photos/first.*", audit)
        self.assertIn(f'"{address_of("admin")}:', upload)
        self.check_the_service()
        self.check_adoption("admin")

    def check_the_service(self):
        state = "systemctl show -p MainPID sandstore; find /etc/sandstore -type f -exec cksum {} +"
        for host, command in ("host-1", "sandstore init"), ("host-2", "sandstore join TOKEN"):
            before = on(host, state)
            self.run_block(host, f"{command}  # prints Nothing was changed")
            self.assertEqual(on(host, state), before)
        self.assertIn("use sudo", on("host-2", "! runuser -u nobody -- sandstore status --timeout=1s"))
        on("host-2", "systemctl start sandstore-backup")
        # The unit lets the node replace its certificate.
        on("host-3", "echo SANDSTORE_HTTP_HOSTS=new.example.com >> /etc/sandstore/sandstore.env")
        on("host-3", "systemctl restart sandstore; sandstore health --wait=2m")
        self.assertIn("new.example.com", on("host-3", "sandstore cert show /etc/sandstore/node/host-3.crt"))

    def check_adoption(self, machine):
        """The service has already run as the package ships it."""
        on(machine, "sandstore logout; systemctl start sandstore; sandstore fs mkdir --timeout=1m /kept")
        self.assertIn("--adopt", on(machine, "! sandstore init"))
        self.assertIn("kept", on(machine, "systemctl stop sandstore; sandstore init --adopt; sandstore fs ls /"))


if __name__ == "__main__":
    unittest.main()
