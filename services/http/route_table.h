// Finds the route of a request by its method and path, without allocating. S3 selects by query and has its own table.
//
// A Route is any type with `methods` and `paths`, both lists that are separated by spaces. A segment of a path is a
// literal, a {placeholder} for any segment that is not empty, or a final * for one or more segments of any kind. The
// path with the earliest literals decides, whatever the method.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/check.h"

namespace sandstore {

// Removes the text up to the next separator from `list`, with that separator, and returns it.
inline std::string_view take_item(std::string_view* list, char separator) {
    const std::string_view item = list->substr(0, list->find(separator));
    list->remove_prefix(std::min(item.size() + 1, list->size()));
    return item;
}

// Whether `word` is in a list that is separated by spaces.
inline bool lists_word(std::string_view list, std::string_view word) {
    while (!list.empty() && !word.empty()) {
        if (take_item(&list, ' ') == word) return true;
    }
    return false;
}

template <typename Route>
class RouteTable {
 public:
    struct Match {
        const Route* route = nullptr;               // Null: the path is unknown, or does not have the method.
        std::span<const std::string_view> pattern;  // The segments of the path that has matched.
        std::string_view value;  // The segment at the first placeholder. It points into the request's path.
        std::string allowed;     // Without a route: the path's methods, as in an Allow header. Empty: it is unknown.
    };

    RouteTable() = default;
    explicit RouteTable(std::span<const Route> routes) { add(routes); }

    // The routes must outlive the table.
    void add(std::span<const Route> routes) {
        for (const Route& route : routes) {
            for (std::string_view paths = route.paths; !paths.empty();) {
                Pattern& pattern = patterns_.emplace_back(Pattern{{}, &route});
                for (std::string_view path = take_item(&paths, ' ').substr(1); !path.empty();)
                    pattern.segments.push_back(take_item(&path, '/'));
                SANDSTORE_CHECK(pattern.segments.size() < kSegmentsMax, route.paths);
            }
        }
    }

    // For a path as it was sent, where a trailing slash begins an empty segment.
    Match match(std::string_view method, std::string_view path) const {
        std::array<std::string_view, kSegmentsMax> segments;
        size_t count = 0;
        for (; path.starts_with('/') && count < kSegmentsMax; ++count) {
            segments[count] = path.substr(1, path.find('/', 1) - 1);
            path.remove_prefix(segments[count].size() + 1);
        }
        return match_segments(method, std::span(segments).first(count));
    }

    template <typename Segments>
    Match match_segments(std::string_view method, const Segments& segments) const {
        Match match;
        std::optional<uint32_t> best;
        for (const Pattern& pattern : patterns_) {
            const std::optional<uint32_t> literals = pattern.literals_in(segments);
            if (!literals || literals < best || (literals == best && match.route != nullptr)) continue;
            best = literals;
            match.route = lists_word(pattern.route->methods, method) ? pattern.route : nullptr;
            match.pattern = pattern.segments;
        }
        for (size_t i = match.pattern.size(); i-- > 0;) {
            if (match.pattern[i].starts_with('{')) match.value = segments[i];
        }
        if (match.route != nullptr || !best) return match;
        for (const char* other : {"GET", "POST", "PUT", "DELETE", "HEAD"}) {
            const auto has_it = [&](const Pattern& pattern) {
                return pattern.literals_in(segments) == best && lists_word(pattern.route->methods, other);
            };
            if (std::ranges::any_of(patterns_, has_it))
                match.allowed.append(match.allowed.empty() ? "" : ", ").append(other);
        }
        return match;
    }

 private:
    static constexpr size_t kSegmentsMax = 8;  // A longer path can match only a *.

    struct Pattern {
        // One bit for each segment that matches literally, the first being the highest. Nothing: there is no match.
        template <typename Segments>
        std::optional<uint32_t> literals_in(const Segments& path) const {
            const bool takes_rest = !segments.empty() && segments.back() == "*";
            if (takes_rest ? path.size() < segments.size() : path.size() != segments.size()) return std::nullopt;
            uint32_t literals = 0;
            for (size_t i = 0; i + takes_rest < segments.size(); ++i) {
                const bool is_literal = !segments[i].starts_with('{');
                if (is_literal ? segments[i] != path[i] : path[i].empty()) return std::nullopt;
                if (is_literal) literals |= 1U << (kSegmentsMax - i);
            }
            return literals;
        }

        std::vector<std::string_view> segments;
        const Route* route;
    };

    std::vector<Pattern> patterns_;
};

}  // namespace sandstore
