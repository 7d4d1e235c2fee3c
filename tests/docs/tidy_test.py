"""scripts/tidy finds include cycles between folders, and links to missing pages and headings."""
import importlib.machinery
import importlib.util
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import types
import unittest

SCRIPTS = pathlib.Path(__file__).resolve().parents[2] / "scripts"
sys.path.insert(0, str(SCRIPTS))
loader = importlib.machinery.SourceFileLoader("tidy", str(SCRIPTS / "tidy"))
tidy = importlib.util.module_from_spec(importlib.util.spec_from_loader("tidy", loader))
loader.exec_module(tidy)


def findings(rule, files):
    code = {name: text for name, text in files.items() if tidy.is_cpp(name)}
    return sorted(rule(types.SimpleNamespace(text=files, code=code, cpp=lambda *_: iter(code))))


class FolderCycles(unittest.TestCase):
    def test_a_cycle_through_three_folders_names_each_include(self):
        files = {"apps/a/a.cc": '#include "apps/b/b.h"\n', "apps/b/b.h": '\n#include "apps/c/c.h"\n',
                 "apps/c/c.h": '#include "apps/c/other.h"\n'}
        self.assertEqual(findings(tidy.folder_cycles, files), [])
        files["apps/c/c.cc"] = '#include "apps/a/a.h"\n'
        found = findings(tidy.folder_cycles, files)
        self.assertEqual([place[:2] for place in found], [("apps/a/a.cc", 1), ("apps/b/b.h", 2), ("apps/c/c.cc", 1)])


class FeatureHeaders(unittest.TestCase):
    def test_only_sources_may_include_them(self):
        text = '#include "runtime/features.h"\n#include "runtime/features/area.h"\n'
        found = findings(tidy.feature_headers, {"actors/a/a.h": text, "actors/a/a.cc": text})
        self.assertEqual([place[:2] for place in found], [("actors/a/a.h", 2)])

    def test_their_folder_is_part_of_runtime(self):
        files = {"runtime/features/area.h": '#include "runtime/features.h"\n',
                 "runtime/user.cc": '#include "runtime/features/area.h"\n'}
        self.assertEqual(findings(tidy.folder_cycles, files), [])


class CheckedLocks(unittest.TestCase):
    def test_only_older_files_may_use_the_standard_mutexes(self):
        for line in ["std::mutex mutex_;", "mutable std::shared_mutex mutex_;", "std::scoped_lock both(one, two);",
                     "pthread_mutex_t mutex;", "void f() __attribute__((no_thread_safety_analysis)) { lock(); }"]:
            files = {"apps/new.h": line, "apps/old.h": line, "scripts/lint-exempt.txt": "apps/old.h\n"}
            self.assertEqual([place[:2] for place in findings(tidy.checked_locks, files)], [("apps/new.h", 1)], line)

    def test_a_mutex_guards_a_field_or_says_why_not(self):
        text = ("ThreadMutex one_;\nint count_ GUARDED_BY(one_);\nSharedMutex two_;\nstd::array<ThreadMutex, 8> all_;\n"
                "ThreadMutex three_;  // Guards no field, but a file.\n")
        self.assertEqual([place[1] for place in findings(tidy.checked_locks, {"apps/new.h": text})], [3, 4])


class MessageMatching(unittest.TestCase):
    def test_searching_or_comparing_a_message_is_found(self):
        for line in ['status.message().find("full")', "status.message == kOnThisMachine", "why.ends_with(kText)",
                     'std::string_view(refused.what()).starts_with("NoSuchKey")', "problem.ends_with(strerror(2))"]:
            self.assertEqual(len(findings(tidy.message_matching, {"apps/a.cc": line})), 1, line)
        for line in ["problem.find('\\n')", "status.reason() == pb::Status::LOCAL_FILE", 'path.ends_with(".pack")']:
            self.assertEqual(findings(tidy.message_matching, {"apps/a.cc": line}), [], line)


class CachedResults(unittest.TestCase):
    def test_only_a_clean_file_with_the_same_content_and_rules_is_skipped(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "clang-format-14").write_text('#!/bin/sh\necho version 14.0\necho "$@" >>"$0.log"\n')
        (folder / "clang-format-14").chmod(0o755)

        def check_new_clone(text, style="# A style.\n"):
            """Returns the exit status, and whether clang-format got the file."""
            clone = pathlib.Path(tempfile.mkdtemp(dir=folder))
            (clone / "scripts").mkdir()
            for name in ("tidy", "build_cache.py"):
                shutil.copy(SCRIPTS / name, clone / "scripts")
            (clone / "file.cc").write_text(text)
            (clone / ".clang-format").write_text(style)
            (log := folder / "clang-format-14.log").write_text("")
            status = subprocess.call([clone / "scripts/tidy"], stdout=subprocess.DEVNULL, env={
                **os.environ, "XDG_CACHE_HOME": str(folder), "PATH": f"{folder}:{os.environ['PATH']}"})
            return status, "file.cc" in log.read_text()

        self.assertEqual([check_new_clone("int a;\n") for _ in range(2)], [(0, True), (0, False)])
        self.assertEqual([check_new_clone("absl::Time a;\n") for _ in range(2)], [(1, True), (1, True)])
        self.assertEqual(check_new_clone("int a;\n", "# Another style.\n"), (0, True))


class ClassFiles(unittest.TestCase):
    def test_a_fifth_file_is_found(self):
        files = {f"actors/a/{n}.cc": f"void Thing::part_{n}() {{\n}}\n" for n in range(4)}
        files["actors/a/user.cc"] = "void use() {\n    Thing::part_0();\n}\n"
        self.assertEqual(findings(tidy.class_files, files), [])
        files["actors/a/4.cc"] = "Thing::~Thing() = default;\n"
        self.assertEqual([place[0] for place in findings(tidy.class_files, files)], ["actors/a/4.cc"])


class SharedAuthentication(unittest.TestCase):
    def test_reading_the_header_is_found_and_removing_it_is_not(self):
        files = {"services/a/a.cc": 'head.headers.erase("authorization");\nauto key = head.header("authorization");\n'}
        self.assertEqual([place[:2] for place in findings(tidy.shared_authentication, files)], [("services/a/a.cc", 2)])


class SharedCodecs(unittest.TestCase):
    COPIES = {"runtime/text/base64": '"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"',
              "runtime/text/percent": "std::string my_percent_decode(std::string_view text) {",
              "runtime/text/utf8": "bool is_valid_utf8(std::string_view text) {",
              "runtime/text/edit_distance": "size_t edit_distance(std::string_view a, std::string_view b) {",
              "apps/operator/http_request": "evhttp_make_request(connection, request, method, target);"}

    def test_a_copy_is_found_outside_its_home(self):
        for home, code in self.COPIES.items():
            (name, line, what), = findings(tidy.shared_codecs, {f"{home}.cc": code, "services/x.cc": "\n" + code})
            self.assertEqual((name, line), ("services/x.cc", 2))
            self.assertIn(f"use {home}.h", what)

    def test_calls_are_accepted(self):
        code = "auto text = percent_decode(a, false); return is_utf8(*text) && edit_distance(a, b) < 2;"
        self.assertEqual(findings(tidy.shared_codecs, {"services/x.cc": code}), [])


class SharedClusterAccess(unittest.TestCase):
    COPIES = ["s3::Router& router;", "pause_us = std::min(2 * pause_us, kMax);", "mutation.set_oldest_needed(1);",
              "while (!is_free()) co_await router.world().sleep(kPollUs);", "mutation.mutable_lease_rows();"]

    def test_each_copy_is_found_in_a_front_end(self):
        files = {"services/search/x.cc": "\n".join(self.COPIES + ["cluster::Router& r;", "co_await r.sleep(0);"])}
        self.assertEqual([line for _, line, _ in findings(tidy.shared_cluster_access, files)], [1, 2, 3, 4, 5])

    def test_older_files_and_the_client_library_are_left_alone(self):
        files = {"services/api/x.cc": self.COPIES[0], "scripts/lint-exempt.txt": "services/api/x.cc\n",
                 "client/x.cc": self.COPIES[2]}
        self.assertEqual(findings(tidy.shared_cluster_access, files), [])


class Links(unittest.TestCase):
    PAGE = "# TLS\n## Turn on `--tls`, again\n## TLS\n```sh\n# a comment\n```\n"

    def broken(self, name, text):
        return [what for _, _, what in findings(tidy.links, {"docs/guides/s3.md": self.PAGE, name: text})]

    def test_existing_headings_are_accepted(self):
        self.assertEqual(self.broken("README.md", "# Run\n[a](#run) [b](docs/guides/s3.md#turn-on---tls-again) "
                                                  "[c](docs/guides/s3.md#tls-1) [d](https://example.com/x#y)"), [])

    def test_missing_pages_and_headings_are_found(self):
        self.assertEqual(self.broken("README.md", "[a](#run) [b](docs/none.md) [c](docs/guides/s3.md#a-comment)"),
                         ["README.md has no heading #run", "docs/guides/s3.md has no heading #a-comment",
                          "docs/none.md does not exist"])

    def test_a_source_file_that_names_a_missing_page_is_found(self):
        self.assertEqual(self.broken("net/x.h", "// See docs/guides/s3.md and docs/guides/none.md.\n"),
                         ["docs/guides/none.md does not exist"])


if __name__ == "__main__":
    unittest.main()
