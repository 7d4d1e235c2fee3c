#include "services/requests/request_query.h"

#include <arpa/inet.h>
#include <strings.h>

#include <algorithm>
#include <charconv>
#include <stdexcept>
#include <utility>

#include "runtime/text.h"
#include "runtime/text/log_text.h"
#include "runtime/text/percent.h"
#include "services/access/gatekeeper.h"
#include "services/http/route_table.h"
#include "services/requests/inode_paths.h"

namespace sandstore::requests {
namespace {

void demand_parameter(bool is_valid, std::string_view name, std::string_view expected) {
    if (!is_valid) throw std::invalid_argument(str_cat("the parameter ", name, " must be ", expected));
}

bool equals_any_case(const std::string& one, const std::string& other) {
    return strcasecmp(one.c_str(), other.c_str()) == 0;
}

bool has_status(const LoggedRequest& request, const std::string& wanted) {
    if (equals_any_case(wanted, "failed")) return request.has_failed();
    return wanted == str_cat(request.status) || equals_any_case(wanted, str_cat(request.status / 100, "xx")) ||
           equals_any_case(wanted, request.error);
}

bool is_client_address(const std::string& text) {
    in6_addr ignored{};
    const auto is_ip = [&](const std::string& host) {
        return inet_pton(AF_INET, host.c_str(), &ignored) == 1 || inet_pton(AF_INET6, host.c_str(), &ignored) == 1;
    };
    return is_ip(text) || is_ip(Guest(text, false).source);
}

// The resource names the key that was denied, where a request has several.
bool has_path(const LoggedRequest& request, const std::string& wanted) {
    if (request.path.find(wanted) != std::string::npos || may_be_unnamed_file(request.path, wanted)) return true;
    const size_t name = request.resource.find(":::");
    return name != std::string::npos && request.resource.find(wanted, name) != std::string::npos;
}

}  // namespace

std::optional<uint64_t> parse_count(std::string_view text) {
    uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
    return error == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
}

RequestQuery::RequestQuery(std::string_view text) {
    const std::map<std::string_view, std::string*> filters = {
        {"id", &id},           {"node", &node}, {"user", &user}, {"bucket", &bucket}, {"operation", &operation},
        {"address", &address}, {"api", &api},   {"path", &path}, {"status", &status}};
    while (!text.empty()) {
        std::string_view encoded = take_item(&text, '&');
        const std::string_view name = take_item(&encoded, '=');
        const std::optional<std::string> value = percent_decode(encoded, true);
        demand_parameter(value.has_value(), name, "percent-encoded");
        const std::optional<uint64_t> number = parse_count(*value);
        if (const auto filter = filters.find(name); filter != filters.end()) {
            *filter->second = *value;
        } else if (name == "min_ms" || name == "nodes") {
            demand_parameter(number.has_value(), name, "a whole number");
            (name == "nodes" ? nodes : min_ms) = *number;
        } else if (name == "limit") {
            limit = number.value_or(0);
            demand_parameter(limit >= 1 && limit <= kLimitMax, name, str_cat("a number from 1 to ", kLimitMax));
        } else if (name == "all" || name == "brief") {
            demand_parameter(lists_word("true false", *value), name, "true or false");
            (name == "all" ? wants_all : is_brief) = *value == "true";
        } else if (name == "cursor") {
            for (std::string_view list = *value; !list.empty();) {
                std::string_view position = take_item(&list, ',');
                const std::string of_node(take_item(&position, ':'));
                demand_parameter(!position.empty(), name, "the cursor of an earlier response");
                cursors[of_node] = position;
            }
        } else if (!name.empty()) {
            throw std::invalid_argument(str_cat("unknown parameter ", name));
        }
    }
    demand_parameter(bucket.find_first_of(":/") == bucket.npos, "bucket", "a name without s3:// or a key");
    demand_parameter(api.empty() || lists_word("s3 search etcd http native", api), "api",
                     "s3, search, etcd, http or native");
    demand_parameter(address.empty() || is_client_address(address), "address", "an IP address");
    path = redact_secrets(path);  // As the records are.
}

bool RequestQuery::wants_routine() const {
    return !is_brief || wants_all || !id.empty() || !path.empty() || !status.empty() || !bucket.empty() ||
           !operation.empty();
}

bool RequestQuery::matches(const LoggedRequest& request) const {
    return (wants_routine() || !request.is_routine()) &&
           (id.empty() || equals_any_case(id, request.id) || equals_any_case(id, request.trace_id)) &&
           (user.empty() || user == request.user || (user == "-" && request.user.empty())) &&
           (bucket.empty() || bucket == request.bucket) && (api.empty() || api == request.api) &&
           (operation.empty() || equals_any_case(operation, request.operation)) && has_path(request, path) &&
           request.duration_us / 1000 >= min_ms && (status.empty() || has_status(request, status)) &&
           (address.empty() || address == request.address || address == Guest(request.address, false).source);
}

}  // namespace sandstore::requests
