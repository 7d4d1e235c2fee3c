// One condition of a statement: an operator, a key of the request, and the values that are compared with its.
//
//   "StringLike": {"s3:prefix": ["home/", "home/${aws:username}/*"]}
//
// One of the policy's values is enough. When the request lacks the key, operators that say Not hold and the others do
// not; with IfExists all hold. A key with several values is asked for with ForAllValues: (each of them; also when there
// is none) or ForAnyValue: (at least one, whatever IfExists says); without them no condition of an Allow holds for
// it, and a condition of a Deny holds if any value fits, so that an added value never gets around the Deny.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "services/policy/condition_values.h"
#include "services/policy/request_context.h"
#include "services/policy/text_pattern.h"

namespace sandstore {

struct ConditionOperator;  // A row of the table in condition.cc.

class Condition {
 public:
    // `name` as in the example, with all that belongs to it. Without `variables` a ${...} is a text like others.
    // Nothing, and a sentence in *error, when it is not understood.
    static std::optional<Condition> parse(std::string_view name, std::string_view key, const Json::Value& values,
                                          bool variables, std::string* error);

    bool holds(const RequestContext& context, bool in_deny = false) const;

    const std::string& key() const { return key_; }  // In lower case.
    bool is_negated() const;                         // The operator has "Not" in its name.
    // The policy's values if the key is aws:username or aws:PrincipalArn; otherwise empty.
    const std::vector<std::string>& user_values() const { return user_values_; }
    // Appends key() and the keys of the variables that its values require.
    void add_keys(std::vector<std::string>* keys) const;

 private:
    enum class Which : uint8_t { kOnly, kAll, kAny };
    // An ARN is six texts with colons between them, each compared alone.
    using Operand = std::variant<TextPattern, std::vector<TextPattern>, Quantity, AddressRange>;

    bool read_name(std::string_view name, std::string* error);
    std::optional<Operand> read_value(const std::string& value, bool variables, std::string* error) const;
    bool holds_for(const std::string& value, const RequestContext& context) const;

    const ConditionOperator* operator_ = nullptr;
    Which which_ = Which::kOnly;
    bool if_exists_ = false;
    std::string key_;  // In lower case.
    std::vector<Operand> operands_;
    std::vector<std::string> user_values_;
};

}  // namespace sandstore
