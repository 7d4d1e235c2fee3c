"""Key-value tables and search."""
import base64
import json

from browser_kit import MARKUP, ConsoleTest, quote, wait_until


class Tables(ConsoleTest):
    def row_tasks(self, table):
        page, store = self.page, self.store

        def row_url(key):
            return f"/api/tables/{table}/row?key={quote(key)}"

        def value_of(key):
            return base64.b64decode(json.loads(store.ok("GET", row_url(key)))["value"])
        store.ok("PUT", row_url(b"binary\xff"), b"\0\xfe")
        page.click("Add row")
        page.fill({"Key": "app/colour", "Value": MARKUP})
        page.click("Save")
        page.lists("app/colour", "binary\\xFF")
        page.click("Edit binary\\xFF", "Save")
        page.enter("Filter by prefix", "app/")
        page.lists("app/colour")
        self.assertEqual(value_of(b"binary\xff"), b"\0\xfe")

        page.click("Edit app/colour")
        self.assertEqual(page.value("Value"), MARKUP)
        store.ok("PUT", row_url("app/colour"), "theirs")
        page.fill({"Value": "mine"})
        page.click("Save")
        page.sees("someone else has changed this row")
        self.assertEqual(value_of("app/colour"), b"theirs")
        page.click("Save")
        page.sees("mine", "td")

        page.click("Watch")
        page.sees("Waiting for changes")
        store.ok("PUT", row_url("other"), "not watched")
        store.ok("PUT", row_url("app/size"), "large")
        page.sees("app/size", ".changes")
        page.lists("app/colour", "app/size")
        self.assertEqual(len(page.texts(".changes li")), 1)
        page.click("Delete app/colour", "Delete")
        page.lists("app/size")

    def test_administrator_creates_edits_watches_and_deletes_a_table(self):
        page = self.page
        self.visit("grace", "tables")
        page.click("Create table")
        page.enter("Name", "scratch")
        page.sees("This table is empty")
        self.row_tasks("scratch")
        page.click("Delete table")
        page.enter("Type its name to confirm", "scratch")
        page.sees("settings", "td")
        self.assertNotIn("scratch", page.texts("td .named"))

    def test_restricted_user_edits_one_table_and_reads_another(self):
        page = self.page
        self.store.ok("PUT", "/api/tables/releases/row?key=latest", "1.0")
        self.visit("ada", "tables")
        page.lists("releases", "settings")
        self.assert_lacks("Create table")
        page.click("releases")
        self.assert_lacks("Add row", "Edit latest", "Delete latest", "Delete table")
        page.click("View latest")
        self.assertEqual((page.value("Value"), page.controls()), ("1.0", ["Close"]))
        page.go("tables/secrets")
        page.sees("you have no access")
        page.go("tables/settings")
        self.row_tasks("settings")


class Search(ConsoleTest):
    def setUp(self):
        if not self.store.has_search:
            self.skipTest("needs a program that is built with SEARCH=on")
        super().setUp()

    def finds(self, words, *names):
        def found():
            self.page.enter("Search files and objects", words)
            return sorted(self.page.texts(".hits .named")) == sorted(names)
        wait_until(f"{words} finds {names}", found)

    def query(self, path, status):
        """Returns the response, or None if it has another status."""
        self.page.click("Query console")
        self.page.fill({"Path": path, "Body": {"query": {"match": {"content": "quartz"}}}})
        self.page.click("Send")
        [shown] = self.page.texts("[role=status] .badge")
        return json.loads(self.page.texts("pre")[0]) if shown.startswith(status) else None

    def queries_one_hit(self, path):
        """Each replica of an index is refreshed separately, so a hit on one says nothing about the next search."""
        wait_until(f"{path} has one hit",
                   lambda: (found := self.query(path, "200")) and found["hits"]["total"]["value"] == 1)

    def test_files_are_found_by_their_meaning(self):
        page, store = self.page, self.store
        store.put_file("/meaning/garage.txt", f"The car needs new brakes. {MARKUP}")
        store.put_file("/meaning/park.txt", "The dog ran after a ball.")
        self.visit("grace", "search/indices")
        page.click("Index a folder or bucket")
        page.fill({"Folder or bucket": "/meaning", "Index name": "meaning"})
        page.click("Also find files by their meaning", "Create")
        page.sees("Semantic", "td")
        self.addCleanup(store.ok, "DELETE", "/api/search/_sources/meaning")
        wait_until("the passages are embedded", lambda: json.loads(
            store.ok("GET", "/api/search/_sources/meaning"))["sources"][0]["semantic"]["lag_ms"] is not None)
        page.click("Files and objects")
        self.finds("automobile", "garage.txt")
        page.sees("The car needs new brakes. <img src=x", ".snippet")
        page.sees("No exact match")
        self.addCleanup(store.embeddings.reset)
        store.embeddings.is_down = True
        self.finds("dog", "park.txt")
        page.sees("Searched by words only")
        page.enter("Types, such as pdf, docx", "pdf")
        page.sees("No results")

    def test_documents_and_messages_show_their_text_and_unread_files_are_listed(self):
        page, store = self.page, self.store
        store.put_file("/drive/letter.rtf", r"{\rtf1 Please pay the open invoices by Friday.}")
        store.put_file("/drive/Inbox", "From a Mon Jan  1 00:00:00 2024\nFrom: Zoe <zoe@example.com>\nTo: b\n"
                                       "Subject: Lighthouse\nDate: Mon, 1 Jan 2024 09:00\n\nThe invoice is late.\n")
        store.put_file("/drive/broken.docx", "PK\3\4\0\0")
        store.ok("PUT", "/api/search/_sources/drive", {"directory": "/drive"})
        self.addCleanup(store.ok, "DELETE", "/api/search/_sources/drive")
        store.as_root("index", "status", "drive", "--wait")
        self.visit("grace", "search?q=invoice")
        self.assertEqual(page.texts(".hits .named"), ["Lighthouse", "letter.rtf"])
        page.click("letter.rtf")
        page.sees("Please pay the open invoices by Friday.", ".excerpt")
        self.assertEqual(page.texts("mark"), ["invoices"])
        page.go("search?q=invoice")
        page.click("Lighthouse")
        page.sees("The invoice is late.", ".excerpt")
        page.go("search?q=invoice")
        page.click("1 file not fully read")
        page.sees("damaged or protected by a password", ".hits")

    def test_each_user_finds_and_opens_what_they_may_read(self):
        page, store = self.page, self.store
        store.put_file("/users/ada/notes/rocks.txt", f"Sand is mostly quartz. {MARKUP}", key=store.keys["ada"])
        store.put_object("private", "reports/mine.txt", "The quartz mine is a secret.")
        self.visit("grace", "search/indices")
        for source, index in (("/users/ada/notes", "ada-notes"), ("s3://private/reports/", "reports")):
            page.click("Index a folder or bucket")
            page.fill({"Folder or bucket": source, "Index name": index})
            page.click("Create")
            page.sees(source, "td")
        page.click("Files and objects")
        self.finds("quartz", "mine.txt", "rocks.txt")
        self.assertEqual(page.texts("mark"), ["quartz", "quartz"])
        page.click("mine.txt")
        page.sees("The quartz mine is a secret.", "pre")
        page.click("Search")
        self.queries_one_hit("/reports/_search")
        page.click("Indices")
        page.sees("behind", "td")
        page.click("reports")
        page.sees("0, primary", "td")

        self.visit("ada", "search")
        self.finds("quartz", "rocks.txt")
        page.sees("<img src=x onerror=alert(1)>", ".snippet")
        page.click("rocks.txt")
        page.sees("Sand is mostly quartz.", "pre")
        page.click("Search", "Indices")
        page.lists("ada-notes")
        self.assert_lacks("Index a folder or bucket")
        page.click("ada-notes")
        page.sees("0, primary", "td")
        self.assert_lacks("Delete index")
        self.queries_one_hit("/ada-notes/_search")
        refusal = wait_until("the query is refused", lambda: self.query("/reports/_search", "403"))
        self.assertEqual(refusal["error"]["type"], "security_exception")
