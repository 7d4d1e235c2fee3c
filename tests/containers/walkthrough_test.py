"""Runs docs/operations/production.md with the Debian package: three hosts, a balancer and the administrator's machine,
each a container with systemd, on a network without a way out. `<!-- on: NAME... -->` says where a block runs.
Then tries `init` and `join` with settings that the service's sandbox affects."""
import functools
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
# The hosts have only systemd and the package, so that the other machines' tools hide no missing dependency.
DOCKERFILE = """
FROM debian:{release}-slim AS systemd
RUN apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -yq --no-install-recommends systemd
ENV container=docker AWS_EC2_METADATA_DISABLED=true
CMD umount -R /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup && exec /lib/systemd/systemd

FROM systemd AS host
FROM systemd AS tools
RUN apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -yq --no-install-recommends \\
    haproxy prometheus etcd-client awscli curl fuse3 && useradd --create-home reader

FROM {kind}
RUN rm -rf /lib/systemd/system/*.target.wants /etc/systemd/system/*.wants
COPY sandstore.deb /
RUN apt-get update -q && apt-get install -yq --no-install-recommends /sandstore.deb
"""


def docker(*words, input=""):
    done = subprocess.run(["docker", *words], input=input, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=1200, check=False)
    assert done.returncode == 0, f"docker {' '.join(words)}\n{done.stdout}"
    return done.stdout


def on(machine, script, input="", user="root"):
    return docker("exec", "-i", f"--user={user}", "-w/srv" if user == "root" else f"-w/home/{user}",
                  f"{NAME}-{machine}", "bash", "-euo", "pipefail", "-c", script, input=input)


def eventually(machine, condition):
    on(machine, f"until {condition}; do ((SECONDS < 120)); sleep 0.3; done")


def address_of(machine):
    return on(machine, "hostname -i").strip()


@functools.cache
def image_of(kind):
    release = re.search(r"VERSION_CODENAME=(\w+)", Path("/etc/os-release").read_text())[1]
    with tempfile.TemporaryDirectory() as context:
        shutil.copy(max(BINARY_DIR.glob("sandstore_*.deb"), key=os.path.getmtime), f"{context}/sandstore.deb")
        Path(context, "Dockerfile").write_text(DOCKERFILE.format(release=release, kind=kind))
        docker("build", "-t", f"{NAME}:{kind}", context)
    unittest.addModuleCleanup(docker, "rmi", f"{NAME}:{kind}")
    return f"{NAME}:{kind}"


class MachinesTest(unittest.TestCase):
    def boot(self, *machines):
        docker("network", "create", "--internal", NAME)
        self.addCleanup(docker, "network", "rm", NAME)
        for machine in machines:
            # Unlike a real machine, Docker by default lets every user listen on every port.
            docker("run", "--detach", f"--name={NAME}-{machine}", f"--hostname={machine}", f"--network={NAME}",
                   f"--network-alias={'store.example.com' if machine == 'balancer' else machine}", "--tmpfs=/run",
                   "--cgroupns=private", "--cap-add=SYS_ADMIN", "--security-opt=apparmor=unconfined",
                   "--sysctl=net.ipv4.ip_unprivileged_port_start=1024", "--device=/dev/fuse",
                   image_of("host" if machine in HOSTS else "tools"))
            self.addCleanup(docker, "rm", "--force", "--volumes", f"{NAME}-{machine}")
            eventually(machine, "systemctl start systemd-journald")

    def assert_sandboxed(self, host, capabilities=0):
        """In a container, systemd silently leaves out the parts of a sandbox that it cannot set up."""
        process = "/proc/" + on(host, "systemctl show --value -p MainPID sandstore").strip()
        status = dict(re.findall(r"(\w+):\s+(\w+)", on(host, f"cat {process}/status")))
        self.assertNotEqual(status["Uid"], "0")
        self.assertEqual((status["NoNewPrivs"], status["Seccomp"]), ("1", "2"))
        self.assertEqual([int(status[name], 16) for name in ("CapEff", "CapBnd")], [capabilities] * 2)
        mounts = on(host, f"cat {process}/mountinfo")
        for pattern in r" / ro,", r"/inaccessible/dir /home ", r"/systemd-private-\S+ /tmp ":
            self.assertRegex(mounts, pattern)


class WalkThrough(MachinesTest):
    def setUp(self):
        self.boot(*HOSTS, "balancer", "admin")
        on("admin", "chmod 666 /dev/fuse")  # As udev does.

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
        output = on(machine, script, user="reader" if machine == "admin" else "root")
        print(f"--- {machine}\n{output}", flush=True)
        self.printed += output
        for expected in re.findall(r"# prints (.*)", script):
            self.assertIn(expected, output)

    def test_the_page(self):
        self.printed = ""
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

        audit = "".join(on(host, "cat /var/log/sandstore/audit*") for host in HOSTS)
        [upload] = re.findall(r".*s3 PUT /photos/first.*", audit)
        self.assertIn(f'"{address_of("admin")}:', upload)
        self.check_the_service()
        self.check_adoption("admin")

    def check_the_service(self):
        self.assert_sandboxed("host-1")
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
        on(machine, "systemctl start sandstore; sandstore fs mkdir --timeout=1m /kept")
        self.assertIn("--adopt", on(machine, "! sandstore init"))
        self.assertIn("kept", on(machine, "systemctl stop sandstore; sandstore init --adopt; sandstore fs ls /"))


class Sandbox(MachinesTest):
    NET_BIND_SERVICE = 1 << 10

    @staticmethod
    def add_settings(host, **settings):
        on(host, "cat >> /etc/sandstore/sandstore.env",
           input="".join(f"SANDSTORE_{name.upper()}={value}\n" for name, value in settings.items()))

    def test_every_listener_can_have_a_privileged_port(self):
        self.boot("host-1", "host-2")
        token = re.search(r"sandstore join (SST\S+)", on("host-1", "sandstore init --s3-listen=:443"))[1]
        on("host-2", f"sandstore join {token} --listen=:80 --http-listen=:81 --s3-listen=:82 --etcd-api-listen=:83 "
                     "--search-listen=:1023")
        for host, ports in ("host-1", "443"), ("host-2", "80 81 82 83 1023"):
            on(host, f"for port in {ports}; do : </dev/tcp/127.0.0.1/$port; done")
            self.assert_sandboxed(host, self.NET_BIND_SERVICE)
        self.assertIn("Nothing was changed", on("host-1", "sandstore init"))

    def test_a_second_run_allows_a_port_that_was_set_later(self):
        self.boot("host-1")
        on("host-1", "sandstore init --s3-listen=:1024")
        self.assert_sandboxed("host-1")
        self.add_settings("host-1", s3_listen=":443")
        self.assertNotIn("Nothing was changed", on("host-1", "sandstore init --no-start"))
        on("host-1", "systemctl restart sandstore; sandstore health --wait=1m; : </dev/tcp/127.0.0.1/443")

    def test_the_service_can_write_to_the_chosen_directories_also_after_a_reboot(self):
        self.boot("host-1")
        self.add_settings("host-1", log_dir="/srv/logs", audit_file="/srv/audit/file")
        on("host-1", """sandstore init --advertise=host-1:8080 --data-dir='/srv/50%n "a\\b"'""")
        on("host-1", "sandstore fs mkdir /kept; test -s /srv/logs/host-1.log")
        eventually("host-1", "test -s /srv/audit/file")
        docker("restart", "-t0", f"{NAME}-host-1")
        self.assertIn("kept", on("host-1", "sandstore fs ls --timeout=1m /"))

    def test_paths_that_the_unit_hides_are_refused_unless_a_drop_in_shows_them(self):
        self.boot("host-1")
        on("host-1", "mkdir /home/disk; ln -s /home/disk /srv/link; head -c 32 /dev/urandom | base64 > /home/key")
        self.assertIn("cannot see /home", on("host-1", "! sandstore init --data-dir=/srv/link/data"))
        self.add_settings("host-1", encryption_key_file="/home/key")
        self.assertIn("cannot see /home", on("host-1", "! sandstore init"))
        on("host-1", "chgrp disk /home/key; chmod 640 /home/key; mkdir /etc/systemd/system/sandstore.service.d")
        on("host-1", "cat > /etc/systemd/system/sandstore.service.d/override.conf",
           input="[Service]\nProtectHome=read-only\nSupplementaryGroups=disk\n")
        on("host-1", "systemctl daemon-reload; sandstore init")

    def test_a_value_that_systemd_continues_on_the_next_line_is_not_cut_off(self):
        self.boot("host-1")
        self.add_settings("host-1", zone="eu-\\\nwest")
        self.assertIn("sets SANDSTORE_ZONE with a backslash", on("host-1", "! sandstore init"))


if __name__ == "__main__":
    unittest.main()
