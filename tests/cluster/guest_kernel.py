"""A Linux kernel as a process, from Debian's user-mode-linux, for file system clients that the host's kernel may lack.

The guest sees the host's files read-only, and reaches only the host's network namespace, through a tap device. This
file is also the guest's first process, which executes the Python statements that it receives.
"""
import ast
import contextlib
import os
import pickle
import socket
import subprocess
import sys

HOST, GUEST, PORT = "192.0.2.1", "192.0.2.2", 7000
BOOT = f"""
mount -t proc none /proc; mount -t sysfs none /sys; mount -t tmpfs none /run
mkdir -p /run/kernel/lib; ln -s /usr/lib/uml/modules /run/kernel/lib/modules
printf '#!/bin/sh\\nexec /sbin/modprobe -d /run/kernel "$@"\\n' >/run/modprobe; chmod +x /run/modprobe
echo /run/modprobe >/proc/sys/kernel/modprobe
ip link set lo up; ip address add {GUEST}/24 dev vec0; ip link set vec0 up
"""


class Guest:
    """Needs root, and a network namespace of its own. The guest's statements share one set of variables."""

    def __init__(self, folder, memory="256M"):
        import harness  # The guest could not import it.
        with contextlib.ExitStack() as stack:
            stack.callback(harness.run, ["ip", "link", "delete", "guest"])
            subprocess.run(["sh", "-ec", f"ip tuntap add guest mode tap; ip address add {HOST}/24 dev guest; "
                            "ip link set guest up"], check=True)
            listener = stack.enter_context(socket.create_server((HOST, PORT)))
            # It signals its whole process group when it ends.
            self.kernel = harness.Process("guest", [
                "setsid", "linux.uml", f"mem={memory}", f"uml_dir={folder}", "con=null", "con0=null,fd:1",
                "vec0:transport=tap,ifname=guest,gro=1",  # Without GRO it drops large segments.
                "rootfstype=hostfs", "ro", "PATH=/usr/sbin:/usr/bin", f"init={os.path.realpath(sys.executable)}",
                "--", "-B", os.path.abspath(__file__)], f"{folder}/guest.log", harness.clean_environment(TMPDIR=folder))
            self.kernel.start()
            stack.callback(self.kernel.terminate, harness.PATIENCE_S)
            listener.settimeout(4 * harness.PATIENCE_S)
            try:
                connection = stack.enter_context(listener.accept()[0])
            except TimeoutError:
                raise AssertionError(f"the guest did not start:\n{self.kernel.log()[-2000:]}") from None
            connection.settimeout(4 * harness.PATIENCE_S)
            self._stream = stack.enter_context(connection.makefile("rwb"))
            self._cleanup = stack.pop_all()

    def close(self):
        self._cleanup.close()

    def __call__(self, source, **variables):
        """Executes `source` in the guest. Returns the value of its last line, or raises its exception."""
        pickle.dump((source, variables), self._stream)
        self._stream.flush()
        value, error = pickle.load(self._stream)
        if error:
            raise error
        return value


def shell(command):
    done = subprocess.run(["sh", "-ec", command], capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def serve():
    shell(BOOT)
    names = {"shell": shell}
    stream = socket.create_connection((HOST, PORT)).makefile("rwb")
    while True:
        source, variables = pickle.load(stream)
        names.update(variables)
        try:
            tree = ast.parse(source)
            last = tree.body.pop().value if isinstance(tree.body[-1], ast.Expr) else None
            exec(compile(tree, "guest", "exec"), names)
            outcome = last and eval(compile(ast.Expression(last), "guest", "eval"), names), None
        except Exception as error:
            outcome = None, error
        pickle.dump(outcome, stream)
        stream.flush()


if __name__ == "__main__":
    serve()
