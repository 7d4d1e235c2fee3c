#include "runtime/version.h"

#include <cstdio>

#include "runtime/text.h"

namespace sandstore {

std::string version_number() {
    return SANDSTORE_VERSION;
}

std::string version_commit() {
    return SANDSTORE_COMMIT;
}

std::string version_text() {
    const std::string commit = version_commit();
    return commit.empty() ? version_number() : str_cat(version_number(), " (", commit, ")");
}

std::string build_optimization() {
#ifdef __OPTIMIZE__
    return SANDSTORE_BUILD;
#else
    return "dev";
#endif
}

void warn_if_unoptimized() {
    if (build_optimization() != "dev") return;
    std::fputs("sandstore: this program is unoptimized (BUILD=dev) and several times slower than a release\n", stderr);
}

}  // namespace sandstore
