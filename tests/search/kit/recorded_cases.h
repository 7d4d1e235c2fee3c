// Test cases with the answers of a real OpenSearch, one JSON object per line. record_cases.py fills the answers in.
#pragma once

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <functional>
#include <string>
#include <vector>

#include "search/base/error.h"

namespace sandstore::search {

// `path` is below tests/search or, for a run with more cases, below $SANDSTORE_SEARCH_CASES.
inline std::vector<Json> read_recorded_cases(std::string_view path) {
    const char* other = std::getenv("SANDSTORE_SEARCH_CASES");
    const char* source = std::getenv("SANDSTORE_SOURCE_DIR");
    std::ifstream file(other != nullptr ? str_cat(other, "/", path)
                                        : str_cat(source != nullptr ? source : ".", "/tests/search/", path));
    std::vector<Json> cases;
    for (std::string line; std::getline(file, line);) cases.push_back(Json::parse(line));
    EXPECT_FALSE(cases.empty()) << "no cases in " << path;
    return cases;
}

// Compares the result of `run`, or its error as "type: reason", with the case's "expected".
inline void expect_recorded(const Json& recorded, const std::function<Json()>& run) {
    Json actual;
    try {
        actual = run();
    } catch (const Error& error) {
        actual = str_cat(error.type, ": ", error.reason);
    }
    const std::string expected = recorded.get("expected").dump();
    EXPECT_TRUE(actual.dump() == expected) << "case:     " << recorded.dump().substr(0, 400)
                                           << "\nexpected: " << expected << "\nactual:   " << actual.dump();
}

}  // namespace sandstore::search
