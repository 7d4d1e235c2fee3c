// When a condition holds. What is expected follows from AWS's documentation of the condition operators, and where that
// leaves a question open, from what AWS's policy simulator answers; not from the code.
#include "services/policy/condition.h"

#include "access_kit.h"

namespace sandstore {
namespace {

struct ConditionCase {
    std::string_view condition;
    std::string_view context;
    bool holds;
};

void check(std::span<const ConditionCase> cases) {
    for (const ConditionCase& test : cases) {
        const std::string elements = str_cat(R"("Action": "*", "Resource": "*", "Condition": {)", test.condition, "}");
        EXPECT_EQ(applies(elements, "s3:ListBucket", "arn:aws:s3:::photos", test.context), test.holds)
            << test.condition << " with " << test.context;
    }
}

TEST(Condition, texts) {
    constexpr ConditionCase kCases[] = {
        {R"("StringEquals": {"s3:prefix": "home"})", "s3:prefix=home", true},
        {R"("StringEquals": {"s3:prefix": "home"})", "s3:prefix=Home", false},
        {R"("StringEquals": {"s3:prefix": "home"})", "S3:Prefix=home", true},
        {R"("StringEquals": {"S3:PREFIX": "home"})", "s3:prefix=home", true},
        {R"("StringEquals": {"s3:prefix": "home*"})", "s3:prefix=home1", false},
        {R"("StringEquals": {"s3:prefix": "home*"})", "s3:prefix=home*", true},
        {R"("StringEquals": {"s3:prefix": ["a", "b"]})", "s3:prefix=b", true},
        {R"("StringEquals": {"s3:prefix": ["a", "b"]})", "s3:prefix=c", false},
        {R"("StringEquals": {"s3:prefix": ""})", "s3:prefix=", true},
        {R"("StringEquals": {"s3:prefix": ""})", "", false},
        {R"("StringNotEquals": {"s3:prefix": "home"})", "s3:prefix=home", false},
        {R"("StringNotEquals": {"s3:prefix": "home"})", "s3:prefix=other", true},
        {R"("StringNotEquals": {"s3:prefix": ["a", "b"]})", "s3:prefix=b", false},
        {R"("StringNotEquals": {"s3:prefix": ["a", "b"]})", "s3:prefix=c", true},
        {R"("StringEqualsIgnoreCase": {"s3:prefix": "home"})", "s3:prefix=HOME", true},
        {R"("StringEqualsIgnoreCase": {"s3:prefix": "home"})", "s3:prefix=hom", false},
        {R"("StringNotEqualsIgnoreCase": {"s3:prefix": "home"})", "s3:prefix=HOME", false},
        {R"("StringNotEqualsIgnoreCase": {"s3:prefix": "home"})", "s3:prefix=else", true},
        {R"("StringLike": {"s3:prefix": "home/*"})", "s3:prefix=home/a/b", true},
        {R"("StringLike": {"s3:prefix": "home/*"})", "s3:prefix=home", false},
        {R"("StringLike": {"s3:prefix": "home/*"})", "s3:prefix=Home/a", false},
        {R"("StringLike": {"s3:prefix": "h?me"})", "s3:prefix=hame", true},
        {R"("StringLike": {"s3:prefix": "home"})", "s3:prefix=home/a", false},
        {R"("StringNotLike": {"s3:prefix": "home/*"})", "s3:prefix=home/a", false},
        {R"("StringNotLike": {"s3:prefix": "home/*"})", "s3:prefix=a", true},
        {R"("StringLike": {"s3:prefix": ["", "home/", "home/${aws:username}/*"]})",
         "s3:prefix=home/ada/x; aws:username=ada", true},
        {R"("StringLike": {"s3:prefix": ["", "home/", "home/${aws:username}/*"]})",
         "s3:prefix=home/bob/x; aws:username=ada", false},
        {R"("StringEquals": {"s3:owner": "${aws:username}"})", "s3:owner=ada; aws:username=ada", true},
        {R"("StringEquals": {"s3:owner": "${aws:username}"})", "s3:owner=ada", false},
        {R"("StringNotEquals": {"s3:owner": "${aws:username}"})", "s3:owner=ada", true},
        {R"("StringLike": {"s3:owner": "${aws:username}"})", "s3:owner=bob; aws:username=*", false},
        {R"("StringEquals": {"s3:owner": "${aws:username, 'nobody'}"})", "s3:owner=nobody", true},
        {R"("StringLike": {"s3:prefix": "a${*}"})", "s3:prefix=ab", false},
        {R"("StringEqualsIgnoreCase": {"s3:owner": "${aws:username}"})", "s3:owner=ADA; aws:username=ada", true},
    };
    check(kCases);
}

TEST(Condition, numbers) {
    constexpr ConditionCase kCases[] = {
        {R"("NumericEquals": {"s3:max-keys": "10"})", "s3:max-keys=10", true},
        {R"("NumericEquals": {"s3:max-keys": 10})", "s3:max-keys=10.0", true},
        {R"("NumericEquals": {"s3:max-keys": 2.5})", "s3:max-keys=2.50", true},
        {R"("NumericEquals": {"s3:max-keys": "10"})", "s3:max-keys=11", false},
        {R"("NumericEquals": {"s3:max-keys": ["1", "2"]})", "s3:max-keys=2", true},
        {R"("NumericEquals": {"s3:size": "9007199254740993"})", "s3:size=9007199254740992", false},
        {R"("NumericNotEquals": {"s3:max-keys": "10"})", "s3:max-keys=10", false},
        {R"("NumericNotEquals": {"s3:max-keys": "10"})", "s3:max-keys=9", true},
        {R"("NumericLessThan": {"s3:max-keys": "10"})", "s3:max-keys=9", true},
        {R"("NumericLessThan": {"s3:max-keys": "10"})", "s3:max-keys=10", false},
        {R"("NumericLessThan": {"s3:max-keys": "10"})", "s3:max-keys=9.999", true},
        {R"("NumericLessThanEquals": {"s3:max-keys": "10"})", "s3:max-keys=10", true},
        {R"("NumericLessThanEquals": {"s3:max-keys": "10"})", "s3:max-keys=10.1", false},
        {R"("NumericGreaterThan": {"s3:max-keys": "10"})", "s3:max-keys=10", false},
        {R"("NumericGreaterThan": {"s3:max-keys": "-1.5"})", "s3:max-keys=-1.4", true},
        {R"("NumericGreaterThan": {"s3:max-keys": "-0.5"})", "s3:max-keys=0", true},
        {R"("NumericGreaterThanEquals": {"s3:max-keys": "10"})", "s3:max-keys=10", true},
        {R"("NumericGreaterThanEquals": {"s3:max-keys": "10"})", "s3:max-keys=9", false},
        {R"("NumericLessThan": {"s3:max-keys": "10"})", "s3:max-keys=few", false},
        {R"("NumericLessThan": {"s3:max-keys": "10"})", "", false},
        {R"("NumericNotEquals": {"s3:max-keys": "10"})", "", true},
    };
    check(kCases);
}

TEST(Condition, dates) {
    constexpr ConditionCase kCases[] = {
        {R"("DateEquals": {"aws:CurrentTime": "2026-08-15T07:30:00Z"})", "aws:CurrentTime=2026-08-15T07:30:00Z", true},
        {R"("DateEquals": {"aws:CurrentTime": "2026-08-15T07:30:00Z"})", "aws:CurrentTime=2026-08-15T09:30:00+02:00",
         true},
        {R"("DateEquals": {"aws:CurrentTime": "2026-08-15T07:30Z"})", "aws:CurrentTime=2026-08-15T07:30:00.000Z", true},
        {R"("DateEquals": {"aws:CurrentTime": "2026-08-15"})", "aws:CurrentTime=2026-08-15T00:00:00Z", true},
        {R"("DateEquals": {"aws:CurrentTime": "2026-08"})", "aws:CurrentTime=2026-08-01T00:00:00Z", true},
        {R"("DateEquals": {"aws:EpochTime": "1970-01-02"})", "aws:EpochTime=86400", true},
        {R"("DateEquals": {"aws:EpochTime": 951782400})", "aws:EpochTime=2000-02-29T00:00:00Z", true},
        {R"("DateNotEquals": {"aws:CurrentTime": "2026-08-15"})", "aws:CurrentTime=2026-08-16", true},
        {R"("DateNotEquals": {"aws:CurrentTime": "2026-08-15"})", "aws:CurrentTime=2026-08-15", false},
        {R"("DateLessThan": {"aws:CurrentTime": "2026-08-15"})", "aws:CurrentTime=2026-08-14T23:59:59.999Z", true},
        {R"("DateLessThan": {"aws:CurrentTime": "2026-08-15"})", "aws:CurrentTime=2026-08-15T00:00:00Z", false},
        {R"("DateLessThanEquals": {"aws:CurrentTime": "2026-08-15"})", "aws:CurrentTime=2026-08-15T00:00:00Z", true},
        {R"("DateGreaterThan": {"aws:TokenIssueTime": "2020-01-01T00:00:01Z"})",
         "aws:TokenIssueTime=2020-01-01T00:00:02Z", true},
        {R"("DateGreaterThan": {"aws:TokenIssueTime": "2020-01-01T00:00:01Z"})", "", false},
        {R"("DateGreaterThanEquals": {"aws:CurrentTime": "2026-08-15"})", "aws:CurrentTime=2026-08-15", true},
        {R"("DateGreaterThan": {"aws:CurrentTime": "2026-08-15"})", "aws:CurrentTime=soon", false},
        {R"("DateGreaterThan": {"aws:CurrentTime": "2026-01-01"}, "DateLessThan": {"aws:CurrentTime": "2027-01-01"})",
         "aws:CurrentTime=2026-08-15", true},
    };
    check(kCases);
}

TEST(Condition, addresses) {
    constexpr ConditionCase kCases[] = {
        {R"("IpAddress": {"aws:SourceIp": "203.0.113.0/24"})", "aws:SourceIp=203.0.113.255", true},
        {R"("IpAddress": {"aws:SourceIp": "203.0.113.0/24"})", "aws:SourceIp=203.0.114.0", false},
        {R"("IpAddress": {"aws:SourceIp": "203.0.113.7"})", "aws:SourceIp=203.0.113.7", true},
        {R"("IpAddress": {"aws:SourceIp": "203.0.113.7"})", "aws:SourceIp=203.0.113.8", false},
        {R"("IpAddress": {"aws:SourceIp": "203.0.113.7/24"})", "aws:SourceIp=203.0.113.200", true},
        {R"("IpAddress": {"aws:SourceIp": "10.0.0.0/9"})", "aws:SourceIp=10.127.0.1", true},
        {R"("IpAddress": {"aws:SourceIp": "10.0.0.0/9"})", "aws:SourceIp=10.128.0.1", false},
        {R"("IpAddress": {"aws:SourceIp": "0.0.0.0/0"})", "aws:SourceIp=8.8.8.8", true},
        {R"("IpAddress": {"aws:SourceIp": "0.0.0.0/0"})", "aws:SourceIp=2001:db8::1", false},
        {R"("IpAddress": {"aws:SourceIp": "::/0"})", "aws:SourceIp=8.8.8.8", false},
        {R"("IpAddress": {"aws:SourceIp": "2001:DB8:1234:5678::/64"})", "aws:SourceIp=2001:db8:1234:5678:1::9", true},
        {R"("IpAddress": {"aws:SourceIp": "2001:DB8:1234:5678::/64"})", "aws:SourceIp=2001:db8:1234:5679::1", false},
        {R"("IpAddress": {"aws:SourceIp": "2001:db8::1"})", "aws:SourceIp=2001:db8:0:0:0:0:0:1", true},
        {R"("IpAddress": {"aws:SourceIp": "2001:db8::1"})", "aws:SourceIp=2001:db8::2", false},
        {R"("IpAddress": {"aws:SourceIp": "203.0.113.0/24"})", "aws:SourceIp=::ffff:203.0.113.9", true},
        {R"("IpAddress": {"aws:SourceIp": ["203.0.113.0/24", "2001:db8::/32"]})", "aws:SourceIp=2001:db8:1::1", true},
        {R"("IpAddress": {"aws:SourceIp": "203.0.113.0/24"})", "", false},
        {R"("IpAddress": {"aws:SourceIp": "203.0.113.0/24"})", "aws:SourceIp=203.0.113", false},
        {R"("NotIpAddress": {"aws:SourceIp": "203.0.113.0/24"})", "aws:SourceIp=203.0.113.9", false},
        {R"("NotIpAddress": {"aws:SourceIp": "203.0.113.0/24"})", "aws:SourceIp=198.51.100.1", true},
        {R"("NotIpAddress": {"aws:SourceIp": ["203.0.113.0/24", "198.51.100.0/24"]})", "aws:SourceIp=198.51.100.1",
         false},
        {R"("NotIpAddress": {"aws:SourceIp": "203.0.113.0/24"})", "", true},
    };
    check(kCases);
}

TEST(Condition, arns_are_compared_part_by_part) {
    constexpr ConditionCase kCases[] = {
        {R"("ArnLike": {"aws:SourceArn": "arn:aws:sns:*:111122223333:finance*"})",
         "aws:SourceArn=arn:aws:sns:us-east-2:111122223333:finance-7", true},
        {R"("ArnLike": {"aws:SourceArn": "arn:aws:some:*:111122223333:finance/*"})",
         "aws:SourceArn=arn:aws:some:us-east-2:999999999999:store/abc:111122223333:finance/document.txt", false},
        {R"("StringLike": {"aws:SourceArn": "arn:aws:some:*:111122223333:finance/*"})",
         "aws:SourceArn=arn:aws:some:us-east-2:999999999999:store/abc:111122223333:finance/document.txt", true},
        {R"("ArnEquals": {"aws:SourceArn": "arn:aws:sns:*:*:topic"})", "aws:SourceArn=arn:aws:sns:eu:1:topic", true},
        {R"("ArnEquals": {"aws:SourceArn": "arn:aws:sns:*:*:topic"})", "aws:SourceArn=arn:aws:sns:eu:1:Topic", false},
        {R"("ArnLike": {"aws:SourceArn": "arn:aws:sns:::a*"})", "aws:SourceArn=arn:aws:sns:::a:b:c", true},
        {R"("ArnLike": {"aws:SourceArn": "arn:aws:sns:::*"})", "aws:SourceArn=topic", false},
        {R"("ArnLike": {"aws:PrincipalArn": "arn:aws:iam:::user/${aws:username}"})",
         "aws:PrincipalArn=arn:aws:iam:::user/ada; aws:username=ada", true},
        {R"("ArnNotLike": {"aws:SourceArn": "arn:aws:sns:*:*:a*"})", "aws:SourceArn=arn:aws:sns:eu:1:b", true},
        {R"("ArnNotEquals": {"aws:SourceArn": "arn:aws:sns:*:*:a*"})", "aws:SourceArn=arn:aws:sns:eu:1:a", false},
        {R"("ArnNotEquals": {"aws:SourceArn": "arn:aws:sns:*:*:a*"})", "", true},
        {R"("ArnEquals": {"aws:SourceArn": "arn:aws:sns:*:*:a*"})", "", false},
    };
    check(kCases);
}

TEST(Condition, true_false_bytes_and_keys_that_are_there) {
    constexpr ConditionCase kCases[] = {
        {R"("Bool": {"aws:SecureTransport": "true"})", "aws:SecureTransport=true", true},
        {R"("Bool": {"aws:SecureTransport": true})", "aws:SecureTransport=True", true},
        {R"("Bool": {"aws:SecureTransport": "false"})", "aws:SecureTransport=true", false},
        {R"("Bool": {"aws:SecureTransport": "false"})", "aws:SecureTransport=false", true},
        {R"("Bool": {"aws:SecureTransport": "false"})", "", false},
        {R"("BoolIfExists": {"aws:MultiFactorAuthPresent": "false"})", "", true},
        {R"("BinaryEquals": {"k:b": "QmluYXJ5VmFsdWVJbkJhc2U2NA=="})", "k:b=BinaryValueInBase64", true},
        {R"("BinaryEquals": {"k:b": "QmluYXJ5VmFsdWVJbkJhc2U2NA=="})", "k:b=binaryvalueinbase64", false},
        {R"("BinaryEquals": {"k:b": "Kg=="})", "k:b=anything", false},
        {R"("Null": {"aws:TokenIssueTime": "true"})", "", true},
        {R"("Null": {"aws:TokenIssueTime": "true"})", "aws:TokenIssueTime=2026-08-15", false},
        {R"("Null": {"aws:TokenIssueTime": "false"})", "aws:TokenIssueTime=2026-08-15", true},
        {R"("Null": {"aws:TokenIssueTime": false})", "", false},
        {R"("Null": {"s3:prefix": "false"})", "s3:prefix=", true},
    };
    check(kCases);
}

TEST(Condition, a_key_that_is_missing) {
    constexpr ConditionCase kCases[] = {
        {R"("StringEquals": {"k:a": "x"})", "", false},
        {R"("StringLike": {"k:a": "*"})", "", false},
        {R"("StringNotEquals": {"k:a": "x"})", "", true},
        {R"("StringNotLike": {"k:a": "*"})", "", true},
        {R"("StringEqualsIfExists": {"k:a": "x"})", "", true},
        {R"("StringEqualsIfExists": {"k:a": "x"})", "k:a=y", false},
        {R"("StringEqualsIfExists": {"k:a": "x"})", "k:a=x", true},
        {R"("StringNotEqualsIfExists": {"k:a": "x"})", "", true},
        {R"("StringNotEqualsIfExists": {"k:a": "x"})", "k:a=x", false},
        {R"("StringLikeIfExists": {"k:a": ["t1.*", "t2.*"]})", "k:a=t2.micro", true},
        {R"("StringLikeIfExists": {"k:a": ["t1.*", "t2.*"]})", "k:a=m3.large", false},
        {R"("IpAddressIfExists": {"aws:SourceIp": "10.0.0.0/8"})", "", true},
        {R"("NumericLessThanIfExists": {"k:a": "3"})", "", true},
        {R"("ArnLikeIfExists": {"aws:SourceArn": "arn:aws:sns:*:*:a*"})", "", true},
    };
    check(kCases);
}

TEST(Condition, keys_with_several_values) {
    constexpr ConditionCase kCases[] = {
        {R"("ForAllValues:StringEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=a; aws:TagKeys=b", true},
        {R"("ForAllValues:StringEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=a", true},
        {R"("ForAllValues:StringEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=a; aws:TagKeys=c", false},
        {R"("ForAllValues:StringEquals": {"aws:TagKeys": ["a", "b"]})", "", true},
        {R"("ForAllValues:StringEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=", true},
        {R"("ForAllValues:StringLike": {"aws:TagKeys": "key*"})", "aws:TagKeys=key1; aws:TagKeys=key2", true},
        {R"("ForAllValues:StringLike": {"aws:TagKeys": "key*"})", "aws:TagKeys=key1; aws:TagKeys=lock", false},
        {R"("ForAllValues:StringNotEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=c; aws:TagKeys=d", true},
        {R"("ForAllValues:StringNotEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=a; aws:TagKeys=c", false},
        {R"("ForAllValues:StringNotEquals": {"aws:TagKeys": ["a", "b"]})", "", true},
        {R"("ForAnyValue:StringEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=c; aws:TagKeys=b", true},
        {R"("ForAnyValue:StringEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=c; aws:TagKeys=d", false},
        {R"("ForAnyValue:StringEquals": {"aws:TagKeys": ["a", "b"]})", "", false},
        {R"("ForAnyValue:StringNotEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=a; aws:TagKeys=c", true},
        {R"("ForAnyValue:StringNotEquals": {"aws:TagKeys": ["a", "b"]})", "aws:TagKeys=a; aws:TagKeys=b", false},
        {R"("ForAnyValue:StringNotEquals": {"aws:TagKeys": ["a", "b"]})", "", false},
        {R"("ForAnyValue:StringEqualsIfExists": {"aws:TagKeys": "a"})", "", false},
        {R"("ForAllValues:StringEqualsIfExists": {"aws:TagKeys": "a"})", "", true},
        {R"("ForAllValues:StringEquals": {"aws:TagKeys": "a"}, "Null": {"aws:TagKeys": "false"})", "", false},
        {R"("ForAllValues:NumericLessThan": {"k:sizes": "10"})", "k:sizes=1; k:sizes=9", true},
        {R"("ForAnyValue:IpAddress": {"k:hops": "10.0.0.0/8"})", "k:hops=8.8.8.8; k:hops=10.1.1.1", true},
        {R"("ForAllValues:ArnLike": {"k:arns": "arn:aws:s3:::a*"})", "k:arns=arn:aws:s3:::a; k:arns=arn:aws:s3:::b",
         false},
        {R"("StringEquals": {"aws:TagKeys": "a"})", "aws:TagKeys=a; aws:TagKeys=b", false},
        {R"("StringNotEquals": {"aws:TagKeys": "c"})", "aws:TagKeys=a; aws:TagKeys=b", false},
    };
    check(kCases);
}

TEST(Condition, all_keys_of_all_operators_must_hold) {
    constexpr ConditionCase kCases[] = {
        {R"("StringEquals": {"k:a": "x", "k:b": "y"})", "k:a=x; k:b=y", true},
        {R"("StringEquals": {"k:a": "x", "k:b": "y"})", "k:a=x; k:b=z", false},
        {R"("StringEquals": {"k:a": "x", "k:b": "y"})", "k:a=x", false},
        {R"("StringEquals": {"k:a": "x"}, "NumericLessThan": {"k:b": "3"})", "k:a=x; k:b=2", true},
        {R"("StringEquals": {"k:a": "x"}, "NumericLessThan": {"k:b": "3"})", "k:a=x; k:b=3", false},
        {R"("StringLike": {"k:a": "x*"}, "StringNotLike": {"k:a": "*y"})", "k:a=xay", false},
        {R"("StringLike": {"k:a": "x*"}, "StringNotLike": {"k:a": "*y"})", "k:a=xa", true},
        {R"()", "", true},
    };
    check(kCases);
}

}  // namespace
}  // namespace sandstore
