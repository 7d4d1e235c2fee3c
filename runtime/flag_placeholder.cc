#include "runtime/flag_placeholder.h"

namespace sandstore {

std::string flag_placeholder(std::string_view name, std::string_view expected) {
    const auto expects = [&](std::string_view part) { return expected.find(part) != std::string_view::npos; };
    if (expects("|") && !expects(" ")) return std::string(expected);
    if (expects("duration")) return "TIME";
    if (expects("size")) return "SIZE";
    if (expects("number")) return "N";
    if (expects("host:port")) return "HOST:PORT";
    if (name == "profile") return "NAME";
    if (name.ends_with("file") || name == "config" || expects("file")) return "FILE";
    if (name.ends_with("dir")) return "DIR";
    return name.ends_with("url") || expected.starts_with("http") ? "URL" : "VALUE";
}

}  // namespace sandstore
