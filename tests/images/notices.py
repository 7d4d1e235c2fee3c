"""Checks a directory that scripts/licenses has written."""
import gzip
import re

SEARCH_DATA = {
    "liblucene8-java": ["This product includes software developed at", "TERMS AND CONDITIONS FOR USE", "Jacques Savoy",
                        "applies to the KStemmer"],
    "libnet-domain-tld-perl": ["Alex Pavlovic"],
    "tzdata": ["public domain"],
    "unicode-data": ["COPYRIGHT AND PERMISSION NOTICE"],
}


def faults(files, packages):
    """Yields what is missing for the packages. `files` maps the paths below the directory to their bytes."""
    for package in sorted(packages):
        notice = gzip.decompress(files.get(f"{package}/copyright.gz", b"")).decode(errors="replace")
        if not notice.strip():
            yield f"{package} has no notice"
        yield from (f"{package} lacks: {words}" for words in SEARCH_DATA.get(package, []) if words not in notice)
        for text in re.findall(r"common-licenses/[\w.-]*\w", notice):
            if not gzip.decompress(files.get(f"{text}.gz", b"")):
                yield f"{package} refers to {text}, which is missing"
