"""The part of the public surface that is read from a source tree: the client library's names, the wire protocol,
feature levels, metrics that appear only after a rare event, and the workers' flags, variables and job records."""
import pathlib
import re

SOURCE_FOLDERS = ("actors", "apps", "net", "runtime", "services")
FOLDERS = (*SOURCE_FOLDERS, "client", "messages", "workers")
FEATURES = "feature levels"
PUBLIC_HEADERS = ("byte_sink.h", "client.h", "cluster_barrier.h", "cluster_lock.h", "result.h", "table.h")


def text_of(paths):
    return "".join(path.read_text() for path in sorted(paths))


def without_comments(text):
    return re.sub(r'//.*|"(?:[^"\\\n]|\\.)*"|^#.*', "", text, flags=re.MULTILINE)


def declared_names(header):
    """Yields the public types, functions, fields and constants of a clang-formatted header, as Class::member."""
    text = re.sub(r"\[\[\w+\]\]", "", without_comments(header))
    scope, is_public = "", True
    for line in text.splitlines():
        if opened := re.match(r"(class|struct) +(\w+).*\{$", line):
            scope, is_public = f"{opened[2]}::", opened[1] == "struct"
            yield opened[2]
        elif line == "};":
            scope, is_public = "", True
        elif line in (" public:", " private:"):
            is_public = line == " public:"
        elif is_public and re.match(r" {4}\S" if scope else r"(?!namespace|class|struct)\w", line):
            declaration = line.strip().replace("(*", "")
            while re.search(r"<[^<>]*>", declaration):
                declaration = re.sub(r"<[^<>]*>", " ", declaration)
            named = re.match(r"[\w:&*~ ]*?(operator[^(]+|~?\w+) *[()=;]", declaration)
            if named and named[1] != "requires":
                yield scope + named[1]


def wire_fields(proto):
    """Yields (message or enum, entry): NAME=NUMBER for a value, NAME=NUMBER:TYPE for a field, with [] if repeated."""
    scopes = []
    for statement, end in re.findall(r"([^{};]*)([{};])", without_comments(proto)):
        words = re.sub(r"\[.*\]", "", statement).replace("=", " = ").replace(", ", ",").split()
        if end == "{":
            scopes.append(None if words[0] == "oneof" else words[1])
        elif end == "}":
            scopes.pop()
        elif scopes and "=" in words and words[0] != "option":
            *kind, name, _, number = words
            suffix = f":{kind[-1]}{'[]' if kind[0] == 'repeated' else ''}" if kind else ""
            yield ".".join(filter(None, scopes)), f"{name}={number}{suffix}"


def feature_headers(tree):
    """Returns the text of the feature table. Releases up to 0.5 have all of it in runtime/features.h."""
    runtime = pathlib.Path(tree, "runtime")
    return text_of([runtime / "features.h", *runtime.glob("features/*.h")])


def feature_rows(header):
    """Returns the level of each row of feature_headers() by its name, and kLatest."""
    text = without_comments(header)
    rows = {name: int(level) for name, level in re.findall(r"\bLevel (k\w+) = (\d+);", text)}
    unread = set(re.findall(r"\bk[A-Z]\w*", text)) - rows.keys()
    assert not unread, f"the feature table must give these levels as numbers: {sorted(unread)}"
    latest = rows.pop("kLatest")
    return rows, latest


def add_sources(surface, tree):
    tree = pathlib.Path(tree)
    sources = text_of(path for folder in SOURCE_FOLDERS for path in (tree / folder).rglob("*")
                      if path.suffix in (".cc", ".h"))
    surface["metrics in the sources"].update(re.findall(r'"(sandstore_[a-z0-9_]*)"', sources))
    for name in PUBLIC_HEADERS:
        surface[f"names in client/{name}"].update(declared_names((tree / "client" / name).read_text()))
    for message, entry in wire_fields(text_of(tree.glob("messages/*.proto"))):
        surface["wire protocol"].add(f"{message}.{entry}")
    rows, _ = feature_rows(feature_headers(tree))
    surface[FEATURES].update(f"{name}={level}" for name, level in rows.items())
    workers = text_of(tree.glob("workers/sandstore_workers/**/*.py"))
    job_record = re.search(r"^class JobRecord\b.*\n(?:(?: .*)?\n)*", workers, re.MULTILINE)[0]
    surface["fields of a job record"].update(re.findall(r"^ {4}(\w+): ", job_record, re.MULTILINE))
    surface["flags of the workers' commands"].update(re.findall(r'"(--[a-z][a-z0-9-]*)"', workers))
    surface["variables of the workers"].update(re.findall(r'"((?:ORCHESTRATOR|WORKER|S3|SANDSTORE)_\w+)"', workers))
