#include "services/policy/policy.h"

#include <algorithm>
#include <span>

#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/policy/arn.h"
#include "services/policy/principal.h"

namespace sandstore {

namespace {

constexpr std::string_view kVersionWithVariables = "2012-10-17";
constexpr std::string_view kVersionWithout = "2008-10-17";
constexpr std::string_view kDocumentElements[] = {"Version", "Id", "Statement"};
constexpr std::string_view kStatementElements[] = {"Sid",       "Effect",   "Principal",   "NotPrincipal", "Action",
                                                   "NotAction", "Resource", "NotResource", "Condition"};

std::string in_quotes(std::string_view text) {
    return str_cat("\"", one_line(text), "\"");
}

// Empty when all members are known.
std::string unknown_element(const Json::Value& object, std::span<const std::string_view> known) {
    for (const std::string& name : object.getMemberNames()) {
        if (std::ranges::find(known, name) != known.end()) continue;
        std::string names;
        for (const std::string_view element : known) str_append(&names, names.empty() ? "" : ", ", element);
        return str_cat("unknown element ", in_quotes(name), ": expected one of ", names);
    }
    return "";
}

// What is wrong with an action or a resource; empty when nothing is.
std::string wrong_action(const std::string& action) {
    const size_t colon = action.find(':');
    const bool is_named = colon != 0 && colon != std::string::npos && colon + 1 < action.size();
    const bool is_plain = std::ranges::all_of(action, [](char c) {
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
               std::string_view(":*?-_").find(c) != std::string_view::npos;
    });
    if (action == "*" || (is_named && is_plain)) return "";
    return str_cat(in_quotes(action), " is not a valid action; examples: s3:GetObject, s3:Get*, *");
}

std::string wrong_resource(const std::string& resource, bool variables) {
    if (resource == "*") return "";
    const std::vector<std::string_view> parts = arn_parts(resource, variables);
    if (parts.size() != kArnParts || parts[0] != "arn" || parts.back().empty()) {
        return str_cat(in_quotes(resource), " is not a valid resource; examples: arn:aws:s3:::photos/*, *");
    }
    const size_t name_at = resource.size() - parts.back().size();
    if (!variables || resource.find("${") >= name_at) return "";
    return str_cat(in_quotes(resource),
                   " has a variable before its fifth colon: variables are allowed only in the resource part of an ARN");
}

// Reads one statement. What fails says why in `error`, without naming the statement.
class StatementReader {
 public:
    StatementReader(const Json::Value& json, PolicyKind kind, bool variables, PolicyStatement* statement,
                    std::string* error)
        : json_(json), kind_(kind), variables_(variables), statement_(*statement), error_(*error) {}

    bool read() {
        error_ = unknown_element(json_, kStatementElements);
        return error_.empty() && read_effect() && read_principals() && read_patterns("Action", &statement_.actions) &&
               read_patterns("Resource", &statement_.resources) && read_conditions();
    }

 private:
    bool fail(std::string why) {
        error_ = std::move(why);
        return false;
    }

    // Which of "Action" and "NotAction" there is; empty, with the error, when it is not exactly one.
    std::string one_of_two(const std::string& name) {
        const std::string negated = str_cat("Not", name);
        const bool has_both = json_.isMember(name) && json_.isMember(negated);
        if (!has_both && json_.isMember(name)) return name;
        if (!has_both && json_.isMember(negated)) return negated;
        fail(str_cat(has_both ? "has both " : "has neither ", name, has_both ? " and " : " nor ", negated,
                     ": exactly one is required"));
        return "";
    }

    // A text, or a list of them that is not empty.
    bool read_texts(const Json::Value& json, std::string_view element, std::vector<std::string>* texts) {
        if (json.isString()) texts->push_back(json.asString());
        for (const Json::Value& item : json.isArray() ? json : Json::Value(Json::arrayValue)) {
            if (!item.isString()) return fail(str_cat(element, " must be a string or a list of strings"));
            texts->push_back(item.asString());
        }
        return !texts->empty() || fail(str_cat(element, " must be a string or a non-empty list of strings"));
    }

    bool read_effect() {
        const Json::Value& effect = json_["Effect"];
        statement_.denies = effect == "Deny";
        if (statement_.denies || effect == "Allow") return true;
        return fail(
            str_cat(effect.isNull() ? "Effect is missing" : "Effect is invalid", ": expected \"Allow\" or \"Deny\""));
    }

    bool read_principals() {
        const bool has_some = json_.isMember("Principal") || json_.isMember("NotPrincipal");
        if (kind_ == PolicyKind::kIdentity) {
            return !has_some || fail(
                                    "Principal and NotPrincipal are allowed only in resource policies; an identity "
                                    "policy applies to the user or group that it is attached to");
        }
        const std::string name = one_of_two("Principal");
        if (name.empty()) return false;
        statement_.not_principals = name != "Principal";
        if (statement_.not_principals && !statement_.denies) {
            return fail("NotPrincipal is allowed only with Deny: with Allow it would grant access to everyone else");
        }
        const Json::Value& json = json_[name];
        std::vector<std::string> texts;
        if (json == "*") {
            texts.push_back("*");
        } else if (!json.isObject() || json.size() != 1 || !json.isMember("AWS")) {
            return fail(str_cat(name, " must be \"*\" or {\"AWS\": ...}"));
        } else if (!read_texts(json["AWS"], name, &texts)) {
            return false;
        }
        for (const std::string& text : texts) {
            statement_.principals.push_back(canonical_principal(text));
            if (!statement_.principals.back().empty()) continue;
            return fail(str_cat(in_quotes(text),
                                " is not a valid principal: expected an ARN like arn:aws:iam:::user/ada without ",
                                "wildcards, or * for everyone"));
        }
        return true;
    }

    bool read_patterns(const std::string& element, PatternList* list) {
        const std::string name = one_of_two(element);
        std::vector<std::string> texts;
        if (name.empty() || !read_texts(json_[name], name, &texts)) return false;
        const bool is_action = element == "Action";
        list->negated = name != element;
        for (const std::string& text : texts) {
            std::string wrong = is_action ? wrong_action(text) : wrong_resource(text, variables_);
            if (!wrong.empty()) return fail(std::move(wrong));
            const TextPattern::Rules rules = {true, variables_ && !is_action, is_action};
            std::optional<TextPattern> pattern = TextPattern::parse(text, rules, &error_);
            if (!pattern) return false;
            list->patterns.push_back(std::move(*pattern));
        }
        list->texts = std::move(texts);
        return true;
    }

    bool read_conditions() {
        const Json::Value& json = json_["Condition"];
        constexpr std::string_view kExpected = R"( must be an object like {"StringLike": {"s3:prefix": "home/*"}})";
        if (json_.isMember("Condition") && !json.isObject()) return fail(str_cat("Condition", kExpected));
        for (const std::string& name : json.getMemberNames()) {
            if (!json[name].isObject()) return fail(str_cat(in_quotes(name), " in Condition", kExpected));
            std::vector<std::string> keys;
            for (const std::string& key : json[name].getMemberNames()) {
                if (std::ranges::find(keys, lower_case(key)) != keys.end()) {
                    return fail(
                        str_cat(name, " has the key ", in_quotes(key), " twice (condition keys are case-insensitive)"));
                }
                keys.push_back(lower_case(key));
                std::optional<Condition> condition = Condition::parse(name, key, json[name][key], variables_, &error_);
                if (!condition) return false;
                statement_.conditions.push_back(std::move(*condition));
            }
        }
        return true;
    }

    const Json::Value& json_;
    const PolicyKind kind_;
    const bool variables_;
    PolicyStatement& statement_;
    std::string& error_;
};

// What is wrong with the document around its statements; empty when nothing is.
std::string wrong_document(const Json::Value& json) {
    if (!json.isObject()) return "a policy must be a JSON object: {\"Version\": \"2012-10-17\", \"Statement\": [...]}";
    if (std::string unknown = unknown_element(json, kDocumentElements); !unknown.empty()) return unknown;
    const Json::Value& version = json["Version"];
    if (json.isMember("Version") && version != std::string(kVersionWithVariables) &&
        version != std::string(kVersionWithout)) {
        return str_cat("Version must be \"", kVersionWithVariables, "\" or \"", kVersionWithout, "\"");
    }
    if (json.isMember("Id") && !json["Id"].isString()) return "Id must be a string";
    const Json::Value& statements = json["Statement"];
    if (!statements.isObject() && !statements.isArray())
        return "Statement is required and must be an object or a list of objects";
    return "";
}

bool has_principals(const Json::Value& statements) {
    return std::any_of(statements.begin(), statements.end(), [](const Json::Value& statement) {
        return statement.isObject() && (statement.isMember("Principal") || statement.isMember("NotPrincipal"));
    });
}

}  // namespace

std::string PolicyStatement::label() const {
    return sid.empty() ? str_cat("statement ", number) : str_cat("statement ", number, " (", in_quotes(sid), ")");
}

std::optional<Policy> parse_policy(std::string_view text, PolicyKind kind, std::string* error) {
    if (text.size() > kPolicyBytesMax) {
        *error = str_cat("the policy has ", text.size(), " bytes: at most ", kPolicyBytesMax, " are allowed");
        return std::nullopt;
    }
    const std::optional<Json::Value> json = parse_json(text, error);
    if (!json) return std::nullopt;
    *error = wrong_document(*json);
    if (!error->empty()) return std::nullopt;
    Json::Value statements = (*json)["Statement"];
    if (statements.isObject()) {
        statements = Json::Value(Json::arrayValue);
        statements.append((*json)["Statement"]);
    }
    if (kind == PolicyKind::kEither) kind = has_principals(statements) ? PolicyKind::kResource : PolicyKind::kIdentity;
    const bool variables = (*json)["Version"] == std::string(kVersionWithVariables);
    Policy policy = {.name = (*json)["Id"].asString(), .statements = {}};
    for (const Json::Value& item : statements) {
        PolicyStatement statement;
        statement.number = policy.statements.size() + 1;
        const bool has_sid = item.isObject() && item.isMember("Sid");
        if (has_sid && item["Sid"].isString()) statement.sid = item["Sid"].asString();
        if (!item.isObject()) {
            *error = "must be an object";
        } else if (has_sid && !item["Sid"].isString()) {
            *error = "Sid must be a string";
        } else if (!statement.sid.empty() && std::ranges::find(policy.statements, statement.sid,
                                                               &PolicyStatement::sid) != policy.statements.end()) {
            *error = "duplicate Sid: each statement's Sid must be unique";
        } else if (StatementReader(item, kind, variables, &statement, error).read()) {
            policy.statements.push_back(std::move(statement));
            continue;
        }
        *error = str_cat(statement.label(), ": ", *error);
        return std::nullopt;
    }
    return policy;
}

}  // namespace sandstore
