"""`sandstore search` finds the words that a person sees in a file, or says which files it has not read."""
import base64
import contextlib
import ctypes
import email.message
import email.policy
import http.server
import io
import json
import os
import pathlib
import shutil
import signal
import tempfile
import threading
import unittest
import unittest.mock
import zipfile

import make_documents
from search_kit import Search, free_port, serve_search, wait_until
from sources_kit import S3

# isort: split
from harness import SANITIZED, ClusterTest, main
from s3_kit import KEY, SECRET


def declared(charset, text, template='<meta charset="{}"><p>'):
    return (template.format(charset) + text).encode(charset), [text]


# Each file has its content, and queries that find only it.
LANGUAGES = {
    "2024年度预算报告.txt": (b"draft", ["预算", "预", "预算*", "2024年", '"年度 预算"', "预算 -会议", "预算报告~1"]),
    "Fenêtre": (b"draft", ["fenetre", "fenet*", "fene\u0302tre"]),
    "QuarterlyPDFReport2031final.png": (b"draft", ["report", "quarterly 2031", "pdf final", "PDFReport", "repo*",
                                                   "quarterlypdfreport2031final"]),
    "thai": ("ไม่สามารถอ่านข้อมูลจากแฟ้มได้".encode(), ["ข้อมูล", "ข้อม*", "แฟ้ม อ่าน"]),
    "others": ("ພາສາລາວງ່າຍ ខ្ញុំស្រឡាញ់ភាសាខ្មែរ မြန်မာစာသင်တန်း".encode(), ["ລາວ", "ភាសា", "စာသင်"]),
    "korean": ("계약서를 집에서 울며 보냈습니다".encode(), ["계약서", "계약*", '"계약서를 집에서"']),
    "japanese": ("ﾃﾞｰﾀﾍﾞｰｽの\n設\n計ＳＱＬite".encode(), ["データ", "設計", "sqlite", "設計sq*"]),
    "paper": ("the tradi-\ntional, well-\nknown \ufb01scal".encode(), ['"the traditional"', "well-known", "fiscal"]),
    "cyrillic.html": declared("windows-1251", "Новгород", "<!-- <meta charset=big5> --><META CHARSET={}>"),
    "sjis.html": declared("Shift_JIS", "表示ｿﾌﾄ", '<meta http-equiv=Content-Type content="text/html; charset={}">'),
    "euc.xml": declared("EUC-JP", "漢字ひらがな熙", "<?xml version='1.0' encoding='{}'?><a>"),
    "czech.py": declared("iso-8859-2", "příliš", "#!/bin/python\n# -*- coding: {} -*-\n"),
    "mail": declared("koi8-r", "письмо", "From: a\nContent-Type: text/plain; charset={}\n\n"),
    "folded": declared("cp1251", "посылка", "Content-Type: a/b\n\nContent-Type: text/plain;\n charset={}\n\n"),
    "second.py": declared("cp1253", "γράμμα", "#!/bin/python\n# coding={}\n"),
    "card.vcf": declared("windows-1250", "Dvořák", "BEGIN:VCARD\nN;CHARSET={}:"),
    "jis": declared("iso-2022-jp", "郵便", ""),
    "gbk.html": declared("gb2312", "模式"),  # It is also valid UTF-8.
    "gb.html": declared("gb18030", "镕𠮷똠"),
    "big5.html": declared("big5", "臺灣許功蓋"),
    "uhc.html": declared("euc-kr", "대한민국"),
    "converted.html": ('<meta charset="windows-1251">Москва'.encode(), ["москва"]),
    "inline.html": (b"water<WBR/>melon <mark>pine</mark>apple <del>quince</del><ins>medlar</ins> li<ins>m</ins>e",
                    ["watermelon", "pineapple", "quince", "medlar", "lime"]),
    "ruby.html": ("<!-- <rt> --><ruby>紅<rp>(</rp><rt>こう</rt><rp>)</rp></ruby><ruby>葉<rt>よう</ruby>狩".encode(),
                  ["紅葉狩", "こうよう"]),
    "entities.html": (b"&Lstrok;&oacute;d&zacute; &ccaron;&aogon;&zdot;&odblac; &ZHcy;&ucy;&kcy; of&filig;ce "
                      b"plum&comma;pear&sdot;fig &#138;koda",
                      ["łódź", "čążő", "жук", "office", '"plum pear fig"', "skoda"]),
    "symbols": ("Zeta™ №77 25㎏ ㈱日立 ㍿ Ⅷ ㊷Intro".encode(),
                ["zeta", "tm", '"no 77"', "kg", "25kg", "25㎏", "(株)日立", "株式会社", "viii", "42", "intro", "㍿"]),
    "western": ("“Übung” – 5 £, ação, coño".encode("cp1252"), ["acao"]),
    "icelandic": ("Þýðing á íslensku".encode("cp1252"), ["þýðing"]),
}
UNDECODABLE = {
    "undeclared-cyrillic": "legible Поезд прибывает".encode("cp1251"),
    "undeclared-japanese": "legible テスト".encode("shift_jis"),
    "undeclared-polish": "legible książka była".encode("cp1250"),
    "undeclared-czech": "legible město".encode("cp1250"),
    "undeclared-turkish": "legible Güneş doğdu".encode("cp1254"),
    "unknown.html": b"<meta charset=viscii>legible Vi\xaet",
    "invalid.html": b"<meta charset=euc-kr>\xb0 legible",
}


def mail(subject, body, attachments=(), html=None, **encoding):
    message = email.message.EmailMessage(policy=email.policy.SMTP)
    message["From"], message["To"], message["Subject"] = "Zoë Brontë <zoe@example.com>", "b@example.com", subject
    message.set_content(body, **encoding)
    if html:
        message.add_alternative(html, subtype="html", cte="base64")
    for name, kind, content in attachments:
        if isinstance(content, bytes):
            message.add_attachment(content, *kind.split("/"), filename=name)
        else:
            message.add_attachment(content)
    return message


def archive(members):
    with zipfile.ZipFile(packed := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as file:
        for name, content in members.items():
            file.writestr(name, content)
    return packed.getvalue()


def pdf(*pages, catalog=""):
    """A page is its text, and the width in inches of a square picture on it."""
    objects = [f"<</Type/Catalog/Pages 2 0 R{catalog}>>", f"<</Type/Pages/Count {len(pages)}/Kids["
               + "".join(f"{3 + 2 * number} 0 R " for number in range(len(pages))) + "]>>"]
    for text, inches in pages:
        content = f"BT /F 9 Tf 9 9 Td ({text}) Tj ET"
        if inches:
            content += f" {72 * inches} 0 0 {72 * inches} 0 0 cm BI /W 80 /H 80 /BPC 1 /CS /G ID {'x' * 800} EI"
        objects += [f"<</Type/Page/Parent 2 0 R/MediaBox[0 0 600 800]/Contents {len(objects) + 2} 0 R/Resources"
                    "<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Courier>>>>>>>>",
                    f"<</Length {len(content)}>>stream\n{content}\nendstream"]
    body = "".join(f"{number} 0 obj\n{text}\nendobj\n" for number, text in enumerate(objects, 1))
    return f"%PDF-1.4\n{body}trailer\n<</Root 1 0 R>>\n%%EOF".encode()


def word(body):
    return archive({"word/document.xml": f"<w:document xmlns:w='w'>{body}</w:document>"})


with zipfile.ZipFile(make_documents.SAMPLES) as samples:
    SAMPLES = {name: samples.read(name) for name in samples.namelist()}
PIXELS = base64.b64encode(b"/" * 30).decode()  # "Ly8vLy8v..."
# As LANGUAGES. None of them shows the word "unseen", or PIXELS.
ENCODED = {
    "wrapped.eml": (mail("Kündigung " + "ß" * 60, "x" * 70 + " reimbursement", cte="quoted-printable").as_bytes(),
                    ["kündigung " + "ß" * 60, "reimbursement"]),
    "cur:2,S": (mail("Письмо", "unseen", html="<p>pass<b>port</b> caf&eacute;").as_bytes(), ["письмо passport café"]),
    "legacy.eml": (mail("a", "請求書です", charset="iso-2022-jp").as_bytes(), ["請求書"]),
    "attached.eml": (mail("a", "b", [("Übersicht 2031.bin", "application/octet-stream", SAMPLES["python.docx"]),
                                     ("sheet.xlsx", "application/octet-stream", SAMPLES["openpyxl.xlsx"]),
                                     ("Straße.jpg", "image/jpeg", b"/" * 300),
                                     ("", "", mail("Forwarded", "albatross", cte="base64"))]).as_bytes()
                     .replace(b"2031.bin", b"2031.docx")
                     .replace(b"attachment; filename*=utf-8''Str", b"inline; filename*=utf-8''Str"),
                     ["übersicht 2031 straße albatross forwarded zoë"]),
    "Inbox": (b"From a Mon Jan  1 00:00:00 2024\n" + mail("a", "plover\nFrom here on: no", cte="8bit").as_bytes() +
              b"\nFrom b Mon Jan  1 00:00:00 2024\n" + mail("b", "dunlin", cte="base64").as_bytes(),
              ["plover here", "dunlin"]),
    "split.eml": (b"Subject: =?utf-8?q?Gr=C3?=\n =?utf-8?q?=BCnkohl?=\nContent-Type: text/plain; format=flowed; "
                  b"delsp=yes\n\nsand \npiper", ["grünkohl sandpiper"]),
    "raw.eml": ("\nSubject: Цапля\nContent-Type: text/plain; charset=koi8-r\n\n".encode("koi8-r"), ["цапля"]),
    "export.xls": (b"<table><td>G&ouml;teborg", ["göteborg"]),
    "notes.fodt": (b"<p m='application/vnd.oasis.opendocument.text'>turn<annotation><dc:date>unseen</dc:date>"
                   b"<p>ruff</p></annotation>stone <table-cell value='25000'>25,000</table-cell></p>",
                   ["turnstone ruff 25000"]),
    "formats.xlsx": (archive({
        "xl/workbook.xml": "<a/>",
        "xl/styles.xml": """<a><numFmt numFmtId='200' formatCode='"REF-"0000'/><cellXfs><xf numFmtId='200'/>
                            <xf numFmtId='4'/><xf numFmtId='10'/></cellXfs></a>""",
        "xl/worksheets/a.xml": "<a><c><v>98</v></c><c s='1'><v>1002.675</v></c><c s='2'><v>0.175</v></c></a>",
        "xl/embeddings/a.docx": word("<w:t>whimbrel</w:t>")}), ['"REF-0098 1,002.68 17.50"', "1002.675 whimbrel"]),
    "margins.xlsx": (archive({
        "xl/workbook.xml": "<a/>",
        "xl/worksheets/a.xml": '<oddHeader>&amp;"unseen"&amp;12&amp;KFF0000shear&amp;Bwater&amp;Rskua</oddHeader>'}),
        ['"shearwater skua"']),
    "margins.fods": (b"<a m='application/vnd.oasis.opendocument.spreadsheet'><master-styles><p>petrel</p>"
                     b"<header display='false'><p>unseen</p></header><frame class='title'><p>unseen</p></frame>"
                     b"</master-styles><body><text current-value='gannet'/></body></a>", ["petrel gannet"]),
    "master.pptx": (archive({
        "ppt/presentation.xml": "<a/>",
        "ppt/slideMasters/a.xml": "<a><sp><ph/><txBody><t>unseen</t></txBody></sp><sp><txBody><t>fulmar</t></txBody>"
                                  "</sp></a>"}), ["fulmar"]),
    "watermark.docx": (word("<textpath string='kittiwake'/>"), ["kittiwake"]),
    "watermark.rtf": (rb"{\rtf1{\shp{\*\shpinst{\sp{\sn gtextFont}{\sv unseen}}{\sp{\sn gtextUNICODE}{\sv puffin}}}}}",
                      ["puffin"]),
    "beside.eml": (b"Content-Type: multipart/alternative; boundary=b\n\n--b\n\nrazorbill\n--b\n"
                   b"Content-Type: application/rtf\n\n{\\rtf1 guillemot}\n--b--\n", ["razorbill guillemot"]),
    "note.eml": (b"just a wagtail", ["wagtail"]),
    "phone.vcf": (b"BEGIN:VCARD\r\nN;CHARSET=UTF-8;ENCODING=QUOTED-PRINTABLE:=C3=85s=\r\ntr=C3=B6m;Eva\r\n"
                  b"PHOTO;ENCODING=BASE64:\r\n " + PIXELS.encode() + b"\r\n\r\nEND:VCARD\r\n", ["åström eva"]),
    "event.ics": (b"BEGIN:VCALENDAR\r\nSUMMARY:retro\r\n spective\\nagenda\r\n", ["retrospective agenda"]),
    "plot.ipynb": (json.dumps({"cells": [{"source": ["regres", "sion"], "outputs": [
        {"data": {"image/png": PIXELS, "text/plain": ["residual"]}}]}]}).encode(), ["regression residual"]),
    "inline.md": (f"![dotterel](data:image/png;base64,{PIXELS})".encode(), ["dotterel"]),
    "feed.xml": (b"<t>Malm&#246; &#x3A9;mega</t>", ["malmö ωmega"]),
    "app.properties": (rb"city=Besan\u00e7on", ["besançon"]),
    "ansi.rtf": (rb"{\rtf1\ansicpg1252{\fonttbl{\f1\fcharset204 unseen;}}{\*\generator unseen}{\deleted unseen}"
                 rb"{\f1\'f1\'ee\'e2\'e0} d\'e9{\*\footnote knot}{\b j}\u224?\par vu}", ['"сова déjà vu" knot']),
    "boxes.docx": (word("<w:p><w:t>avo</w:t><w:del><w:t>unseen</w:t></w:del><w:t>cet</w:t><Fallback><w:t> unseen</w:t>"
                        "</Fallback><w:instrText> unseen</w:instrText></w:p>"), ["avocet"]),
    "kobo.epub": (archive({
        "META-INF/container.xml": "<container><rootfile full-path='a/book.opf'/></container>",
        "a/book.opf": "<package><item id='c' href='../Text/c%201.xhtml'/><itemref idref='c'/></package>",
        "Text/c 1.xhtml": "<html><head><script src='kobo.js'/></head><p>godwit&nbsp;curlew</p></html>"}),
        ["godwit curlew"]),
}


class FakeTika(http.server.BaseHTTPRequestHandler):
    """Speaks the protocol of Tika's PUT /tika. A document is "%PDF-STATUS TEXT"."""

    def do_PUT(self):
        document = self.rfile.read(int(self.headers["Content-Length"]))
        status, text = int(document[5:8]), document[9:].lstrip(b"\0")
        self.server.texts.append(text)
        if (self.path, self.headers["Accept"]) != ("/tika", "text/plain"):
            status = 406
        if status == 0:  # Hangs until the node closes the connection.
            self.server.is_hanging = True
            self.rfile.read()
            return
        self.send_response(503 if self.server.is_down else status)
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


class FileText(ClusterTest):
    def attach(self, files, **flags):
        self.nodes = serve_search(self.cluster(size=1, **{"search-ocr": "off"}, **flags)).start()
        self.nodes.await_ready()
        self.nodes.fs("mkdir", "/d")
        for name, content in files.items():
            self.nodes.put(f"/d/{name}", content)
        # Some documents take many seconds of CPU time, which other suites share.
        self.do("index", "attach", "/d", "--wait", timeout=300)

    def do(self, *words, **options):
        done = self.nodes.sandstore(*words, **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.decode()

    def hits(self, words):
        done = self.nodes.sandstore("search", "-l", "-n100", words)
        self.notices = done.stderr.decode()
        return sorted(path.removeprefix("/d/") for path in done.stdout.decode().split())

    def source(self):
        return json.loads(self.do("index", "status", "--json"))["sources"][0]

    def statuses(self):
        search = Search(self.nodes.nodes[0].search_port)
        self.addCleanup(search.close)
        hits = search.ok("POST", "/d/_search", {"size": 100, "_source": ["name", "content_status"]})["hits"]["hits"]
        return {hit["_source"]["name"]: hit["_source"]["content_status"] for hit in hits}

    def restart(self):
        self.nodes.nodes[0].terminate()
        self.nodes.nodes[0].start()
        self.nodes.await_ready()

    def use_programs(self, **scripts):
        """Nodes that start from now on find only these programs."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-")), "bin")
        folder.mkdir()
        for name, script in scripts.items():
            (folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (folder / name).chmod(0o755)
        self.enterContext(unittest.mock.patch.dict(os.environ, PATH=str(folder)))

    def start_tika(self):
        tika = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), FakeTika))
        tika.is_down, tika.is_hanging, tika.texts = False, False, []
        threading.Thread(target=tika.serve_forever, daemon=True).start()
        self.addCleanup(tika.shutdown)
        return tika

    def test_words_in_text_files(self):
        line = b"=" * 1000 + b" fine\n"
        self.attach({**{name: content for name, (content, _) in LANGUAGES.items()}, **UNDECODABLE,
                     "page.html": b"<p class=hidden>Herr M&uuml;ller<p>Do&shy;nau<b>schiff</b><script>hidden</script>",
                     "orders.csv": b"order,price\n10234,3.14,Smith\n" + b",".join(b"%d" % n for n in range(5000, 5200)),
                     "code.py": b"os.path.join(first_name) # www.example.com 10.0.0.1",
                     "other": b"10.1.0.7 com example",
                     "long.log": line * 1500 + b"wombat", "longer.log": b"numbat " + line * 4500 + b"wombat"})
        expected = {"page.html": ["Müller", "donauschiff"], "orders.csv": ["10234", "3.14", "5051", "smith 5199"],
                    "code.py": ["join", "path.join", "example.com", "10.0.0.1", "first_na*", '"os.path join"'],
                    "other": ["example -os.path"], "long.log": ["wombat"], "longer.log": ["numbat"]}
        expected.update({name: queries for name, (_, queries) in LANGUAGES.items()})
        for name, queries in expected.items():
            for words in queries:
                self.assertEqual(self.hits(words), [name], words)
        self.assertIn("os.path.**join**", self.do("search", "join"))
        self.assertIn("อ่าน**ข้อมูล**จาก", self.do("search", "ข้อมูล"))
        self.assertIn("**㍿**", self.do("search", "株式会社"))
        self.assertIn("**25㎏**", self.do("search", "25kg"))
        self.assertIn("**tradi- tional**", self.do("search", "traditional"))
        self.assertEqual(self.hits("hidden | 算预 | มูลข้อ | 서울 | 预告*"), [])
        self.assertEqual(self.hits("legible"), sorted(UNDECODABLE))
        self.assertIn(f"{len(UNDECODABLE)} files were not fully read: in an undeclared", self.notices)
        self.assertIn("1 file was not fully read: too long", self.notices)

    def test_documents_of_libreoffice_and_python(self):
        files = {name: content for name, content in SAMPLES.items() if not name.endswith(".pdf")}
        self.attach({**files, "download": files["letter.odt"]})
        # That file has a formula without a result.
        self.assertRegex(self.do("search", "--unread"), r"^/d/xlsxwriter.xlsx  \(.*\)\n    with an attachment, .*\n$")
        for words, names in make_documents.SHOWN.items():
            found = [*names.split(), *["download"] * ("letter.odt" in names)]
            self.assertEqual(self.hits(words), sorted(name for name in found if not name.endswith(".pdf")), words)
        self.assertEqual(self.hits("unseen | xmlns | 45366 | 0.30000000000000004"), [])

    def test_mail_and_other_encoded_text(self):
        self.attach({name: content for name, (content, _) in ENCODED.items()})
        self.assertEqual(set(self.statuses().values()), {"text"})
        for name, (_, queries) in ENCODED.items():
            for words in queries:
                self.assertEqual(self.hits(words), [name], words)
        self.assertEqual(self.hits("Donaudampfschiff Gläubiger"), ["attached.eml"])
        self.assertEqual(self.hits(f"unseen | {PIXELS[:8]}*"), [])

    @unittest.skipUnless(shutil.which("pdftotext"), "needs poppler-utils")
    def test_pdf_is_read_once_pdftotext_is_installed(self):
        path = os.environ["PATH"]
        self.use_programs()
        self.attach({"letter.pdf": SAMPLES["letter.pdf"], "scan": SAMPLES["letter.pdf"], "bad.pdf": b"%PDF-1.4",
                     "a.eml": mail("a", "b", [("a", "application/pdf", SAMPLES["letter.pdf"])]).as_bytes()})
        self.assertEqual(self.statuses(), {"letter.pdf": "binary", "scan": "binary", "bad.pdf": "binary",
                                           "a.eml": "partial"})
        self.nodes.nodes[0].env["PATH"] = path
        self.restart()
        empty = SAMPLES["letter.pdf"].replace(b"/Contents", b"/Comments")
        self.nodes.put("/d/empty.pdf", empty)
        self.nodes.put("/d/b.eml", mail("a", "b", [("a", "application/pdf", empty)]).as_bytes())
        self.do("index", "status", "--wait")
        self.assertEqual(self.hits("Donaudampfschiff Новгород"), ["a.eml", "letter.pdf", "scan"])
        self.assertEqual(self.statuses(), {"letter.pdf": "text", "scan": "text", "bad.pdf": "unparsable",
                                           "a.eml": "text", "empty.pdf": "no_text", "b.eml": "partial"})

    @unittest.skipUnless(shutil.which("pdftotext"), "needs poppler-utils")
    def test_scanned_pages_and_attachments_of_a_pdf_are_reported(self):
        full = ("word " * 20, 0)
        attached = "/Names<</EmbeddedFiles<</Names[(a)<</Type/Filespec/F(a)/EF<</F 4 0 R>>>>]>>>>"
        files = {"blank.pdf": (pdf(full, ("", 0), full), "text"), "logo.pdf": (pdf(full, ("Title", 1)), "text"),
                 "ocr.pdf": (pdf((full[0], 8)).replace(b"9 9 Td", b"3   Tr"), "text"),
                 "scan.pdf": (pdf(full, full, ("", 3)), "partial"),
                 "stamped.pdf": (pdf(("Scanned with a phone", 8)), "partial"),
                 "outlines.pdf": (pdf(full, ("", 0), ("", 0)), "partial"),
                 "form.pdf": (pdf(("Please wait", 0), catalog="/AcroForm<</Fields[]/XFA 4 0 R>>"), "partial"),
                 "portfolio.pdf": (pdf(full, catalog=attached), "partial")}
        self.attach({name: content for name, (content, _) in files.items()})
        self.assertEqual(self.statuses(), {name: status for name, (_, status) in files.items()})
        self.assertRegex(self.do("index", "status"), r"DOCUMENTS +UNREAD .*\n.* 8 +5 ")
        self.do("index", "attach", "/", "--wait")
        self.assertEqual(len(self.hits("word")), 6)
        self.assertIn("search: 3 files were not fully read: an image, or with scanned pages", self.notices)

    def test_a_bad_document_is_reported_and_costs_only_itself(self):
        nested = mail("a", "b")
        for _ in range(8):
            nested = mail("legible", "b", [("", "", nested)])
        entities = "".join(f"<!ENTITY e{n + 1} '{f'&e{n};' * 10}'>" for n in range(9))
        files = {
            "cut.docx": (SAMPLES["python.docx"][:-100], "unparsable"),
            "locked.odt": (archive({"content.xml": bytes(range(256))}), "unparsable"),
            "other.docx": (archive({"a.txt": "a"}), "unparsable"),
            "empty.docx": (word(""), "no_text"),
            "broken.docx": (word("<w:t>legible</w:t><"), "partial"),
            "deep.docx": (word("<w:t>legible</w:t>" + "<a>" * 300 + "</a>" * 300), "partial"),
            "entities.docx": (archive({"word/document.xml": f"<!DOCTYPE t [<!ENTITY e0 'a'>{entities}]><t>&e9;</t>"}),
                              "unparsable"),
            "long.docx": (word("<w:t>legible " + ("=" * 1000 + " ") * 5000 + "</w:t>"), "truncated"),
            "bomb.epub": (archive({
                "META-INF/container.xml": "<rootfile full-path='b'/>", "c": bytes(1 << 20),
                "b": "<p><item id='c' href='c'/>" + "<itemref idref='c'/>" * 60_000 + "</p>"}), "too_large"),
            "memory.ipynb": (b'{"cells": [' + b"[0]," * 1_000_000 + b"0]}", "too_large"),
            "deep.eml": (nested.as_bytes(), "partial"),
            "old.eml": (mail("legible", "b", [("a.doc", "application/msword", bytes(9))]).as_bytes(), "partial"),
            "fax.eml": (mail("legible", "b", [("a.tif", "image/tiff", bytes(9))]).as_bytes(), "partial"),
            "ole.odt": (archive({"content.xml": "<p>legible<object-ole/></p>"}), "partial"),
            "ole.rtf": (rb"{\rtf1 legible{\*\objdata 00}}", "partial"),
            "file.ics": (b"BEGIN:VEVENT\nSUMMARY:legible\nATTACH;ENCODING=BASE64:AAAA\n", "partial"),
            "pgp.eml": (mail("legible", "-----BEGIN PGP MESSAGE-----\nhQEM").as_bytes(), "partial"),
            "secret.eml": (mail("legible", "b", [(".env", "text/plain", b"a")]).as_bytes(), "partial"),
            "formula.xlsx": (archive({"xl/workbook.xml": "<sheet name='legible'/>",
                                      "xl/worksheets/a.xml": "<c><f>1+1</f><v/></c>"}), "partial"),
            "deep.rtf": (rb"{\rtf1 legible" + b"{" * 100_000, "partial"),
            "old.doc": (bytes(9), "binary"),
            "good.docx": (word("<w:t>legible</w:t>"), "text")}
        if SANITIZED:  # A sanitizer alone takes more than 256 MiB, and aborts the reader at its memory limit.
            del files["memory.ipynb"], files["bomb.epub"]
        self.attach({name: content for name, (content, _) in files.items()},
                    **{"memory-limit": "2G" if SANITIZED else "256M"})
        self.assertEqual(self.statuses(), {name: status for name, (_, status) in files.items()})
        self.assertEqual(self.hits("legible"), sorted(name for name, (_, status) in files.items()
                                                      if status in ("partial", "truncated", "text")))
        self.assertIn("12 files were not fully read: with an attachment", self.notices)

    def test_a_reader_has_nothing_of_the_node_and_ends_with_it(self):
        self.use_programs(pdftotext='read -r line; case $line in *wait) echo early; exec /bin/sleep 600;;\n'
                                    '*scan) printf "cover\\f\\f\\f"; exit;; esac\n'
                                    'read -r file; read -r text <"$file" && echo "$text"; echo x >"$file"; echo tried',
                          pdfdetach="echo 0 embedded files", pdfinfo="echo Form: none")
        self.attach({})
        node = self.nodes.nodes[0]
        private = pathlib.Path(node.data_dir).with_name("private")
        private.write_text("hunter2\n")
        self.nodes.put("/d/files.pdf", f"%PDF-\n{private}\n".encode())
        self.nodes.put("/d/scan.pdf", b"%PDF- scan\n")
        self.do("index", "status", "--wait")
        self.assertEqual(self.statuses()["scan.pdf"], "partial")
        self.assertEqual((self.hits("tried"), private.read_text()), (["files.pdf"], "hunter2\n"))
        if ctypes.CDLL(None).syscall(444, None, 0, 1) > 0:  # The kernel has Landlock.
            self.assertEqual(self.hits("hunter2"), [])

        def await_reader(other_than=None):
            def find():
                for children in pathlib.Path(f"/proc/{node.child.pid}/task").glob("*/children"):
                    with contextlib.suppress(OSError):
                        for child in children.read_text().split():
                            process = pathlib.Path("/proc", child)
                            # Until it sleeps, the dynamic loader has files open.
                            if process != other_than and " (sleep) S " in (process / "stat").read_text():
                                return process
                return None
            return wait_until("a reader waits", find)
        self.nodes.put("/d/slow.pdf", b"%PDF- wait\n")
        reader = await_reader()
        self.assertNotIn(b"PATH=", (reader / "environ").read_bytes())
        self.assertEqual(sorted(os.listdir(reader / "fd")), ["0", "1", "2"])
        self.assertRegex((reader / "limits").read_text(), r"(?s)cpu time +30 .*data size +\d+ .*core file size +0 ")
        os.kill(int(reader.name), signal.SIGKILL)  # It is not the document's fault, so there is another attempt.
        os.kill(int(await_reader(reader).name), signal.SIGXCPU)
        self.do("index", "status", "--wait")
        self.assertEqual((self.hits("early"), self.statuses()["slow.pdf"]), (["slow.pdf"], "truncated"))
        self.nodes.put("/d/slower.pdf", b"%PDF-1 wait\n")
        reader = await_reader()
        self.assertEqual(node.terminate()[0], 0)
        self.assertFalse(reader.exists())

    def test_unchanged_bytes_are_not_extracted_again(self):
        tika = self.start_tika()
        large = b"%PDF-200 " + bytes(5 << 20)
        self.attach({"a.pdf": b"%PDF-200 Oslo", "b.pdf": large + b"Oslo", "c.pdf": b"%PDF-422 "},
                    **{"search-tika-url": f"http://127.0.0.1:{tika.server_port}"})
        for change in ("fs chmod 664 /d/a.pdf /d/b.pdf /d/c.pdf", "fs mkdir /d/old", "fs mv /d/a.pdf /d/b.pdf /d/old",
                       "fs mv /d/old /d/renamed", "fs cp /d/renamed/a.pdf /d/copy.pdf", "index attach /d second",
                       "index detach d"):
            self.do(*change.split())
            self.do("index", "status", "--wait")
            self.assertEqual(len(tika.texts), 3, change)
        self.assertEqual(self.hits("oslo"), ["copy.pdf", "renamed/a.pdf", "renamed/b.pdf"])
        self.assertIn("1 file was not fully read: damaged", self.notices)
        self.nodes.put("/d/renamed/a.pdf", b"%PDF-200 Bern")
        self.nodes.put("/d/renamed/b.pdf", large + b"Bern")
        self.do("index", "status", "--wait")
        self.assertEqual(self.hits("bern"), ["renamed/a.pdf", "renamed/b.pdf"])

        # Many other changes lie between the two names.
        search = Search(self.nodes.nodes[0].search_port)
        self.addCleanup(search.close)
        search.ok("PUT", "/second/_settings", {"index.blocks.write": True})
        wait_until("the job is paused", lambda: self.source()["state"] == "paused")
        self.do("fs", "mkdir", *(f"/d/m{number}" for number in range(130)))
        self.do("fs", "mv", "/d/copy.pdf", "/d/z.pdf")
        search.ok("PUT", "/second/_settings", {"index.blocks.write": False})
        self.do("index", "status", "--wait")
        self.assertEqual((self.hits("oslo"), len(tika.texts)), (["z.pdf"], 5))

    def test_a_partly_read_document_goes_to_tika_and_keeps_both_texts(self):
        # Status 100 means that the reader is out of memory.
        self.use_programs(pdftotext='read -r line; case $line in *stops) echo cover; exit 100;;\n'
                                    '*beacon) printf "page ";; esac\n'
                                    'printf "cover\\f\\f\\f"')
        tika = self.start_tika()
        self.attach({"early.pdf": b"%PDF-200 lighthouse early"})
        self.assertEqual(self.statuses(), {"early.pdf": "partial"})
        tika.is_down = True
        self.nodes.nodes[0].flags["search-tika-url"] = f"http://127.0.0.1:{tika.server_port}"
        self.restart()
        files = {"more.pdf": (b"%PDF-200 cover lighthouse", "text"), "other.pdf": (b"%PDF-200 lighthouse", "text"),
                 "cut.pdf": (b"%PDF-200 lighthouse stops", "text"), "same.pdf": (b"%PDF-200 cover", "partial"),
                 "empty.pdf": (b"%PDF-200 ", "partial"), "refused.pdf": (b"%PDF-422 ", "partial"),
                 "less.pdf": (b"%PDF-200 beacon", "partial"), "secret.key": (b"%PDF-200 lighthouse secret", "partial")}
        for name, (content, _) in files.items():
            self.nodes.put(f"/d/{name}", content)
        names = sorted([*files, "early.pdf"])
        wait_until("the node's own text is found while Tika is down", lambda: self.hits("cover") == names)
        self.assertEqual(self.statuses()["cut.pdf"], "truncated")
        tika.is_down = False
        wait_until("Tika has read them", lambda: len(self.hits("lighthouse")) == 4)
        self.do("index", "status", "--wait")
        self.assertEqual(self.statuses(), {name: status for name, (_, status) in files.items()} | {"early.pdf": "text"})
        self.assertEqual((self.hits("cover"), self.hits("page beacon")), (names, ["less.pdf"]))
        self.assertIn("cover **lighthouse**\n", self.do("search", "lighthouse"))
        self.assertNotIn(b"lighthouse secret", tika.texts)
        tika.texts.clear()
        self.do("fs", "chmod", "600", *(f"/d/{name}" for name in names))
        self.do("fs", "mv", "/d/secret.key", "/d/public.pdf")
        self.do("index", "status", "--wait")
        self.assertEqual((tika.texts, self.hits("cover secret")), ([b"lighthouse secret"], ["public.pdf"]))

    def test_the_text_from_tika_outlasts_tika(self):
        self.use_programs(pdftotext='printf "cover\\f\\f\\f"')
        tika, port = self.start_tika(), free_port()
        files = {"scan.pdf": b"%PDF-200 lighthouse", "long.pdf": b"%PDF-200 " + bytes(5 << 20) + b"lighthouse",
                 "old.doc": b"\xd0\xcf\x11\xe0\x00200 lighthouse"}
        self.attach(files, **{"search-tika-url": f"http://127.0.0.1:{tika.server_port}",
                              "s3-listen": f"127.0.0.1:{port}", "root-access-key": KEY, "root-secret-key": SECRET})
        s3 = S3(port)
        s3.put("papers")
        for name, content in files.items():
            s3.put(f"papers/{name}", content)
        self.do("index", "attach", "s3://papers", "--wait")
        del self.nodes.nodes[0].flags["search-tika-url"]
        self.restart()
        s3 = S3(port)
        for name in files:
            for change in f"chmod 600 /d/{name}", f"touch /d/{name}", f"cp /d/{name} /d/copy-{name}":
                self.do("fs", *change.split())
            s3.put(f"papers/copy-{name}", x_amz_copy_source=f"/papers/{name}")
            s3.ok("DELETE", f"papers/{name}")
        self.do("index", "status", "--wait")
        self.do("fs", "mv", "/d/old.doc", "/d/old.bak")
        for change in "status --wait", "attach /d second --wait", "detach d":
            self.do("index", *change.split())
        self.assertEqual(self.hits("lighthouse"), sorted([
            "scan.pdf", "long.pdf", "old.bak", *(f"{at}copy-{name}" for at in ("", "s3://papers/") for name in files)]))
        self.nodes.put("/d/long.pdf", files["long.pdf"][:-1] + b"x")
        self.do("index", "status", "--wait")
        self.assertNotIn("long.pdf", self.hits("lighthouse"))

    def test_documents_are_read_by_tika_and_its_failures_are_lag(self):
        self.use_programs()
        self.attach({"early.pdf": "%PDF-200 Zürich".encode(), "locked.pdf": b"%PDF-422 ", "scan.pdf": b"%PDF-200 \n"})
        self.assertEqual(self.hits("zürich"), [])
        self.assertIn("3 files were not fully read: binary", self.notices)
        tika = self.start_tika()
        node = self.nodes.nodes[0]
        node.flags["search-tika-url"] = f"http://127.0.0.1:{tika.server_port}"
        self.restart()
        self.nodes.put("/d/large", b"%PDF-200 " + bytes(5 << 20) + "Zürich".encode())
        self.nodes.put("/d/recovery.key", "%PDF-200 Zürich key".encode())
        self.nodes.fs("truncate", "-s", "33M", "/d/huge.docx")
        self.do("index", "status", "--wait")
        self.assertEqual(self.hits("zürich"), ["early.pdf", "large"])
        for reason in "damaged", "without extractable text", "too large for text extraction: over 32 MiB", "withheld":
            self.assertIn(f"1 file was not fully read: {reason}", self.notices)

        tika.is_down = True
        self.nodes.put("/d/a.pdf", b"%PDF-500 ")
        self.nodes.put("/d/b.pdf", b"%PDF-200 Oslo")
        wait_until("the failure is shown", lambda: "HTTP status 503" in self.source().get("error", ""))
        self.nodes.put("/d/c.txt", b"Oslo")
        wait_until("text files are still indexed", lambda: self.hits("oslo") == ["c.txt"])
        self.assertIn("2 files were not fully read: waiting", self.notices)
        tika.is_down = False
        wait_until("the document is retried", lambda: self.hits("oslo") == ["b.pdf", "c.txt"])
        self.assertIn(b"is failing", self.nodes.sandstore("index", "status", "--wait", "--timeout=2s").stderr)
        self.nodes.fs("rm", "/d/a.pdf")
        self.do("index", "status", "--wait")
        self.assertEqual(self.source()["state"], "following")

        for number in range(16):
            self.nodes.put(f"/d/bad-{number}.pdf", b"%PDF-503 ")
        self.nodes.put("/d/good.pdf", b"%PDF-200 Bergen")
        wait_until("bad documents hold up no other", lambda: self.hits("bergen") == ["good.pdf"])

        self.nodes.put("/d/a.pdf", b"%PDF-000 ")
        wait_until("a request hangs", lambda: tika.is_hanging)
        self.nodes.put("/d/local.rtf", rb"{\rtf1 Troms\'f8}")
        wait_until("the node's own readers go on", lambda: self.hits("tromsø") == ["local.rtf"])
        self.assertEqual(node.terminate()[0], 0)


if __name__ == "__main__":
    main()
