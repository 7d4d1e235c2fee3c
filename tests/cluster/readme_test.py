"""README.md as a reader follows it: every command in it is run, in its order, in one shell, against the cluster that
`make run` starts, and must print what its comment says. Under root, the reader is the user nobody. The commands for
Compose are run by tests/containers. The commands of docs/design/testing.md and the tutorial's first three steps are run
too, and every command in docs/ names programs, flags and targets that exist."""
import glob
import os
import re
import shutil
import signal
import subprocess

import harness
from demo_kit import consecutive_ports, gateway_port_flags
from harness import (BINARY_DIR, PATIENCE_S, SANDSTORE, SMOKE, SOURCE_DIR, ClusterTest, free_port, run, spawn,
                     wait_until)
from readme_blocks import blocks_of

NOBODY = 65534
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--pdeathsig=KILL"]
# Other targets run this test, build something, change the machine, or have tests of their own.
LEFT_OUT = (r"(sudo )?(\w+=\S+ )*(make(?! run$)|(\./)?\.ci/run|scripts/(setup|clouds|test-[\w.]+|release-program)|"
            r"git clone|cd sandstore)\b")
# What is run smaller than it is written.
SMALLER = [(r"(tests/sim .*)--seeds \d+", r"\1--seeds 5"), (r"(sandstore bench .*)", r"\1 --duration=1s")]


class Shell:
    """One bash for all commands, so that `export` and `cd` last."""

    def __init__(self, folder, command, **options):
        self.output_path = f"{folder}/shell.output"
        with open(self.output_path, "wb") as output:
            self.bash = spawn(command, stdin=subprocess.PIPE, stdout=output, stderr=subprocess.STDOUT, **options)
        self.count = 0

    def output(self):
        with open(self.output_path, errors="replace") as file:
            return file.read()

    def run(self, command):
        """(exit status, what it printed)."""
        self.count += 1
        end = f"--- {self.count} ended with "
        before = len(self.output())
        self.bash.stdin.write(f"{command}\nprintf '\\n{end}%d\\n' $?\n".encode())
        self.bash.stdin.flush()
        found = wait_until(f"the end of: {command}\n{self.output()[-3000:]}",
                           lambda: re.search(rf"{end}(\d+)\n", self.output()), PATIENCE_S * 6)
        return int(found.group(1)), self.output()[before:found.start()]

    def close(self):
        self.bash.stdin.close()
        self.bash.kill()
        self.bash.wait()


class Reader(ClusterTest):
    """Follows a page in a shell that has no settings for Sandstore or AWS, other than `variables`."""

    def setUp(self):
        self.folder = self.cluster(size=0).folder

    def open_shell(self, directory, user=(), **variables):
        kept = {name: value for name, value in os.environ.items() if name == "PATH" or name.endswith("SAN_OPTIONS")}
        self.user = list(user)
        self.options = {"cwd": directory, "env": {**kept, "HOME": self.folder, "TMPDIR": self.folder, **variables}}
        self.shell = Shell(self.folder, [*self.user, "bash"], **self.options)
        self.addCleanup(self.shell.close)

    def adapted(self, text):
        """With nothing of its own in /tmp, and no long measurements."""
        text = text.strip().replace("/tmp/", f"{self.folder}/")
        for pattern, smaller in SMALLER:
            text = re.sub(pattern, smaller, text)
        return text

    def start_lasting(self, command, ready):
        """Starts what goes on until Ctrl-C. Returns the process, and its output once that has the text `ready`."""
        path = f"{self.folder}/lasting.log"
        with open(path, "wb") as output:
            process = spawn([*self.user, "bash", "-c", f"exec {command}"], stdout=output, stderr=subprocess.STDOUT,
                            start_new_session=True, **self.options)
        self.addCleanup(self.interrupt, process)

        def output_when_ready():
            with open(path, errors="replace") as file:
                text = file.read()
            self.assertIsNone(process.poll(), f"{command} ended:\n{text}")
            return ready in text and text
        return process, wait_until(f"{command} is ready", output_when_ready, PATIENCE_S * 2)

    def interrupt(self, process):
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGINT)
        self.assertIn(process.wait(PATIENCE_S), (0, 130, -signal.SIGINT), process.args)

    def type_in(self, text, prints=""):
        status, output = self.shell.run(text)
        self.assertEqual(status, 0, f"{text}\n{output}")
        self.assertIn(prints, output, text)
        return output

    def blocks_for_host(self, page):
        return [commands for block in blocks_of(f"{SOURCE_DIR}/{page}") if (commands := [
            command for command in block.commands_for("host") if not re.match(LEFT_OUT, command.text)])]


class Readme(Reader):
    def setUp(self):
        super().setUp()
        self.port = consecutive_ports()
        self.open_shell(self.make_clone(), AS_NOBODY if os.geteuid() == 0 else (),
                        SANDSTORE_SERVERS=",".join(f"127.0.0.1:{self.port + i}" for i in range(3)))
        [first], *self.tour = self.blocks_for_host("README.md")
        self.assertEqual(first.text, "make run")
        self.settings = "true"  # The command that loads the demo's keys.

    def make_clone(self):
        """What the tour needs of a checkout that is built already. The real one may be closed to the reader."""
        clone = f"{self.folder}/clone"
        os.makedirs(f"{clone}/build/release")
        for name in ("docs", "scripts", "tests/replay/traces"):
            shutil.copytree(f"{SOURCE_DIR}/{name}", f"{clone}/{name}")
        for name in ("README.md", "Makefile"):
            shutil.copy(f"{SOURCE_DIR}/{name}", clone)
        for program in (SANDSTORE, SMOKE):
            shutil.copy(program, f"{clone}/build/release")
        if os.geteuid() == 0:
            subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", self.folder], check=True)
        return clone

    def make_run(self, *flags):
        """Returns what it prints. It builds nothing, and has ports of its own, so that it runs beside anything."""
        flags = [f"--port={self.port}", f"--http-port={consecutive_ports()}", *gateway_port_flags(), *flags]
        return self.start_lasting(f"make --assume-old=programs run ARGS='{' '.join(flags)}'", "Press Ctrl-C")[1]

    def follow(self, command):
        text = self.adapted(command.text)
        if not text.startswith("sandstore doctor"):
            return self.type_in(text, command.prints)
        report = self.type_in(f"{text} --listen=127.0.0.1:{free_port()} --http-listen=127.0.0.1:{free_port()}",
                              "is the leader")
        self.assertNotIn("etcd", report)

    def follow_with_mount(self, commands):
        """Where only root may open /dev/fuse, as in many containers, root mounts for the reader, who still writes."""
        may_mount = self.shell.run("test -r /dev/fuse -a -w /dev/fuse && command -v fusermount3")[0] == 0
        if not may_mount and not (self.user and os.access("/dev/fuse", os.R_OK | os.W_OK)):
            self.skipTest("needs /dev/fuse and fusermount3")
        for command in commands:
            if mounted := re.match(r"sandstore mount (\S+)", self.adapted(command.text)):
                self.addCleanup(run, ["sh", "-c", 'fusermount3 -uz "$0" || umount -l "$0"', mounted[1]])
            if may_mount or not re.match(r"sandstore u?mount ", command.text):
                self.follow(command)
                continue
            text = self.adapted(command.text) + (" -o allow_other" if mounted else "")
            done = run(["bash", "-c", f"{self.settings} && build/release/{text}"], **self.options)
            self.assertEqual(done.returncode, 0, done.stderr.decode())

    def take_tour(self):
        """Returns the commands whose output was checked."""
        checked = []
        for commands in self.tour:
            if any(command.text.startswith("sandstore mount") for command in commands):
                with self.subTest("mount"):
                    self.follow_with_mount(commands)
                continue
            for command in commands:
                self.follow(command)
            checked += [command for command in commands if command.prints]
        for interface in (" :/", " s3://", "sandstore kv ", "sandstore search "):
            self.assertIn(interface, "\n".join(command.text for command in checked))
        return checked

    def kill_leader(self, printed):
        self.type_in(re.search(r"^  (kill -9 \d+) ", printed, re.MULTILINE)[1])

    def test_tour_works_and_its_data_outlives_the_leader(self):
        printed = self.make_run()
        checked = self.take_tour()
        self.kill_leader(printed)
        for command in checked:
            self.follow(command)

    def test_tutorial_works_up_to_the_code_change(self):
        [first], before, *after, _undo = self.blocks_for_host("docs/guides/tutorial.md")
        self.assertEqual(first.text, "make run")
        printed = self.make_run()
        for command in before:
            self.follow(command)
        self.kill_leader(printed)
        for command in sum(after, []):
            self.follow(command)
        self.assertIn("SAME", self.shell.output())

    @harness.long_running
    def test_tour_works_with_tls_and_authentication(self):
        self.settings = re.search(r"^  (\. \S+) +# servers and keys", self.make_run("--secure"), re.MULTILINE)[1]
        self.type_in(self.settings)
        self.take_tour()


class InNodeEnvironment(Reader):
    """The part of the tour that Compose shares, with a node's variables, as `docker compose exec` provides them."""

    def take_tour(self, **variables):
        address = f"127.0.0.1:{free_port()}"
        self.open_shell(SOURCE_DIR, PATH=f"{BINARY_DIR}:{os.environ['PATH']}", SANDSTORE_SERVERS=address,
                        SANDSTORE_S3_LISTEN=f"127.0.0.1:{free_port()}", **variables)
        self.start_lasting(f"sandstore node --node-id=node-1 --peers=node-1={address} --listen={address} "
                           f"--http-listen=127.0.0.1:{free_port()} --data-dir={self.folder}/data", "Became Leader")
        _, shared = (block for block in blocks_of(f"{SOURCE_DIR}/README.md") if not block.mark)
        for command in shared.commands:
            self.type_in(self.adapted(command.text), command.prints)

    def test_with_a_root_key_for_s3_alone(self):
        self.take_tour(SANDSTORE_ROOT_ACCESS_KEY="demo", SANDSTORE_ROOT_SECRET_KEY="everybody-knows-this")

    def test_with_tls_and_a_cluster_key(self):
        keys = f"{self.folder}/keys"
        for command in (["cert", "cluster", f"--dir={keys}", "--nodes=node-1", "--client=root"],
                        ["key", "cluster", f"{keys}/cluster.key"]):
            self.assertEqual(run([SANDSTORE, *command]).returncode, 0)
        self.take_tour(SANDSTORE_TLS="required", SANDSTORE_TLS_CA=f"{keys}/ca.crt",
                       SANDSTORE_TLS_CERT=f"{keys}/node-1.crt", SANDSTORE_TLS_KEY=f"{keys}/node-1.key",
                       SANDSTORE_CLUSTER_KEY_FILE=f"{keys}/cluster.key")


class Testing(Reader):
    @harness.long_running
    def test_commands_of_the_page_work(self):
        address = f"127.0.0.1:{free_port()}"
        self.open_shell(SOURCE_DIR, PATH=f"{BINARY_DIR}:{os.environ['PATH']}", LISTEN_ADDR=address,
                        HTTP_ADDR=f"127.0.0.1:{free_port()}")
        commands = sum(self.blocks_for_host("docs/design/testing.md"), [])
        self.assertGreater(len(commands), 3)
        for command in commands:
            text = self.adapted(command.text).replace("build/release", BINARY_DIR).replace("127.0.0.1:8080", address)
            if text.startswith("sandstore node"):  # What follows looks at what it left.
                self.interrupt(self.start_lasting(text, "Became Leader")[0])
            else:
                self.type_in(text, command.prints)


class Docs(ClusterTest):
    """Programs, subcommands, flags and make targets that the pages name are there."""

    def help_of(self, words):
        done = run([SANDSTORE, *words, "--help-all"])
        return done.stdout.decode() if done.returncode == 0 else None

    def problems_with_sandstore(self, arguments):
        words = []
        for argument in arguments:
            if argument.startswith("-") or not re.fullmatch(r"[a-z][a-z0-9-]*", argument) or len(words) == 2:
                break
            words.append(argument)
        text = self.help_of(words) or self.help_of(words[:1])
        if text is None:
            return [f"no such command: sandstore {' '.join(words)}"]
        flags = [argument.split("=")[0] for argument in arguments if argument.startswith("--")]
        return [f"no such flag: sandstore {' '.join(words)} {flag}" for flag in flags
                if flag not in ("--help", "--version") and not re.search(rf"--(\[no-\])?{flag[2:]}\b", text)]

    def problems_with(self, text):
        text = re.sub(r"^(\w+=\S* )+", "", text.strip())
        found = []
        for part in re.split(r" *(?:\||&&|;) *", text):
            words = part.split()
            if words[:1] == ["sandstore"]:
                found += self.problems_with_sandstore([word.strip("'\"") for word in words[1:]])
            elif words[:1] == ["make"] and len(words) > 1 and re.fullmatch(r"[a-z][a-z0-9-]*", words[1]):
                with open(f"{SOURCE_DIR}/Makefile") as makefile:
                    if not re.search(rf"^([\w -]* )?{words[1]}\b[^=]*:", makefile.read(), re.MULTILINE):
                        found.append(f"no such target: make {words[1]}")
            elif words and re.match(r"(\./)?(scripts|tests|bench)/", words[0]):
                if not os.path.exists(f"{SOURCE_DIR}/{words[0]}"):
                    found.append(f"no such program: {words[0]}")
        return found

    def test_the_pages_name_only_what_there_is(self):
        found, looked_at = [], 0
        for page in sorted(glob.glob(f"{SOURCE_DIR}/docs/*/*.md") + [f"{SOURCE_DIR}/README.md"]):
            for block in blocks_of(page):
                for command in block.commands:
                    looked_at += 1
                    found += [f"{os.path.basename(page)}:{command.line}: {problem}"
                              for problem in self.problems_with(command.text)]
        self.assertEqual(found, [])
        self.assertGreater(looked_at, 20)


if __name__ == "__main__":
    harness.main()
