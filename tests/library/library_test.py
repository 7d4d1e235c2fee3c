"""The installed client library, as another project uses it through find_package(Sandstore)."""
import os
import re
import unittest

from library_kit import BINARY_DIR, SANDSTORE, SOURCE_DIR, LibraryTest, cache_value, output_of, read, run

HAS_TLS = b"needs TLS=on" not in run([SANDSTORE, "cert"]).stderr
needs_tls = unittest.skipUnless(HAS_TLS, "this build has no TLS")


class Installed(LibraryTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.prefix = f"{cls.folder}/prefix"
        output_of("cmake", "--install", BINARY_DIR, "--component", "development", "--prefix", f"{cls.folder}/staged")
        os.rename(f"{cls.folder}/staged", cls.prefix)  # The package must be relocatable.
        options = [f"-DCMAKE_PREFIX_PATH={cls.prefix}"]
        if sanitizers := cache_value("SANDSTORE_SANITIZE"):
            options.append(f"-DCMAKE_CXX_FLAGS=-fsanitize={sanitizers}")
        cls.example = cls.build_project("client/example", *options, cached=True) + "/example"
        cls.checks = cls.build_project("tests/library", *options, cached=True) + "/checks"
        cls.plain = cls.start_demo("plain")
        if HAS_TLS:
            cls.secure = cls.start_demo("secure", "--secure")
            cls.certificates = os.path.dirname(cls.secure["SANDSTORE_TLS_CA"])

    def secure_with(self, **changes):
        return {**self.secure, **{f"SANDSTORE_{name.upper()}": value for name, value in changes.items()}}

    def test_example_works_without_tls(self):
        self.assert_example_works(self.example, self.plain)
        self.assert_example_works(self.example, self.plain)  # The file and the table exist now.

    @needs_tls
    def test_example_works_with_tls_and_an_access_key(self):
        self.assert_example_works(self.example, self.secure)

    @needs_tls
    def test_example_works_with_a_client_certificate(self):
        # The demo issues this certificate for its administrator.
        self.assert_example_works(self.example, self.secure_with(
            access_key="", secret_key="", tls_cert=f"{self.certificates}/admin.crt",
            tls_key=f"{self.certificates}/admin.key"))

    @needs_tls
    def test_invalid_settings_fail_with_the_reason(self):
        certificate, key = f"{self.certificates}/node-1.crt", f"{self.certificates}/node-1.key"
        missing = f"{self.folder}/missing.pem"
        for changes, reason in (
                ({"tls_ca": missing}, "missing.pem: No such file"),
                ({"tls_ca": f"{self.folder}/plain.env"}, "plain.env"),
                ({"tls_cert": certificate, "tls_key": missing}, "missing.pem: No such file"),
                ({"tls_cert": certificate, "tls_key": f"{self.certificates}/node-2.key"}, "node-2.key"),
                ({"tls_cert": certificate}, "tls.key_file"),
                ({"tls_key": key}, "tls.certificate_file"),
                ({"tls_ca": "", "tls_cert": certificate, "tls_key": key}, "tls.ca_file"),
                ({"secret_key": ""}, "credentials.secret_key"),
                ({"access_key": ""}, "credentials.access_key"),
                ({"access_key": "two words"}, "without spaces")):
            with self.subTest(changes):
                self.assert_example_fails(self.example, self.secure_with(**changes), f"Invalid argument .*{reason}")

    @needs_tls
    def test_refused_clients_fail_before_the_timeout(self):
        other = f"{self.folder}/other-ca"
        os.mkdir(other)
        output_of(SANDSTORE, "cert", "ca", f"--dir={other}")
        output_of(SANDSTORE, "cert", "client", "--name=admin", f"--dir={other}")
        for changes, reason in (
                ({"secret_key": "wrong"}, "key"),
                ({"access_key": "", "secret_key": ""}, "key"),
                ({"tls_ca": ""}, "TLS"),
                ({"tls_ca": "", "access_key": "", "secret_key": ""}, "TLS"),
                ({"tls_ca": f"{other}/ca.crt"}, "certificate"),
                ({"tls_cert": f"{other}/admin.crt", "tls_key": f"{other}/admin.key"}, "127.0.0.1"),
                ({"servers": self.plain["SANDSTORE_SERVERS"]}, "TLS")):
            with self.subTest(changes):
                self.assert_example_fails(self.example, self.secure_with(**changes), f"Permission denied .*{reason}")

    @needs_tls
    def test_servers_that_refuse_do_not_hide_one_that_accepts(self):
        servers = f"{self.plain['SANDSTORE_SERVERS']},{self.secure['SANDSTORE_SERVERS']}"
        for _ in range(4):  # The client starts with a random server.
            self.assert_example_works(self.example, self.secure_with(servers=servers))

    @needs_tls
    def test_two_clients_have_different_identities(self):
        users = (self.secure, self.settings_of(f"{self.folder}/secure.env.ada"))
        keys = [user[name] for user in users for name in ("SANDSTORE_ACCESS_KEY", "SANDSTORE_SECRET_KEY")]
        output_of(self.checks, "identities", self.secure["SANDSTORE_SERVERS"], self.secure["SANDSTORE_TLS_CA"], *keys)

    def test_invalid_settings_fail_every_kind_of_call(self):
        output_of(self.checks, "invalid-settings", self.plain["SANDSTORE_SERVERS"])

    def test_sinks_may_return_zero_or_a_count(self):
        output_of(self.checks, "sinks", self.plain["SANDSTORE_SERVERS"])

    def test_program_has_no_gflags(self):
        self.assertNotRegex(output_of("nm", "--demangle", self.example), r"FLAGS_|FlagRegisterer")
        self.assertNotIn("gflags", output_of("readelf", "--dynamic", self.example))

    def test_package_does_not_refer_to_the_checkout(self):
        package = read(cache_value("Sandstore_DIR", os.path.dirname(self.example)) + "/SandstoreConfig.cmake")
        self.assertNotIn(f"{SOURCE_DIR}/", package)
        self.assertNotIn(f"{BINARY_DIR}/", package)


class Reference(unittest.TestCase):
    def test_every_public_method_has_a_table_row(self):
        page = read(f"{SOURCE_DIR}/docs/reference/client-library.md")
        for name, header in (("Client", "client.h"), ("Table", "table.h"), ("TableWatch", "table.h")):
            code = re.sub(r"//.*", "", read(f"{SOURCE_DIR}/client/{header}"))
            public = code.split(f"class {name} {{")[1].split(" private:")[0]
            methods = set(re.findall(r"^    (?:\w[^(=\n]* )?(~?\w+)\(", public, re.MULTILINE))
            self.assertGreater(methods, {name})
            section = page.split(f"\n## {name}\n")[1].split("\n## ")[0]
            documented = set(re.findall(r"^\| `(?:static )?(~?\w+)\(", section, re.MULTILINE))
            self.assertEqual(methods - documented, set(), name)


if __name__ == "__main__":
    unittest.main(verbosity=2)
