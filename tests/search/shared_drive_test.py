"""File search on a drive that many people share: permissions in the query, mailboxes, scans and unread files."""
import json
import os
import pathlib
import shutil
import signal
import struct
import subprocess
import tempfile
import time
import unittest
import zlib
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

from file_text_test import SAMPLES, archive, mail, pdf, word
from search_kit import Search, basic, free_port, serve_search, wait_until
from sources_kit import S3

# isort: split
from access_kit import AccessTest
from harness import SANITIZED, main
from mount_test import can_mount, unmount

HAS_POPPLER = bool(shutil.which("pdftotext"))


def typed_pdf(*contents: str) -> bytes:
    """Each page has these operators, and the font F."""
    document = pdf(*[(f"@{number}", 0) for number in range(len(contents))])
    for number, content in enumerate(contents):
        placeholder = f"BT /F 9 Tf 9 9 Td (@{number}) Tj ET"
        document = document.replace(f"{len(placeholder)}>>stream\n{placeholder}".encode(),
                                    f"{len(content)}>>stream\n{content}".encode())
    return document


def lines(*texts: str, matrix: str = "1 0 0 1", size: int = 9) -> str:
    return f"BT /F {size} Tf {size + 3} TL {matrix} 30 700 Tm " + " ".join(f"({text}) Tj T*" for text in texts) + " ET"


def picture_of(text: str, *flags: str) -> bytes:
    page = typed_pdf(lines(text, "and so it is agreed between us", size=24))
    return subprocess.run(["pdftoppm", "-r", "72", "-gray", *flags, "-"], input=page, capture_output=True,
                          check=True).stdout


def scanned(text: str) -> str:
    """The operators that fill a page with a picture of `text`."""
    pixels = zlib.compress(picture_of(text)[-600 * 800:]).hex()
    return f"q 600 0 0 800 0 0 cm BI /W 600 /H 800 /BPC 8 /CS /G /F [/AHx /Fl] ID {pixels}> EI Q "


def zip64(name: str, content: bytes) -> bytes:
    """As some libraries write it: the sizes and the offset are only in ZIP64 fields."""
    sizes = struct.pack("<IIIH", zlib.crc32(content), 2**32 - 1, 2**32 - 1, len(name))
    local = (b"PK\3\4\x2d" + bytes(9) + sizes + struct.pack("<H", 20) + name.encode() +
             struct.pack("<HHQQ", 1, 16, len(content), len(content)) + content)
    central = (b"PK\1\2\x2d\0\x2d" + bytes(9) + sizes + struct.pack("<H10xI", 28, 2**32 - 1) + name.encode() +
               struct.pack("<HHQQQ", 1, 24, len(content), len(content), 0))
    end = b"PK\6\6" + struct.pack("<QHH8xQQQQ", 44, 45, 45, 1, 1, len(central), len(local))
    return (local + central + end + b"PK\6\7" + struct.pack("<IQI", 0, len(local) + len(central), 1) +
            b"PK\5\6" + bytes(4) + b"\xff" * 12 + bytes(2))


def message(subject: str, body: str, *attachments: tuple[str, str, bytes]) -> bytes:
    return (b"From a@example.com Mon Jan  1 00:00:00 2024\nDate: Mon, 2 Mar 2020 14:30:00 +0100\n" +
            bytes(mail(subject, body, attachments).as_bytes()) + b"\n")


def command_line_of(pid: str) -> bytes:
    """Empty if the process has ended."""
    try:
        return pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
    except (FileNotFoundError, ProcessLookupError):
        return b""


class SharedDrive(AccessTest):
    def begin(self, files: dict[str, bytes], *changes: str, **flags: str) -> None:
        self.prepare(size=1, **flags)
        serve_search(self.nodes)
        self.nodes.nodes[0].flags["cluster-key-file"] = self.key_file
        self.nodes.start()
        self.await_ready()
        self.admin = self.client(self.root).await_ready()
        local = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-")), "d")
        local.mkdir()
        for name, content in files.items():
            (local / name).parent.mkdir(parents=True, exist_ok=True)
            (local / name).write_bytes(content)
        self.do("fs", "sync", str(local), ":/d")
        self.change(*changes)
        self.do("index", "attach", "/d", "--wait")

    def do(self, *words: str, content: bytes = b"") -> str:
        return str(self.ok(self.root, *words, input=content).decode())

    def change(self, *changes: str) -> None:
        for change in changes:
            self.do("fs", *change.replace("@", "/d/").split())

    def settle(self) -> None:
        self.do("index", "status", "--wait")

    def restart(self, **flags: str) -> None:
        self.start_again(**flags)
        self.settle()

    def start_again(self, **flags: str) -> None:
        node = self.nodes.nodes[0]
        node.terminate()
        node.flags.update(flags)
        node.start()
        self.await_ready()
        self.admin = self.client(self.root).await_ready()

    def client(self, who: dict[str, str]) -> Search:
        client = Search(self.nodes.nodes[0].search_port,
                        Authorization=basic(who["SANDSTORE_ACCESS_KEY"], who["SANDSTORE_SECRET_KEY"]))
        self.addCleanup(client.close)
        return client

    def found(self, query: str, client: Search | None = None) -> list[str]:
        """The paths, or the subjects of messages, by rank."""
        self.response = (client or self.admin).ok("POST", "/_file_search", {"query": query, "size": 50})
        hits = self.response["hits"]
        self.assertEqual(hits["total"], {"value": len(hits["hits"]), "relation": "eq"})
        return [hit["message"]["subject"] if "message" in hit else hit["_source"]["path"].removeprefix("/d/")
                for hit in hits["hits"]]

    def unread(self) -> dict[str, list[str]]:
        hits = self.admin.ok("POST", "/_file_search", {"unread": True, "size": 50})["hits"]["hits"]
        return {hit["_source"]["path"].removeprefix("/d/"): hit["unread_reasons"] for hit in hits}

    def versions(self) -> dict[str, int]:
        hits = self.admin.ok("POST", "/d/_search", {"size": 1000, "_source": False, "seq_no_primary_term": True})
        return {hit["_id"]: hit["_seq_no"] for hit in hits["hits"]["hits"]}

    def written_and_deleted(self, before: dict[str, int]) -> tuple[int, int]:
        self.settle()
        after = self.versions()
        return len(after.items() - before.items()), len(before.keys() - after.keys())

    def shard_queries(self) -> int:
        return int(self.admin.ok("GET", "/d/_stats/search")["_all"]["total"]["search"]["query_total"])

    def test_the_query_leaves_out_what_a_user_may_not_read(self) -> None:
        crowd = [f"{kind}/{number}" for kind in ("closed", "group", "acl") for number in range(120)]
        own = ["acl/mine", "group/ours", "home/b/notes", "home/bb", "open"]
        self.begin({**dict.fromkeys(crowd, b"egret egret"), **dict.fromkeys([*own, "barred"], b"an egret stands here"),
                    **{f"home/{name}/notes": b"egret" for name in "acd"}},
                   "chmod 700 @closed @home/a @home/b @home/c @home/d", "chown 2000:1 @home/b",
                   "chmod 640 @acl/mine @group/ours @" + " @".join(crowd[120:]), "chown 0:77 @group/ours",
                   "setfacl -m u:2001:r @" + " @".join(crowd[240:]), "setfacl -m u:2000:r @acl/mine",
                   "setfacl -m u:2000:- @barred")
        user = self.client(self.user("una", "--uid=2000", "--gid=77", "--exports=/:ro", "--policies=search"))
        self.assertEqual(sorted(self.found("egret", user)), own)
        self.assertNotRegex(user.refused(403, "security_exception", "GET", "/d/_search"), r"owner|group|mode|\d{3}")

        self.admin.ok("PUT", "/d/_settings", {"index.blocks.write": True})
        wait_until("it is paused", lambda: self.admin.ok("GET", "/_sources/d")["sources"][0]["state"] == "paused")
        before = self.shard_queries()
        self.admin.ok("POST", "/_file_search", {"query": "egret"})
        of_root = self.shard_queries() - before
        self.found("egret", user)
        self.assertEqual(self.shard_queries() - before, 2 * of_root, "no query is repeated without denied files")
        self.change("chmod 700 @group", "chmod 755 @home/c", "chmod 600 @open")
        self.assertEqual(sorted(self.found("egret", user)), ["acl/mine", "home/b/notes", "home/bb", "home/c/notes"])

        # A new name between two closed directories, and at the end of their parent.
        self.admin.ok("PUT", "/d/_settings", {"index.blocks.write": False})
        self.change("chmod 700 @home/c")
        for name in "aa", "cc", "e":
            self.do("fs", "put", "-", f"/d/home/{name}", content=b"heron")
        self.settle()
        self.assertEqual(sorted(self.found("heron", user)), ["home/aa", "home/cc", "home/e"])

    def test_a_policy_for_folders_finds_their_objects(self) -> None:
        port = free_port()
        self.begin({}, **{"s3-listen": f"127.0.0.1:{port}"})
        s3 = S3(port, self.root["SANDSTORE_ACCESS_KEY"], self.root["SANDSTORE_SECRET_KEY"])
        s3.put("homes")
        s3.put("homes/bob/a", "stork")
        s3.put("homes/ada/a", "stork")
        s3.put("homes/ada/Inbox", message("first", "stork"))
        self.do("index", "attach", "s3://homes", "--wait")
        s3.put("homes/ada/Inbox", message("first", "stork") + message("second", "stork"))
        self.settle()
        self.do("policy", "add", "own", "-", content=json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::homes/${aws:username}/*"},
            {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::homes",
             "Condition": {"StringEquals": {"s3:delimiter": "/"}}}]}).encode())
        user = self.client(self.user("ada", "--policies=own,search"))
        self.assertEqual(sorted(self.found("stork", user)), ["ada/a", "first", "second"])

    def test_a_mailbox_is_indexed_by_message(self) -> None:
        filler = ("=" * 70 + "\n") * 500
        messages = [message(f"number {number}", f"{filler} word{number}") for number in range(140)]
        messages.append(message("photo", "plover", ("a.doc", "application/msword", bytes(9))))
        self.begin({"mail/Inbox": b"".join(messages), "mail/private": b""}, "chmod 600 @mail/private")
        user = self.client(self.user("una", "--uid=2000", "--exports=/:ro", "--policies=search"))
        self.assertEqual(self.found("word0 | word139"), ["number 0", "number 139"])
        self.assertEqual((self.found("word1 word2"), self.unread()), ([], {"mail/Inbox": ["partial"]}))
        self.assertRegex(self.do("search", "plover"),
                         r'^/d/mail/Inbox  \(.*2020-03-02\)\n    message "photo" from Zoë Brontë <zoe@example.com>, ')
        self.assertEqual(self.do("search", "-l", "number"), "/d/mail/Inbox\n")

        # The file's own document is written too.
        late = message("late", "dunlin")
        before = self.versions()
        self.do("fs", "put", "-", "/d/mail/Inbox", content=b"".join([*messages[1:3], *messages[4:], late]))
        self.assertEqual(self.written_and_deleted(before), (2, 2))
        self.assertEqual(self.found("word0 | word3 | word4", user), ["number 4"])
        self.change("chmod 600 @mail/Inbox")
        self.assertEqual(self.found("word4", user), [])
        self.do("fs", "put", "-", "/d/mail/Inbox", content=b"plain word4")
        self.settle()
        self.assertEqual(sorted(self.versions()), ["/d/mail/Inbox", "/d/mail/private"])
        self.do("fs", "put", "-", "/d/mail/Inbox", content=late)
        self.settle()
        self.change("rm -r @mail")
        self.settle()
        self.assertEqual(self.versions(), {})

    def test_queries_of_release_0_6_keep_their_hits(self) -> None:
        self.begin({"2024.log": "invoice INV-2024-0417 計画書".encode(), "many": b"invoices", "late": b"numbers",
                    "Inbox": b"".join(message(f"number {number}", "a") for number in range(30))})
        for query in "*.log", "*2024-0417", "*INV-2024*", "*計画*", "*.log + invoice", "*voic* -*ces &":
            self.assertEqual(self.found(query), ["2024.log"], query)
        self.assertEqual(self.do("search", "-l", "--words", "invoice"), "/d/2024.log\n")
        self.assertEqual(self.do("search", "-l", "--limit=2", "number"), "/d/Inbox\n/d/late\n")

    def test_a_sentence_with_a_time_starts_no_message(self) -> None:
        self.begin({"Inbox": message("hours", "open\nFrom 9:00 to 17:00\nPlace: boathouse") + message("next", "a")})
        self.assertEqual(self.found("open boathouse"), ["hours"])

    def test_cells_are_found_as_excel_shows_them(self) -> None:
        cells = [("[&lt;=9999999]###-####;(###) ###-####", 4445556666, "444-555-6666"), ("[h]:mm", 1.55, "37:12"),
                 ("[&lt;=9999999]###-####;(###) ###-####", 7778888, "777-8888"), ("mmmm", 45366, "march"),
                 ("0.00E+00", 12345678, "1.23E+07"), ("# ?/?", 2.75, '"2 3/4"'), ("# ??/16", 0.5, "8/16")]
        self.begin({f"{number}.xlsx": archive({
            "xl/workbook.xml": "<a/>", "xl/worksheets/a.xml": f"<a><c><v>{value}</v></c></a>",
            "xl/styles.xml": f"<a><numFmt numFmtId='200' formatCode='{code}'/><xf numFmtId='200'/></a>"})
            for number, (code, value, _) in enumerate(cells)})
        for number, (_, _, shown) in enumerate(cells):
            self.assertEqual(self.found(shown), [f"{number}.xlsx"], shown)

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_appending_a_message_costs_one_message(self) -> None:
        self.begin({"Inbox": b"".join(message(f"number {number}", f"word{number}") for number in range(9))})
        user = self.client(self.user("una", "--uid=2000", "--exports=/:ro", "--policies=search"))
        mounted = pathlib.Path(self.nodes.folder, "mnt")
        mounted.mkdir()
        self.do("mount", str(mounted))
        self.addCleanup(unmount, str(mounted))
        late = message("late", "dunlin sanderling")
        for part, expected in (late[:-9], (2, 0)), (late[-9:], (2, 1)), (message("last", "knot"), (2, 0)):
            before = self.versions()
            with open(mounted / "d/Inbox", "ab") as file:
                file.write(part)
            self.assertEqual(self.written_and_deleted(before), expected)
        self.change("mkdir @Inbox.lock")
        self.assertEqual(sorted(self.found("sanderling | word7", user)), ["late", "number 7"])
        # An earlier message that is overwritten along with an append must not keep its text.
        with open(mounted / "d/Inbox", "r+b") as file:
            content = file.read()
            file.write(message("more", "ruff"))
            file.seek(content.index(b"word3"))
            file.write(b"stint")
        self.settle()
        self.assertEqual((self.found("word3"), sorted(self.found("stint | ruff"))), ([], ["more", "number 3"]))

    def test_queries_and_documents_as_people_write_them(self) -> None:
        styles = ("<a><numFmt numFmtId='200' formatCode='dd\\.mm\\.yyyy'/>"
                  "<numFmt numFmtId='201' formatCode='000-00-0000'/>"
                  "<numFmt numFmtId='202' formatCode='mmmm yyyy'/><cellXfs><xf numFmtId='200'/><xf numFmtId='201'/>"
                  "<xf numFmtId='202'/></cellXfs></a>")
        self.begin({
            "one": b"the invoice of a company, long ago, with many other words", "many": b"invoices of companies",
            "order": b"PO-20240417", "wide.docx": zip64("word/document.xml", b"<t>avocet</t>"),
            "page.shtml": b"<p class=unseen>god<b>wit",
            "old.docx": archive({"word/document.xml": "<?xml version='1.0' encoding='windows-1252'?><t>Œuvre</t>"
                                                      .encode("cp1252")}),
            "titled.docx": archive({"word/document.xml": "<t>a</t>",
                                    "docProps/core.xml": "<a><title>skua</title><keywords>tern</keywords></a>"}),
            "titled.rtf": rb"{\rtf1{\info{\title skua}{\author unseen}{\keywords tern}}a}",
            "shown.xlsx": archive({"xl/workbook.xml": "<a/>", "xl/styles.xml": styles, "xl/worksheets/a.xml":
                                   "<a><c><v>45366</v></c><c s='1'><v>78051120</v></c><c s='2'><v>45366</v></c></a>"})})
        for query, names in {"invoice": ["one", "many"], "invoices": ["many", "one"],
                             "company invoicing": ["many", "one"],
                             '"invoice"': ["one"], "invoice -invoices": ["one"], "*0417": ["order"],
                             "*VOIC* -*panies": ["one"], "avocet AND unseen": [], "unseen": [], "œuvre": ["old.docx"],
                             '15.03.2024 078-05-1120 "March 2024"': ["shown.xlsx"]}.items():
            self.assertEqual(self.found(query), names, query)
        self.found("invoice")
        self.assertEqual([hit["match"] for hit in self.response["hits"]["hits"]], ["exact", "similar"])
        for query, names in {"avocet OR godwit": ["page.shtml", "wide.docx"], "*0417 OR avocet": ["order", "wide.docx"],
                             "skua tern": ["titled.docx", "titled.rtf"]}.items():
            self.assertEqual(sorted(self.found(query)), names, query)
        self.assertEqual(self.unread(), {})

    @unittest.skipUnless(HAS_POPPLER, "needs poppler-utils")
    def test_a_pdf_keeps_its_words_and_reports_each_gap(self) -> None:
        sentence = "The regional council approved the lighthouse renovation budget yesterday"
        stamp = lines(*["Case 1:26-cv-00417 Document 12 Filed 03/15/26 Page 1 of 3 PageID 81"] * 3)
        self.begin({
            "wrapped.pdf": typed_pdf(lines("pay our invoice INV-2024-", "0417 with the docu-", "mentation")),
            "tilted.pdf": typed_pdf(lines(sentence, "and asked for more", matrix="0.9994 0.0349 -0.0349 0.9994")),
            "spaced.pdf": typed_pdf("9 Tc " + lines("CONFIDENTIAL", size=20) + " 0 Tc " + lines("", "", "", "a text")),
            "stamped.pdf": typed_pdf(scanned("Harbour") + stamp),
            "layer.pdf": typed_pdf(scanned("Harbour") + "3 Tr " + lines("Harbour")),
            "damaged.pdf": typed_pdf(lines("first"), "junk", lines("third")).replace(b"/Length 4>>",
                                                                                     b"/Length 4/Filter/FlateDecode>>"),
            "outline.pdf": typed_pdf(lines("first"), "9 9 99 99 re f", lines("third")),
            "letter.pdf": SAMPLES["letter.pdf"],
            "long.eml": mail("a", "b", [("a.png", "image/png", picture_of("Harbour", "-png")),
                                        ("a.txt", "text/plain", (b"=" * 1000 + b" a\n") * 4300)]).as_bytes()},
            **{"search-ocr": "off"})
        self.assertEqual(self.found('INV-2024-0417 "the documentation"'), ["wrapped.pdf"])
        self.assertEqual(self.found(f'"{sentence} and asked"'), ["tilted.pdf"])
        self.assertEqual(self.found("confidential"), ["spaced.pdf"])
        self.assertEqual(self.unread(), {"stamped.pdf": ["scan"], "damaged.pdf": ["damaged_page"],
                                         "outline.pdf": ["scan"], "long.eml": ["scan", "truncated"]})
        self.assertEqual(self.response["unread_reasons"], {"damaged_page": 1, "scan": 3, "truncated": 1})
        self.assertRegex(self.do("search", "--unread", "--type=eml"), r"install tesseract-ocr.*\n    too long")

    @unittest.skipUnless(HAS_POPPLER, "needs poppler-utils")
    def test_a_scan_with_a_caption_in_an_office_document_is_reported(self) -> None:
        def document(text: str, *flags: str) -> bytes:
            return archive({"word/document.xml": f"<t>{text}</t>", "word/media/a": picture_of("Harbour", *flags)})

        logo = ("-W", "300", "-H", "200")
        self.begin({"png.docx": document("Annex", "-png"), "jpeg.docx": document("Annex", "-jpeg"),
                    "tiff.docx": archive({"word/document.xml": "<t>Annex</t>", "word/media/a": b"II*\0" + bytes(200)}),
                    "bare.docx": document("", "-png", *logo),
                    "logo.docx": document("Annex", "-png", *logo), "letter.docx": document("Annex", "-jpeg", *logo),
                    "report.docx": document("Annex " * 200, "-png"),
                    "slide.pptx": archive({"ppt/presentation.xml": "<a/>", "ppt/slides/slide1.xml": "<t>Annex</t>",
                                           "ppt/media/a": picture_of("Harbour", "-png")})},
                   **{"search-ocr": "off"})
        self.assertEqual(self.unread(),
                         dict.fromkeys(["png.docx", "jpeg.docx", "tiff.docx", "bare.docx", "slide.pptx"], ["scan"]))
        self.assertEqual(len(self.found("annex")), 7)

    def test_a_file_that_changes_during_a_search_is_a_hit_only_if_it_passes_the_filters(self) -> None:
        count = 8
        self.begin({f"{kind}{number}": content for number in range(count)
                    for kind, content in (("blob", bytes(range(256))), ("note", b"harbour"))})
        before = datetime.now(UTC).isoformat(timespec="milliseconds")
        self.assertEqual((len(self.unread()), len(self.found("harbour"))), (count, count))

        def hits_until_none(request: dict[str, object]) -> list[dict]:
            client, seen = self.client(self.root), []

            def has_none() -> bool:
                for _ in range(20):
                    hits = client.ok("POST", "/_file_search", {"size": 50, **request})["hits"]["hits"]
                    seen.extend(hits)
                return not hits
            wait_until("all files have changed", has_none, seconds=120)
            return seen

        with ThreadPoolExecutor(2) as pool:
            unread = pool.submit(hits_until_none, {"unread": True})
            old = pool.submit(hits_until_none, {"query": "harbour", "before": before})
            for number in range(count):
                for kind in "blob", "note":
                    self.do("fs", "put", "-", f"/d/{kind}{number}", content=b"harbour office")
                self.settle()
        self.assertEqual({"unread_reasons" in hit for hit in unread.result()}, {True})
        self.assertEqual({hit["_source"]["size"] for hit in old.result()}, {len(b"harbour")})

    @unittest.skipUnless(HAS_POPPLER and shutil.which("tesseract"), "needs poppler-utils and tesseract-ocr")
    def test_scans_become_searchable_with_tesseract(self) -> None:
        self.begin({"scan.pdf": typed_pdf(lines("Cover"), scanned("Harbour") + lines("Filed").replace("700", "20")),
                    "photo.png": picture_of("Lighthouse", "-png"), "blank.pdf": pdf(("", 0)),
                    "Inbox": message("fax", "see", ("a.png", "image/png", picture_of("Anchorage", "-png")))},
                   **{"search-ocr": "off"})
        self.assertEqual(self.unread(), dict.fromkeys(["scan.pdf", "photo.png", "blank.pdf", "Inbox"], ["scan"]))
        self.start_again(**{"search-ocr": "eng"})
        # OCR has a low priority, so it takes many times as long while other suites run.
        wait_until("OCR has ended", lambda: list(self.unread().values()) == [["illegible"]], seconds=300)
        self.settle()
        self.assertEqual(sorted(self.found("harbour | lighthouse | anchorage")), ["fax", "photo.png", "scan.pdf"])
        self.assertEqual(self.unread(), {"blank.pdf": ["illegible"]})
        self.restart(**{"search-ocr": "off"})
        self.change("mv @photo.png @moved.png", "chmod 600 @scan.pdf @Inbox")
        self.settle()
        self.assertEqual(sorted(self.found("harbour | lighthouse | anchorage")), ["fax", "moved.png", "scan.pdf"])

    @unittest.skipUnless(HAS_POPPLER and shutil.which("tesseract"), "needs poppler-utils and tesseract-ocr")
    def test_stalled_ocr_holds_up_no_other_file(self) -> None:
        self.begin({})
        threads = pathlib.Path(f"/proc/{self.nodes.nodes[0].child.pid}/task")
        self.do("fs", "put", "-", "/d/scan.pdf", content=typed_pdf(*[scanned("Harbour")] * 30))

        def recognizers() -> list[int]:
            return [int(pid) for children in threads.glob("*/children") for pid in children.read_text().split()
                    if b"tesseract" in command_line_of(pid)]

        os.kill(wait_until("Tesseract runs", recognizers, seconds=300)[0], signal.SIGSTOP)
        self.do("fs", "put", "-", "/d/late.docx", content=word("<w:t>whimbrel</w:t>"))
        late = time.monotonic()
        wait_until("the other file is found", lambda: self.found("whimbrel"))
        wait_until("the lag leaves out OCR", seconds=110, happened=lambda: (
            self.admin.ok("GET", "/_sources/d")["sources"][0]["lag_ms"] < 5000 and time.monotonic() > late + 6))
        self.settle()
        self.assertEqual(self.unread(), {"scan.pdf": ["ocr_pending"]})
        for pid in recognizers():
            os.kill(pid, signal.SIGKILL)

    @unittest.skipIf(SANITIZED, "a sanitizer aborts the reader at its memory limit")
    def test_a_document_is_read_again_with_more_memory(self) -> None:
        notebook = b'{"cells": [{"source": "whimbrel"}], "a": [' + b"0," * 600_000 + b"0]}"
        self.begin({"big.ipynb": notebook, "small.docx": word("<w:t>whimbrel</w:t>")}, **{"memory-limit": "256M"})
        self.assertEqual((self.found("whimbrel"), self.unread()), (["small.docx"], {"big.ipynb": ["limit"]}))
        self.restart(**{"memory-limit": "2G"})
        self.assertEqual((sorted(self.found("whimbrel")), self.unread()), (["big.ipynb", "small.docx"], {}))


if __name__ == "__main__":
    main()
