#!/usr/bin/env python3
"""Records fixtures/unread-documents-1.tar.xz: a stopped node with an index of documents that it could not read.

It was recorded with the last program that had no readers, and must not be recorded again.
"""
import base64
import io
import pathlib
import shutil
import tempfile
import zipfile

from compat_kit import Cli, cluster_of, start
from harness import SANDSTORE
from make_fixtures import pack

NAME = "unread-documents-1"


def encoded_files():
    """Each shows the word "Kündigung"."""
    with zipfile.ZipFile(word := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("[Content_Types].xml", "<Types/>")
        archive.writestr("word/document.xml", "<document><t>Kündigung</t></document>")
    mail = b"From: a\nMIME-Version: 1.0\nContent-Transfer-Encoding: base64\n\n" + base64.b64encode("Kündigung".encode())
    return {"a.docx": word.getvalue(), "download": word.getvalue(), "a.eml": mail, "1700000000.M1.host:2,S": mail,
            "a.rtf": rb"{\rtf1 K\'fcndigung}", "a.xml": b"<a>K&#252;ndigung</a>"}


def main():
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        cluster = cluster_of(SANDSTORE, 1, services=True)
        try:
            cli = Cli(SANDSTORE, start(cluster))
            cli("fs", "mkdir", "/d")
            for name, content in {**encoded_files(), "plain.txt": b"about base64", "program": bytes(9)}.items():
                cli.put(f"/d/{name}", content)
            cli("index", "attach", "/d", "--wait")
            assert cli.attempt("search", "Kündigung").returncode == 1
            cluster.nodes[0].terminate()
            data = pathlib.Path(cluster.nodes[0].data_dir)
            shutil.copytree(data, f"{target}/single/{data.name}", ignore=shutil.ignore_patterns("*.sock", "spare-*"))
        finally:
            cluster.close()
        pack(NAME, target)


if __name__ == "__main__":
    main()
