"""The drives of a host that was started with URLs open: their labels of format 2, and their sealed keys."""
import pathlib
import subprocess
import tempfile

import make_drives
from compat_kit import HERE
from harness import data_parent, main
from s3_kit import S3, S3Test
from server_host_kit import ServerHost


class StoredDrives(S3Test):
    def test_a_host_with_sealed_keys_and_a_retired_drive_opens(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))
        host = ServerHost(folder / "host", make_drives.DRIVES)
        subprocess.run(["tar", "-xf", f"{HERE}/fixtures/{make_drives.NAME}.tar.xz", "--no-same-owner", "-C", host.home],
                       check=True)
        sealed = host.drives[0] / ".sandstore/keys.sealed"
        keys = sealed.read_bytes()
        self.addCleanup(host.stop)
        make_drives.start_host(host)
        self.assertEqual(sealed.read_bytes(), keys)  # Keys that it could not read would have been replaced.
        self.assertEqual(set(host.members()), {f"127-0-0-1-{number}" for number in (1, 2, 3, 5)})
        self.assertEqual([host.label(i)["metadata"] for i in range(make_drives.DRIVES)], [False] * 4 + [True])
        for key, content in make_drives.OBJECTS.items():
            self.assertTrue(S3(host.port).get(key).body == content, key)
        S3(host.port).put("data/new", b"content")
        host.ask("fsck")


if __name__ == "__main__":
    main(private_network=True)
