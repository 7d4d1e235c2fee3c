// `sandstore search` and `sandstore index` (docs/guides/search-files.md). They return the exit status.
#pragma once

namespace sandstore {

int search_command(int argc, char** argv);
int index_command(int argc, char** argv);

}  // namespace sandstore
