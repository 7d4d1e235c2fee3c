// Documents that are not allowed, and what is said about them.
#include "services/policy/policy.h"

#include "access_kit.h"

namespace sandstore {
namespace {

std::string refusal(std::string_view document, PolicyKind kind = PolicyKind::kEither) {
    std::string error;
    EXPECT_FALSE(parse_policy(document, kind, &error)) << document;
    return error;
}

// Of a document whose second statement has these elements.
std::string refused(std::string_view elements, PolicyKind kind = PolicyKind::kEither) {
    constexpr std::string_view kFirst = R"({"Effect": "Allow", "Action": "*", "Resource": "*"}, )";
    const std::string error = refusal(document_of(str_cat(kFirst, "{", elements, "}")), kind);
    constexpr std::string_view kPrefix = "statement 2: ";
    EXPECT_TRUE(error.starts_with(kPrefix)) << error;
    return error.substr(std::min(kPrefix.size(), error.size()));
}

std::string refused_condition(std::string_view condition) {
    return refused(str_cat(R"("Effect": "Allow", "Action": "*", "Resource": "*", "Condition": )", condition));
}

TEST(PolicyDocument, one_statement_may_stand_alone_and_values_too) {
    const Policy policy = policy_of(R"({"Id": "one", "Statement":
        {"Sid": "A", "Effect": "Deny", "Action": "s3:*", "Resource": "*"}})");
    EXPECT_EQ(policy.name, "one");
    ASSERT_EQ(policy.statements.size(), 1u);
    EXPECT_EQ(policy.statements[0].label(), R"(statement 1 ("A"))");
    EXPECT_TRUE(policy.statements[0].denies);
}

TEST(PolicyDocument, the_document_itself) {
    EXPECT_TRUE(refusal("").starts_with("not JSON: "));
    EXPECT_TRUE(refusal("{").starts_with("not JSON: "));
    EXPECT_EQ(refusal("[]"), R"(a policy must be a JSON object: {"Version": "2012-10-17", "Statement": [...]})");
    EXPECT_EQ(refusal(R"({"Statement": [], "Statment": []})"),
              R"(unknown element "Statment": expected one of Version, Id, Statement)");
    EXPECT_EQ(refusal(R"({"Version": "2012-10-18", "Statement": []})"),
              R"(Version must be "2012-10-17" or "2008-10-17")");
    EXPECT_EQ(refusal(R"({"Version": "2012-10-17"})"),
              "Statement is required and must be an object or a list of objects");
    EXPECT_EQ(refusal(R"({"Id": 7, "Statement": []})"), "Id must be a string");
    EXPECT_EQ(refusal(std::string(20481, ' ')), "the policy has 20481 bytes: at most 20480 are allowed");
}

TEST(PolicyDocument, a_key_that_stands_twice) {
    const std::string error = refusal(R"({"Statement": {"Effect": "Allow", "Effect": "Deny"}})");
    EXPECT_TRUE(error.starts_with("not JSON: Line 1, Column ")) << error;
    EXPECT_TRUE(error.ends_with("Duplicate key: 'Effect'")) << error;
    EXPECT_EQ(refused_condition(R"({"StringLike": {"s3:prefix": "a", "S3:Prefix": "b"}})"),
              R"(StringLike has the key "s3:prefix" twice (condition keys are case-insensitive))");
}

TEST(PolicyDocument, elements_of_a_statement) {
    EXPECT_EQ(refusal(R"({"Statement": ["Allow"]})"), "statement 1: must be an object");
    EXPECT_EQ(refused(R"("Efect": "Allow")"), R"(unknown element "Efect": expected one of Sid, Effect, Principal, )"
                                              "NotPrincipal, Action, NotAction, Resource, NotResource, Condition");
    EXPECT_EQ(refused(R"("Action": "*", "Resource": "*")"), R"(Effect is missing: expected "Allow" or "Deny")");
    EXPECT_EQ(refused(R"("Effect": "allow", "Action": "*", "Resource": "*")"),
              R"(Effect is invalid: expected "Allow" or "Deny")");
    EXPECT_EQ(refused(R"("Effect": "Allow", "Resource": "*")"),
              "has neither Action nor NotAction: exactly one is required");
    EXPECT_EQ(refused(R"("Effect": "Allow", "Action": "*", "NotAction": "s3:*", "Resource": "*")"),
              "has both Action and NotAction: exactly one is required");
    EXPECT_EQ(refused(R"("Effect": "Allow", "Action": "*")"),
              "has neither Resource nor NotResource: exactly one is required");
    EXPECT_EQ(refused(R"("Effect": "Allow", "Action": [], "Resource": "*")"),
              "Action must be a string or a non-empty list of strings");
    EXPECT_EQ(refused(R"("Effect": "Allow", "Action": ["s3:*", 7], "Resource": "*")"),
              "Action must be a string or a list of strings");
    EXPECT_EQ(refused(R"("Sid": 7, "Effect": "Allow", "Action": "*", "Resource": "*")"), "Sid must be a string");
    EXPECT_EQ(refused(R"("Sid": null, "Effect": "Allow", "Action": "*", "Resource": "*")"), "Sid must be a string");
}

TEST(PolicyDocument, a_statement_is_named_by_its_sid) {
    EXPECT_EQ(refusal(document_of(R"({"Sid": "Own", "Effect": "Allow", "Action": "*"})")),
              R"(statement 1 ("Own"): has neither Resource nor NotResource: exactly one is required)");
    constexpr std::string_view kOwn = R"({"Sid": "Own", "Effect": "Allow", "Action": "*", "Resource": "*"})";
    EXPECT_EQ(refusal(document_of(str_cat(kOwn, ",", kOwn))),
              R"(statement 2 ("Own"): duplicate Sid: each statement's Sid must be unique)");
    EXPECT_EQ(refusal(document_of(R"({"Sid": "a\nb"})")).find('\n'), std::string::npos);
}

TEST(PolicyDocument, actions_and_resources) {
    for (const char* wrong : {"GetObject", "s3:", ":Get", "s3: GetObject", "s3*", "s3:${aws:username}", ""}) {
        EXPECT_EQ(refused(str_cat(R"("Effect": "Allow", "Resource": "*", "Action": ")", wrong, "\"")),
                  str_cat("\"", wrong, "\" is not a valid action; examples: s3:GetObject, s3:Get*, *"));
    }
    for (const char* wrong : {"photos/*", "arn:aws:s3:photos", "arn:aws:s3:::", "", "urn:aws:s3:::photos"}) {
        EXPECT_EQ(refused(str_cat(R"("Effect": "Allow", "Action": "*", "Resource": ")", wrong, "\"")),
                  str_cat("\"", wrong, "\" is not a valid resource; examples: arn:aws:s3:::photos/*, *"));
    }
    EXPECT_EQ(refused(R"("Effect": "Allow", "Action": "*", "Resource": "arn:aws:${aws:username}:::a")"),
              R"("arn:aws:${aws:username}:::a" has a variable before its fifth colon: variables are allowed only in )"
              R"(the resource part of an ARN)");
    EXPECT_EQ(refused(R"("Effect": "Allow", "Action": "*", "Resource": "arn:aws:s3:::${aws:username")"),
              R"("${aws:username" is not a valid policy variable; examples: ${aws:username}, )"
              R"(${aws:username, 'nobody'}, ${*}, )"
              "${?} or ${$}");
}

TEST(PolicyDocument, principals) {
    EXPECT_EQ(refused(R"("Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*")", PolicyKind::kIdentity),
              "Principal and NotPrincipal are allowed only in resource policies; an identity policy applies to the "
              "user or group that it is attached to");
    const std::string none =
        refusal(document_of(R"({"Effect": "Allow", "Action": "*", "Resource": "*"})"), PolicyKind::kResource);
    EXPECT_EQ(none, "statement 1: has neither Principal nor NotPrincipal: exactly one is required");
}

TEST(PolicyDocument, whom_a_policy_may_name) {
    const auto refused_alone = [](std::string_view element, std::string_view effect = "Deny") {
        return refusal(
            document_of(str_cat(R"({"Action": "*", "Resource": "*", "Effect": ")", effect, "\", ", element, "}")));
    };
    EXPECT_EQ(refused_alone(R"("Principal": "ada")"), R"(statement 1: Principal must be "*" or {"AWS": ...})");
    EXPECT_EQ(refused_alone(R"("Principal": {"Service": "s3"})"),
              R"(statement 1: Principal must be "*" or {"AWS": ...})");
    for (const char* wrong : {"arn:aws:iam:::user/*", "arn:aws:iam::*:root", "ada", "arn:aws:iam::12:user/ada", "**"}) {
        EXPECT_EQ(refused_alone(str_cat(R"("Principal": {"AWS": ")", wrong, "\"}")),
                  str_cat("statement 1: \"", wrong,
                          "\" is not a valid principal: expected an ARN like arn:aws:iam:::user/ada without ",
                          "wildcards, or * for everyone"));
    }
    EXPECT_EQ(refused_alone(R"("NotPrincipal": {"AWS": "arn:aws:iam:::user/ada"})", "Allow"),
              "statement 1: NotPrincipal is allowed only with Deny: with Allow it would grant access to everyone else");
}

TEST(PolicyDocument, conditions) {
    EXPECT_EQ(refused_condition(R"("s3:prefix")"),
              R"(Condition must be an object like {"StringLike": {"s3:prefix": "home/*"}})");
    EXPECT_EQ(refused_condition(R"({"StringLike": "home"})"),
              R"("StringLike" in Condition must be an object like {"StringLike": {"s3:prefix": "home/*"}})");
    const std::string unknown = refused_condition(R"({"StringIs": {"s3:prefix": "a"}})");
    EXPECT_TRUE(unknown.starts_with(R"("StringIs" is not a valid condition operator; expected one of StringEquals, )"))
        << unknown;
    for (const char* wrong :
         {"stringequals", "ForAllValues:", "ForEachValue:StringLike", "IfExists", "StringLikeIfExistsIfExists"}) {
        EXPECT_NE(refused_condition(str_cat("{\"", wrong, R"(": {"s3:prefix": "a"}})"))
                      .find("is not a valid condition operator"),
                  std::string::npos)
            << wrong;
    }
    EXPECT_EQ(refused_condition(R"({"NullIfExists": {"s3:prefix": true}})"),
              "the Null operator takes no prefix or suffix: NullIfExists");
    EXPECT_EQ(refused_condition(R"({"StringLike": {"prefix": "a"}})"),
              R"("prefix" is not a valid condition key; examples: aws:SourceIp, s3:prefix)");
    EXPECT_EQ(refused_condition(R"({"StringLike": {"s3:prefix": []}})"),
              "StringLike has no value for s3:prefix: expected a value or a list of values");
    EXPECT_EQ(refused_condition(R"({"StringLike": {"s3:prefix": [null]}})"),
              "the values of s3:prefix in StringLike must be strings, numbers or booleans");
}

TEST(PolicyDocument, values_of_conditions) {
    struct Case {
        std::string_view name;
        std::string_view value;
        std::string_view expected;
    };
    constexpr std::string_view kNumber = "a number like 10 or 2.5";
    constexpr std::string_view kDate = "a date like 2026-08-15T07:30:00Z, or a Unix timestamp";
    constexpr std::string_view kAddress = "an address like 203.0.113.7 or a range like 203.0.113.0/24 or 2001:db8::/32";
    constexpr std::string_view kArn = "an ARN like arn:aws:s3:::photos/*, with six parts";
    constexpr Case kCases[] = {
        {"Bool", "yes", "true or false"},
        {"Bool", "${aws:SecureTransport}", "true or false"},
        {"Null", "1", "true or false"},
        {"NumericEquals", "ten", kNumber},
        {"NumericEquals", "1,5", kNumber},
        {"NumericEquals", "1.", kNumber},
        {"NumericEquals", "", kNumber},
        {"NumericEquals", "1234567890123456789", kNumber},
        {"DateLessThan", "2026-13-01", kDate},
        {"DateLessThan", "2026-02-29", kDate},
        {"DateLessThan", "2026-08-15T24:00Z", kDate},
        {"DateLessThan", "2026-08-15T07:30:00 UTC", kDate},
        {"DateLessThan", "15.8.2026", kDate},
        {"IpAddress", "203.0.113.*", kAddress},
        {"IpAddress", "203.0.113.256", kAddress},
        {"IpAddress", "203.0.113.07", kAddress},
        {"IpAddress", "203.0.113.0/33", kAddress},
        {"IpAddress", "203.0.113.0/", kAddress},
        {"IpAddress", "1::2::3", kAddress},
        {"IpAddress", "1:2:3:4:5:6:7", kAddress},
        {"IpAddress", "1:2:3:4:5:6:7:8:9", kAddress},
        {"IpAddress", "2001:db8::/129", kAddress},
        {"IpAddress", ":1", kAddress},
        {"BinaryEquals", "a", "base64"},
        {"ArnLike", "photos", kArn},
    };
    for (const Case& test : kCases) {
        EXPECT_EQ(refused_condition(str_cat("{\"", test.name, R"(": {"k:a": ")", test.value, "\"}}")),
                  str_cat("the value of k:a in ", test.name, " must be ", test.expected, ", not \"", test.value, "\""));
    }
}

}  // namespace
}  // namespace sandstore
