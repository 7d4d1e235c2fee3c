#!/usr/bin/env python3
"""Records fixtures/people-1.tar.xz with the current program: a person who has signed on, and their private file.

It was recorded when these records were introduced, and must not be recorded again.
"""
import json
import pathlib
import shutil
import tempfile

from compat_kit import Cli, cluster_of, s3_of
from harness import SANDSTORE
from identity_kit import Signer, SigningKey, b64url
from make_fixtures import pack
from make_identities import ISSUER, start_with_key

NAME = "people-1"


def sign_on(cluster):
    return Signer(cluster.nodes[0].s3_port).assume(WebIdentityToken=pathlib.Path(cluster.folder, "token").read_text())


def main():
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        cluster = cluster_of(SANDSTORE, 1, s3=True)
        try:
            folder = pathlib.Path(cluster.folder)
            Cli(SANDSTORE, cluster)("key", "cluster", f"{folder}/cluster.key")
            cli, key = start_with_key(cluster), SigningKey(folder, "ec")
            claims = {"iss": ISSUER, "aud": "store", "sub": "id|1", "exp": 2**33, "preferred_username": "erin"}
            text = f"{b64url({'alg': 'ES256'})}.{b64url(claims)}"
            (folder / "token").write_text(f"{text}.{b64url(key.sign('ES256', text.encode()))}")
            cli("fs", "mkdir", "/team")
            cli("fs", "chmod", "1777", "/team")
            s3_of(cluster).serve("team", "/team")
            cli("group", "add", "staff", "--policies=readwrite", "--exports=/team:rw")
            cli("provider", "add", "sso", f"--issuer={ISSUER}", "--audiences=store", "--rules=sub=* => group:staff",
                "--jwks=-", "--owns-nobody", input=json.dumps({"keys": [key.jwk]}).encode())
            sign_on(cluster).put("team/private", b"content")
            cli("fs", "chmod", "600", "/team/private")
            cluster.nodes[0].kill()
            shutil.copytree(folder / "node-1", f"{target}/single/node-1",
                            ignore=shutil.ignore_patterns("*.sock", "spare-*"))
            for name in "cluster.key", "token":
                shutil.copy(folder / name, f"{target}/single")
        finally:
            cluster.close()
        pack(NAME, target)


if __name__ == "__main__":
    main()
