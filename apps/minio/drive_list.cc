#include "apps/minio/drive_list.h"

#include <filesystem>
#include <set>
#include <stdexcept>

#include "runtime/path_arguments.h"
#include "runtime/text.h"
#include "services/s3/protocol/words.h"

namespace sandstore {
namespace {

void expand_ranges(const std::string& pattern, std::vector<std::string>* drives) {
    const size_t open = pattern.find('{');
    if (open == std::string::npos || pattern.find("..", open) == std::string::npos) {
        if (drives->size() == kDrivesMax)
            throw std::invalid_argument(str_cat("at most ", kDrivesMax, " drives are supported"));
        return drives->push_back(pattern);
    }
    const size_t close = pattern.find('}', open);
    std::string_view to = std::string_view(pattern).substr(open + 1, close - open - 1);
    const std::string_view from = s3::take_until(&to, "...");
    const int base = s3::whole_number(from) && s3::whole_number(to) ? 10 : 16;
    const std::optional<uint64_t> first = s3::whole_number(from, base), last = s3::whole_number(to, base);
    if (close == std::string::npos || !first || !last || *first > *last)
        throw std::invalid_argument(str_cat("bad range in \"", pattern, "\": expected three dots, as in {1...4}"));
    const int width = from.size() > 1 && from[0] == '0' ? static_cast<int>(to.size()) : 1;
    for (unsigned long long number = *first; number <= *last; ++number) {
        const std::string digits = str_format(base == 10 ? "%0*llu" : "%0*llx", width, number);
        expand_ranges(str_cat(pattern.substr(0, open), digits, pattern.substr(close + 1)), drives);
    }
}

}  // namespace

std::vector<std::string> expand_drives(const std::vector<std::string>& arguments) {
    constexpr const char* kNoDirectory = "needs a directory: sandstore server /data";
    if (arguments.empty()) throw std::invalid_argument(kNoDirectory);
    std::vector<std::string> drives;
    for (const std::string& argument : arguments) {
        if (argument.empty()) throw std::invalid_argument(kNoDirectory);
        if (argument.find("://") != std::string::npos) {
            throw std::invalid_argument(
                str_cat("\"", argument, "\" is an address, and MinIO's distributed mode is not ",
                        "supported; run a cluster with `sandstore node` instead (see docs/operations/containers.md)"));
        }
        if (const std::string problem = problem_with_path_flag("data_dir", argument); !problem.empty())
            throw std::invalid_argument(problem);
        expand_ranges(argument, &drives);
    }
    if (drives.size() == 2) {
        throw std::invalid_argument(
            "two drives have no majority once one is lost. Name at least three, or one directory on a mirror");
    }
    std::set<std::filesystem::path> seen;
    for (const std::string& drive : drives) {
        if (!seen.insert((std::filesystem::absolute(drive) / "").lexically_normal()).second)
            throw std::invalid_argument(str_cat(drive, " is named twice"));
    }
    return drives;
}

}  // namespace sandstore
