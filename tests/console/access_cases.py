"""Login, users, keys and policies."""
import json

from browser_kit import ROOT_KEY, Cluster, ConsoleTest, free_port, wait_until


class Access(ConsoleTest):
    def check(self, verdict, action, resource, fields=None):
        self.page.fill({"Action": action, "Resource": resource, **(fields or {})})
        self.page.click("Check")
        self.assertEqual(self.page.texts(".verdict .badge"), [verdict])

    def rotate(self, old):
        self.page.click("My keys", f"Rotate {old[0]}")
        new = (self.page.value("Access key"), self.page.value("Secret key"))
        self.page.click("Delete the old key")
        self.page.lists(new[0])
        self.assertEqual([self.store.request("GET", "/api/me", key=key)[0] for key in (old, new)], [401, 200])
        return new

    def test_administrator_gives_a_new_user_one_bucket_and_takes_it_back(self):
        page, store = self.page, self.store
        self.visit("grace", "access/policies")
        page.click("Create policy")
        page.fill({"Name": "auditors", "Policy document": {"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::private"}]}})
        page.click("Create", "Try auditors")
        self.check("Allowed", "s3:ListBucket", "arn:aws:s3:::private")
        self.check("Denied: no Allow applies", "s3:ListBucket", "arn:aws:s3:::team")
        page.click("Users", "Create user")
        page.fill({"Name": "lin", "Policies": "missing"})
        page.click("Create")
        page.sees("missing", ".problem")
        page.fill({"Policies": "auditors", "Exported folders": "/users/lin:rw\n/pub:rw"})
        page.click("Create", "Create a key for lin")
        key = (page.value("Access key"), page.value("Secret key"))
        page.click("Close")
        page.announces('lin cannot write to "/pub" yet: it is in use and belongs to uid 0. '
                       "Change its Permissions under Files.")
        store.put_file("/users/lin/first", "mine", key=key)
        page.click("Edit lin")
        store.ok("PATCH", "/access/users/lin", {"exports": None})
        page.fill({"User ID (uid)": "1002"})
        page.click("Save")
        page.sees("someone else has changed this user")
        self.assertEqual(json.loads(store.ok("GET", "/access/users/lin"))["uid"],
                         json.loads(store.ok("GET", "/api/files/stat?path=/users/lin/first"))["uid"])
        page.click("Save", "Files", "users", "lin", "Permissions")
        page.fill({"Owner": "lin"})
        page.click("Save")
        page.announces("Saved the permissions.")
        self.assertEqual(json.loads(store.ok("GET", "/api/files/stat?path=/users/lin"))["uid"], 1002)
        store.keys["grace"] = self.rotate(store.keys["grace"])
        store.await_audit(user="grace", action="iam:PutUser")

        self.open()
        page.log_in(key)
        page.lists("private")
        self.assertEqual(page.texts("#navigation a"), ["Buckets", "My keys"])
        store.ok("PATCH", f"/access/keys/{key[0]}", {"disabled": True})
        page.click("private")
        page.sees("Log in", "h1")
        page.browser.reload()
        page.sees("Log in", "h1")

        self.visit("grace", "access/keys")
        page.click(f"Edit {key[0]}", "Disabled", "Save", "Users")
        store.ok("GET", "/api/me", key=key)
        page.click("Delete lin", "Delete", "Policies", "Delete auditors", "Delete")
        page.lists("ada")
        self.assertNotIn("lin", [user["name"] for user in json.loads(store.ok("GET", "/access/users"))])

    def test_restricted_user_tries_policies_and_rotates_their_key(self):
        page = self.page
        self.visit("ada", "access/users")
        page.sees("Permission denied")
        self.assertEqual(page.texts("#navigation a"),
                         ["Buckets", "Files", "Tables", *["Search"] * self.store.has_search, "My keys"])
        page.click("My keys", "Try a policy")
        self.check("Allowed", "s3:GetObject", "arn:aws:s3:::team/ada/a")
        self.check("Denied by a Deny statement", "s3:GetObject", "arn:aws:s3:::team/ada/a", {"Draft user policy": {
            "Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "s3:*", "Resource": "*"}]}})
        page.fill({"User": "grace"})
        page.click("Check")
        page.sees("iam:GetUser", ".problem")
        self.store.keys["ada"] = self.rotate(self.store.keys["ada"])

    def test_a_login_in_another_tab_continues_the_session_only_for_the_same_user(self):
        page = self.page
        self.visit("grace", "files/pub/")
        ConsoleTest.user = None
        for user, status in (("grace", 200), ("ada", 404)):
            page.click("New folder")
            page.browser.run("""return fetch("/session", { method: "POST", headers: { "X-CSRF-Token": "none" },
                body: JSON.stringify({ access_key: arguments[0], secret_key: arguments[1] }) }).then(() => null)""",
                             *self.store.keys[user])
            page.enter("Name", f"tab-{user}")
            page.sees(user, "#account")
            self.assertEqual(self.store.request("DELETE", f"/api/files?path=/pub/tab-{user}&recursive=1")[0], status)
        page.announces("Nothing was changed: another user has logged in from another tab.")

    def test_user_without_permissions_logs_in_and_out(self):
        page, key = self.page, self.store.keys["nemo"]
        self.open()
        page.log_in((key[0], "wrong"))
        page.sees("invalid access key or secret key")
        page.log_in(key)
        page.lists(key[0])
        self.assertEqual((page.texts("#navigation a"), page.browser.run("return document.cookie")), (["My keys"], ""))
        page.click("Log out")
        page.sees("Log in", "h1")
        self.assertEqual(page.browser.run("return fetch('/api/me').then((response) => response.status)"), 401)

    def test_without_authentication_only_buckets_need_a_key(self):
        page = self.page
        nodes = Cluster(size=1, **{"s3-listen": f"127.0.0.1:{free_port()}", "root-access-key": ROOT_KEY[0],
                                   "root-secret-key": ROOT_KEY[1]})
        self.addCleanup(nodes.close)
        wait_until("the node is ready", nodes.start().nodes[0].ready)
        self.origins.append(f"http://127.0.0.1:{nodes.nodes[0].http_port}")
        self.open(self.origins[-1])
        page.sees("anyone who can connect")
        page.click("Files", "New folder")
        page.enter("Name", "open")
        page.lists("open")
        page.click("Buckets")
        page.log_in(ROOT_KEY)
        page.click("Create bucket")
        page.enter("Name", "first")
        page.sees("This folder is empty")
