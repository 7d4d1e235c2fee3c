"""The console behind nginx, with the configuration of its guide: round robin over three nodes, below a path."""
import json
import re
import shutil
import subprocess
import sys
import urllib.request

from browser_kit import HERE, ConsoleTest, free_port, png, wait_until
from harness import spawn

sys.path.append(str(HERE.parent / "s3"))
from identity_kit import Provider, Signer  # noqa: E402

NGINX_FRAME = """daemon off; master_process off; pid pid; events {{}}
http {{
    log_format nodes $upstream_addr; access_log access.log nodes;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    {}
}}"""


class Proxy(ConsoleTest):
    def start_nginx(self):
        """Returns the console's URL. The test's nodes and proxy have no TLS."""
        program = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin")
        self.assertTrue(program, "nginx is not installed: scripts/setup does it")
        example = re.search(r"```nginx\n(.*?)```", (HERE / "../../docs/guides/console.md").read_text(), re.S)[1]
        address = f"127.0.0.1:{free_port()}"
        example = re.sub(r"(?m)^ *(proxy_ssl_|ssl_|proxy_cookie_flags).*$", "", example)
        example = example.replace("443 ssl", address).replace("https://", "http://")
        for number, node in enumerate(self.store.nodes.nodes, start=1):
            example = example.replace(f"host-{number}:9400", f"127.0.0.1:{node.http_port}")
        self.local("nginx.conf", NGINX_FRAME.format(example).encode())
        nginx = spawn([program, "-p", self.folder, "-c", "nginx.conf", "-e", "stderr"], stdout=subprocess.DEVNULL)
        self.addCleanup(nginx.wait)
        self.addCleanup(nginx.terminate)
        self.addCleanup(self.open)
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        wait_until("nginx serves", lambda: self.opener.open(f"http://{address}/store/readyz").read())
        return f"http://{address}/store"

    def requests_pass_unchanged(self, base, key):
        def send(method, target, body=None, **headers):
            headers |= {"Authorization": f"Bearer {key[0]}:{key[1]}", "Content-Type": "application/json"}
            with self.opener.open(urllib.request.Request(base + target, body, headers, method=method)) as response:
                return response.read()
        self.assertEqual(json.loads(send("PUT", "/api/search/proxied/_doc/a%2F%2Fb", b"{}"))["_id"], "a//b")
        send("DELETE", "/api/search/proxied")
        long_headers = "/api/buckets/private/object?key=" + "%C3%BC" * 500
        send("PUT", long_headers, b"content", **{"x-amz-meta-note": "x" * 1900})
        self.assertEqual(send("GET", long_headers), b"content")
        send("DELETE", long_headers)

    def test_single_sign_on_returns_to_the_page_and_its_end_loses_no_edit(self):
        page, provider = self.page, Provider(self, self.folder)
        self.store.ok("PUT", "/access/providers/sso", provider.record("groups=/eng => user:grace"))
        self.addCleanup(self.store.ok, "DELETE", "/access/providers/sso")
        self.origins += [base := self.start_nginx(), provider.url.replace("127.0.0.1", "localhost")]
        self.open(base)
        page.go("access/limits")
        page.click("Log in with sso")
        page.until("the user is shown", "document.querySelector('#account')?.innerText.includes('erin')")
        page.click("Create limit")
        page.fill({"Name": "user:nemo", "Bytes per second": "1 GB"})
        cookies = page.browser.devtools("Network.getCookies")["cookies"]
        page.browser.devtools("Network.clearBrowserCookies")
        page.click("Create", "Continue")
        page.sees("You have not logged in yet")
        page.browser.devtools("Network.setCookies", cookies=cookies)  # As after a login in another tab.
        page.click("Continue")
        page.lists("user:nemo")
        self.store.ok("DELETE", "/access/limits/user:nemo")
        page.click("My keys", "Create temporary key")
        key = [page.value(name) for name in ("Access key", "Secret key", "Session token")]
        Signer(int(self.store.node.flags["s3-listen"].split(":")[1]), *key).get("team")

    def test_a_session_works_on_every_node_below_a_path_and_its_end_loses_no_edit(self):
        page, store, key = self.page, self.store, self.store.keys["grace"]
        store.ok("POST", "/api/files/mkdir?path=/proxied")
        self.origins.append(base := self.start_nginx())
        self.requests_pass_unchanged(base, key)
        self.open(base)
        page.log_in(key)
        page.sees("Overview", "h1")
        page.go("files/proxied/")
        picture = png(40, 30) + bytes(2 << 20)  # More than nginx accepts by default.
        page.drop(self.local("sand.png", picture))
        page.click("sand.png")
        page.until("the image is shown", "document.querySelector('img')?.naturalWidth === 40")
        self.assertTrue(page.download("Download", "sand.png") == picture)
        page.click("Share", "Create link")
        self.assertTrue(self.opener.open(page.value("Link")).read() == picture)
        page.click("Close", "Access", "Rate limits", "Create limit")

        page.fill({"Name": "user:nemo", "Bytes per second": "1.5 GB"})
        page.browser.devtools("Network.clearBrowserCookies")
        page.click("Create")
        page.sees("Your session has ended")
        page.click("Cancel")
        self.assertEqual(page.value("Bytes per second"), "1.5 GB")
        page.click("Create")
        page.log_in(key)
        page.lists("user:nemo")
        self.assertEqual(json.loads(store.ok("GET", "/access/limits/user:nemo"))["bytes"], 3 << 29)
        store.ok("DELETE", "/access/limits/user:nemo")

        page.click("Live view")
        page.until("the live view shows the nodes", "document.querySelector('#nodes')?.innerText.includes('node-3')")
        page.browser.run("document.querySelector('#console').click()")
        page.click("Log out")
        page.sees("Log in", "h1")
        self.assertEqual(page.browser.run("return location.href"), f"{base}/")
        self.assertEqual(set((self.folder / "access.log").read_text().split()) - {"-"},
                         {f"127.0.0.1:{node.http_port}" for node in store.nodes.nodes})
