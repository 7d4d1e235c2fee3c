// What this build calls itself, and what it was made of.
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace sandstore {

std::string version_number();  // "0.1.0"
std::string version_commit();  // "1a2b3c4d5e6f"; empty when it is not known.
std::string version_text();    // "0.1.0 (1a2b3c4d5e6f)"; without a known commit just the number.

// What the compiler optimized: "full" (everything), "default" (request paths) or "dev" (nothing).
std::string build_optimization();
// Prints a warning to standard error if the program is unoptimized, for commands whose speed a user may judge.
void warn_if_unoptimized();

// The build profile (scripts/profiles.txt): each program is linked with answers of its own, which CMake writes.
// build_facts.cc has those of programs that are not made from a profile, such as tests.
std::string build_profile();  // "static", or "static with CHUNK_STORE=memory".
// {"COMMUNICATOR", "tcp"}, {"DISCOVERY", "etcd"}, ...: in the order of the table.
std::vector<std::pair<std::string, std::string>> build_modules();

}  // namespace sandstore
