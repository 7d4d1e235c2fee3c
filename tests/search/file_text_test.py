"""`sandstore search` finds the words that a person sees in a file, or says which files it has not read."""
import http.server
import json
import threading

from search_kit import Search, serve_search, wait_until

# isort: split
from harness import ClusterTest, main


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
        self.nodes = serve_search(self.cluster(size=1, **flags)).start()
        self.nodes.await_ready()
        self.nodes.fs("mkdir", "/d")
        for name, content in files.items():
            self.nodes.put(f"/d/{name}", content)
        self.do("index", "attach", "/d", "--wait")

    def do(self, *words):
        done = self.nodes.sandstore(*words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.decode()

    def hits(self, words):
        done = self.nodes.sandstore("search", "-l", words)
        self.notices = done.stderr.decode()
        return sorted(path.removeprefix("/d/") for path in done.stdout.decode().split())

    def source(self):
        return json.loads(self.do("index", "status", "--json"))["sources"][0]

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

    def test_documents_are_read_by_tika_and_its_failures_are_lag(self):
        self.attach({"early.pdf": "%PDF-200 Zürich".encode(), "locked.pdf": b"%PDF-422 ", "scan.pdf": b"%PDF-200 \n"})
        self.assertEqual(self.hits("zürich"), [])
        self.assertIn("3 files were not fully read: binary", self.notices)
        tika = self.start_tika()
        node = self.nodes.nodes[0]
        node.terminate()
        node.flags["search-tika-url"] = f"http://127.0.0.1:{tika.server_port}"
        node.start()
        self.nodes.await_ready()
        self.nodes.put("/d/large", b"%PDF-200 " + bytes(5 << 20) + "Zürich".encode())
        self.nodes.put("/d/recovery.key", "%PDF-200 Zürich".encode())
        self.nodes.fs("truncate", "-s", "33M", "/d/huge.docx")
        self.do("index", "status", "--wait")
        self.assertEqual(self.hits("zürich"), ["early.pdf", "large"])
        for reason in "damaged", "without extractable text", "too large", "withheld":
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
        self.assertEqual(node.terminate()[0], 0)


if __name__ == "__main__":
    main()
