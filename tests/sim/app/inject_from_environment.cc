// Linked into the unit tests' copies with injected bugs, such as fs_test_planted. SANDSTORE_TEST_INJECTED_BUG names
// the bug that is on for the whole run.
#include <cstdlib>

#include "runtime/planted.h"

namespace sandstore {
namespace {

[[maybe_unused]] const bool kHasReadInjectedBug = [] {
    if (const char* name = std::getenv("SANDSTORE_TEST_INJECTED_BUG")) planted_fault = name;
    return true;
}();

}  // namespace
}  // namespace sandstore
