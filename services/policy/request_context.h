// What a request brings along for conditions and variables of policies: values by keys such as aws:SourceIp.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

std::string lower_case(std::string_view text);  // ASCII letters only.

class RequestContext {
 public:
    using Values = std::vector<std::string>;

    // One more value of the key, which may be written in any case. Most keys have one: conditions without ForAllValues
    // or ForAnyValue never hold for a key that has several.
    void add(std::string_view key, std::string value);
    void add_all(const RequestContext& other);
    void replace_with(const RequestContext& other);  // The values of each key that `other` has.
    // Null when the request has no such key. The key is in lower case here, as policies keep it.
    const Values* find(std::string_view key) const;

 private:
    std::map<std::string, Values, std::less<>> values_;
};

}  // namespace sandstore
