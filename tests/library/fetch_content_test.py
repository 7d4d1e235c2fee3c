"""The client library through FetchContent from a local git URL. It compiles the library again, which takes minutes."""
import json
import os
import shutil
import unittest

from library_kit import SOURCE_DIR, LibraryTest, cache_value, output_of, read


class Fetched(LibraryTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # A repository of the working tree, so that uncommitted changes are tested too.
        repository = f"{cls.folder}/repository"
        shutil.copytree(SOURCE_DIR, repository, symlinks=True, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns(".git", "build"))
        git = ("git", "-C", repository, "-c", "user.name=test", "-c", "user.email=test@localhost")
        output_of(*git, "init")
        output_of(*git, "add", "--all")
        output_of(*git, "commit", "--no-gpg-sign", "--allow-empty", "--message=Working tree")
        cls.options = (f"-DSANDSTORE_GIT_URL=file://{repository}", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON")
        cls.build = cls.build_project("client/example", *cls.options, "-DSANDSTORE_TLS=on")
        cls.example = shutil.copy(f"{cls.build}/example", f"{cls.folder}/example-with-tls")
        cls.plain = cls.start_demo("plain")
        cls.secure = cls.start_demo("secure", "--secure")

    def test_example_works_with_and_without_tls(self):
        self.assert_example_works(self.example, self.plain)
        self.assert_example_works(self.example, self.secure)

    def test_only_the_client_is_compiled(self):
        built = [name for _, _, names in os.walk(f"{self.build}/_deps/sandstore-build") for name in names]
        self.assertIn("libsandstore_client.a", built)
        self.assertNotRegex(" ".join(built), r"libsandstore_(apps|services|runtime_sim|actors_groups|test)|main\.cc")

    def test_no_setting_leaks_into_the_enclosing_project(self):
        self.assertEqual(cache_value("CMAKE_BUILD_TYPE", self.build), "")
        commands = json.loads(read(f"{self.build}/compile_commands.json"))
        self.assertNotIn("-Werror", " ".join(entry["command"] for entry in commands))
        (command,) = (entry["command"] for entry in commands if entry["file"].endswith("/example/main.cc"))
        self.assertNotRegex(command, r" -(W|O|f|include|DNDEBUG|-param)")
        self.assertNotIn("gflags", output_of("readelf", "--dynamic", self.example))

    def test_nothing_is_installed(self):
        output_of("cmake", "--install", self.build, "--prefix", f"{self.folder}/prefix")
        self.assertFalse(os.path.exists(f"{self.folder}/prefix"))

    def test_tls_off_has_no_openssl_and_refuses_tls(self):
        example = self.build_project("client/example", *self.options, "-DSANDSTORE_TLS=off") + "/example"
        self.assertNotRegex(output_of("ldd", example), r"libssl|libcrypto")
        self.assert_example_works(example, self.plain)
        for name in ("SANDSTORE_TLS_CA", "SANDSTORE_ACCESS_KEY"):
            settings = {**self.plain, name: self.secure[name]}
            if name == "SANDSTORE_ACCESS_KEY":
                settings["SANDSTORE_SECRET_KEY"] = self.secure["SANDSTORE_SECRET_KEY"]
            self.assert_example_fails(example, settings, "Operation not supported .*TLS=on")


if __name__ == "__main__":
    unittest.main(verbosity=2)
