#include "services/policy/request_context.h"

#include <algorithm>

namespace sandstore {

std::string lower_case(std::string_view text) {
    std::string lower(text);
    std::ranges::transform(lower, lower.begin(),
                           [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; });
    return lower;
}

void RequestContext::add(std::string_view key, std::string value) {
    values_[lower_case(key)].push_back(std::move(value));
}

void RequestContext::add_all(const RequestContext& other) {
    for (const auto& [key, values] : other.values_) {
        Values& own = values_[key];
        own.insert(own.end(), values.begin(), values.end());
    }
}

void RequestContext::replace_with(const RequestContext& other) {
    for (const auto& [key, values] : other.values_) values_[key] = values;
}

const RequestContext::Values* RequestContext::find(std::string_view key) const {
    const auto found = values_.find(key);
    return found == values_.end() ? nullptr : &found->second;
}

}  // namespace sandstore
