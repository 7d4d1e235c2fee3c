"""One node with authentication and S3, for commands that know only --servers and a key."""
from s3_kit import S3

# isort: split
from access_kit import AccessTest
from harness import free_port


class ToolsTest(AccessTest):
    def start_node(self, **flags):
        """Replaces self.nodes, self.root and self.key_file."""
        self.s3_port = free_port()
        self.start(size=1, **{"s3-listen": f"127.0.0.1:{self.s3_port}", **flags})

    def environment(self, who):
        inherited = {name: value for name, value in super().environment({}).items() if not name.startswith("AWS_")}
        return {**inherited, "XDG_STATE_HOME": self.nodes.folder, **who}

    def s3_of(self, who, **options):
        return S3(self.s3_port, who["SANDSTORE_ACCESS_KEY"], who["SANDSTORE_SECRET_KEY"], **options)

    def do(self, *words, **options):
        return self.ok(self.root, *words, **options)
