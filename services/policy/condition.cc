#include "services/policy/condition.h"

#include <algorithm>

#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/policy/arn.h"

namespace sandstore {

namespace {

enum class Compares : uint8_t { kText, kPattern, kBool, kBytes, kArn, kNumber, kMoment, kAddress, kPresence };
// What the request's value must be, compared with the policy's, for numbers and moments.
enum Order : uint8_t { kLess = 1, kEqual = 2, kGreater = 4 };

constexpr std::string_view kForAllValues = "ForAllValues:";
constexpr std::string_view kForAnyValue = "ForAnyValue:";
constexpr std::string_view kIfExists = "IfExists";

}  // namespace

struct ConditionOperator {
    std::string_view name;
    Compares compares;
    bool negated = false;
    bool any_case = false;
    uint8_t order = kEqual;
};

namespace {

constexpr ConditionOperator kOperators[] = {
    {"StringEquals", Compares::kText},
    {"StringNotEquals", Compares::kText, true},
    {"StringEqualsIgnoreCase", Compares::kText, false, true},
    {"StringNotEqualsIgnoreCase", Compares::kText, true, true},
    {"StringLike", Compares::kPattern},
    {"StringNotLike", Compares::kPattern, true},
    {"NumericEquals", Compares::kNumber},
    {"NumericNotEquals", Compares::kNumber, true},
    {"NumericLessThan", Compares::kNumber, false, false, kLess},
    {"NumericLessThanEquals", Compares::kNumber, false, false, kLess | kEqual},
    {"NumericGreaterThan", Compares::kNumber, false, false, kGreater},
    {"NumericGreaterThanEquals", Compares::kNumber, false, false, kGreater | kEqual},
    {"DateEquals", Compares::kMoment},
    {"DateNotEquals", Compares::kMoment, true},
    {"DateLessThan", Compares::kMoment, false, false, kLess},
    {"DateLessThanEquals", Compares::kMoment, false, false, kLess | kEqual},
    {"DateGreaterThan", Compares::kMoment, false, false, kGreater},
    {"DateGreaterThanEquals", Compares::kMoment, false, false, kGreater | kEqual},
    {"Bool", Compares::kBool, false, true},
    {"BinaryEquals", Compares::kBytes},
    {"IpAddress", Compares::kAddress},
    {"NotIpAddress", Compares::kAddress, true},
    {"ArnEquals", Compares::kArn},
    {"ArnLike", Compares::kArn},
    {"ArnNotEquals", Compares::kArn, true},
    {"ArnNotLike", Compares::kArn, true},
    {"Null", Compares::kPresence},
};

std::string operator_names() {
    std::string names;
    for (const ConditionOperator& known : kOperators) str_append(&names, names.empty() ? "" : ", ", known.name);
    return names;
}

// What a value must look like, to complete "... must be".
std::string_view expected_value(Compares compares) {
    switch (compares) {
        case Compares::kBool:
        case Compares::kPresence:
            return "true or false";
        case Compares::kBytes:
            return "base64";
        case Compares::kNumber:
            return "a number like 10 or 2.5";
        case Compares::kMoment:
            return "a date like 2026-08-15T07:30:00Z, or a Unix timestamp";
        case Compares::kAddress:
            return "an address like 203.0.113.7 or a range like 203.0.113.0/24 or 2001:db8::/32";
        default:
            return "an ARN like arn:aws:s3:::photos/*, with six parts";
    }
}

bool is_in_order(const Quantity& value, const Quantity& bound, uint8_t order) {
    return (order & (value < bound ? kLess : value == bound ? kEqual : kGreater)) != 0;
}

// JSON's numbers and true and false may stand without quotation marks.
std::optional<std::string> text_of(const Json::Value& value) {
    if (value.isString()) return value.asString();
    if (value.isBool()) return str_cat(value.asBool());
    if (value.isInt64()) return str_cat(value.asInt64());
    if (value.isUInt64()) return str_cat(value.asUInt64());
    if (value.isDouble()) return str_cat(value.asDouble());
    return std::nullopt;
}

}  // namespace

std::optional<Condition> Condition::parse(std::string_view name, std::string_view key, const Json::Value& values,
                                          bool variables, std::string* error) {
    Condition condition;
    if (!condition.read_name(name, error)) return std::nullopt;
    condition.key_ = lower_case(key);
    if (key.find(':') == std::string_view::npos || key.find_first_of(" *?$") != std::string_view::npos) {
        *error = str_cat("\"", one_line(key), "\" is not a valid condition key; examples: aws:SourceIp, s3:prefix");
        return std::nullopt;
    }
    const bool is_list = values.isArray();
    if (is_list && values.empty()) {
        *error = str_cat(name, " has no value for ", key, ": expected a value or a list of values");
        return std::nullopt;
    }
    for (Json::ArrayIndex i = 0; i < (is_list ? values.size() : 1); ++i) {
        const std::optional<std::string> text = text_of(is_list ? values[i] : values);
        if (!text) {
            *error = str_cat("the values of ", key, " in ", name, " must be strings, numbers or booleans");
            return std::nullopt;
        }
        std::optional<Operand> operand = condition.read_value(*text, variables, error);
        if (!operand) return std::nullopt;
        condition.operands_.push_back(std::move(*operand));
        if (condition.key_ == "aws:username" || condition.key_ == "aws:principalarn")
            condition.user_values_.push_back(*text);
    }
    return condition;
}

bool Condition::read_name(std::string_view name, std::string* error) {
    const std::string_view whole = name;
    if (name.starts_with(kForAllValues)) which_ = Which::kAll;
    if (name.starts_with(kForAnyValue)) which_ = Which::kAny;
    if (which_ != Which::kOnly) name.remove_prefix(name.find(':') + 1);
    if_exists_ = name.ends_with(kIfExists);
    if (if_exists_) name.remove_suffix(kIfExists.size());
    const auto* found = std::ranges::find(kOperators, name, &ConditionOperator::name);
    if (found == std::end(kOperators)) {
        *error =
            str_cat("\"", one_line(whole), "\" is not a valid condition operator; expected one of ", operator_names(),
                    " (all but Null accept the suffix IfExists and the prefix ForAllValues: or ForAnyValue:)");
        return false;
    }
    operator_ = found;
    if (found->compares == Compares::kPresence && whole != name) {
        *error = str_cat("the Null operator takes no prefix or suffix: ", whole);
        return false;
    }
    return true;
}

std::optional<Condition::Operand> Condition::read_value(const std::string& value, bool variables,
                                                        std::string* error) const {
    const Compares compares = operator_->compares;
    const auto text = [&](std::string_view plain) {
        return TextPattern::parse(plain, {false, false, operator_->any_case}, error);
    };
    *error = str_cat("the value of ", key_, " in ", operator_->name, " must be ", expected_value(compares), ", not \"",
                     one_line(value), "\"");
    switch (compares) {
        case Compares::kText:
        case Compares::kPattern:
            return TextPattern::parse(value, {compares == Compares::kPattern, variables, operator_->any_case}, error);
        case Compares::kBool:
        case Compares::kPresence:
            if (const std::string lower = lower_case(value); lower == "true" || lower == "false") return text(lower);
            return std::nullopt;
        case Compares::kBytes:
            if (const std::optional<std::string> bytes = base64_decode(value)) return text(*bytes);
            return std::nullopt;
        case Compares::kNumber:
            return parse_number(value);
        case Compares::kMoment:
            return parse_moment(value);
        case Compares::kAddress:
            return AddressRange::parse(value);
        case Compares::kArn:
            break;
    }
    std::vector<TextPattern> patterns;
    for (const std::string_view part : arn_parts(value, variables)) {
        std::optional<TextPattern> pattern = TextPattern::parse(part, {true, variables, false}, error);
        if (!pattern) return std::nullopt;
        patterns.push_back(std::move(*pattern));
    }
    if (patterns.size() != kArnParts) return std::nullopt;
    return patterns;
}

bool Condition::is_negated() const {
    return operator_->negated;
}

void Condition::add_keys(std::vector<std::string>* keys) const {
    keys->push_back(key_);
    for (const Operand& operand : operands_) {
        if (const auto* pattern = std::get_if<TextPattern>(&operand)) pattern->add_required_keys(keys);
        if (const auto* parts = std::get_if<std::vector<TextPattern>>(&operand)) {
            for (const TextPattern& part : *parts) part.add_required_keys(keys);
        }
    }
}

bool Condition::holds(const RequestContext& context, bool in_deny) const {
    const RequestContext::Values* values = context.find(key_);
    if (operator_->compares == Compares::kPresence) return holds_for(values == nullptr ? "true" : "false", context);
    const auto fits = [&](const std::string& value) { return holds_for(value, context); };
    if (which_ == Which::kAll) {  // Values that are all empty count as none.
        return values == nullptr || std::ranges::all_of(*values, fits) ||
               std::ranges::all_of(*values, &std::string::empty);
    }
    if (values == nullptr) return which_ == Which::kOnly && (if_exists_ || operator_->negated);
    if (which_ == Which::kAny || in_deny) return std::ranges::any_of(*values, fits);
    return values->size() == 1 && fits(values->front());
}

// A value that is none of its kind ("abc" as a number) matches nothing.
bool Condition::holds_for(const std::string& value, const RequestContext& context) const {
    const auto any = [this](const auto& matches) { return std::ranges::any_of(operands_, matches); };
    bool matches = false;
    switch (operator_->compares) {
        case Compares::kNumber:
        case Compares::kMoment: {
            const bool is_number = operator_->compares == Compares::kNumber;
            const std::optional<Quantity> quantity = is_number ? parse_number(value) : parse_moment(value);
            matches = quantity && any([&](const Operand& operand) {
                          return is_in_order(*quantity, std::get<Quantity>(operand), operator_->order);
                      });
            break;
        }
        case Compares::kAddress: {
            const std::optional<AddressRange> address = AddressRange::parse(value);
            matches = address &&
                      any([&](const Operand& operand) { return std::get<AddressRange>(operand).contains(*address); });
            break;
        }
        case Compares::kArn: {
            const std::vector<std::string_view> parts = arn_parts(value, false);
            matches = any([&](const Operand& operand) {
                return std::ranges::equal(
                    std::get<std::vector<TextPattern>>(operand), parts,
                    [&](const TextPattern& pattern, std::string_view part) { return pattern.matches(part, context); });
            });
            break;
        }
        default:
            matches =
                any([&](const Operand& operand) { return std::get<TextPattern>(operand).matches(value, context); });
    }
    return matches != operator_->negated;
}

}  // namespace sandstore
