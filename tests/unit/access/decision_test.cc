// What several policies make of a request together, as AWS documents it for one account.
#include "services/policy/decision.h"

#include "access_kit.h"

namespace sandstore {
namespace {

constexpr std::string_view kReadPhotos =
    R"({"Sid": "Read", "Effect": "Allow", "Action": "s3:Get*", "Resource": "arn:aws:s3:::photos/*"})";
constexpr std::string_view kNoSecrets =
    R"({"Sid": "NoSecrets", "Effect": "Deny", "Action": "*", "Resource": "arn:aws:s3:::photos/secret/*"})";
constexpr std::string_view kPhoto = "arn:aws:s3:::photos/a.jpg";
constexpr std::string_view kSecret = "arn:aws:s3:::photos/secret/a.jpg";

Decision::Result decided(const AccessRequest& request, const std::vector<std::string>& identity_documents,
                         const std::string& resource_document = "") {
    std::vector<Policy> policies;
    for (const std::string& document : identity_documents) {
        policies.push_back(policy_of(document, PolicyKind::kIdentity));
    }
    std::vector<const Policy*> identity;
    for (const Policy& policy : policies) identity.push_back(&policy);
    if (resource_document.empty()) return decide(request, identity).result;
    const Policy resource = policy_of(resource_document, PolicyKind::kResource);
    return decide(request, identity, &resource).result;
}

std::string bucket_policy(std::string_view effect, std::string_view principals) {
    return document_of(str_cat(R"({"Effect": ")", effect, R"(", )", principals,
                               R"(, "Action": "s3:*", "Resource": "arn:aws:s3:::photos/*"})"));
}

TEST(Decision, nothing_is_allowed_unless_a_statement_does) {
    const AccessRequest get = access_request(kAda, "s3:GetObject", kPhoto);
    EXPECT_EQ(decided(get, {}), Decision::kDefaultDeny);
    EXPECT_EQ(decided(get, {document_of("")}), Decision::kDefaultDeny);
    EXPECT_EQ(decided(get, {document_of(kReadPhotos)}), Decision::kAllow);
    EXPECT_EQ(decided(access_request(kAda, "s3:PutObject", kPhoto), {document_of(kReadPhotos)}),
              Decision::kDefaultDeny);
}

TEST(Decision, a_deny_wins_wherever_it_stands) {
    const AccessRequest get = access_request(kAda, "s3:GetObject", kSecret);
    const std::string read = document_of(kReadPhotos);
    const std::string no_secrets = document_of(kNoSecrets);
    EXPECT_EQ(decided(get, {read}), Decision::kAllow);
    EXPECT_EQ(decided(get, {document_of(str_cat(kReadPhotos, ",", kNoSecrets))}), Decision::kExplicitDeny);
    EXPECT_EQ(decided(get, {document_of(str_cat(kNoSecrets, ",", kReadPhotos))}), Decision::kExplicitDeny);
    EXPECT_EQ(decided(get, {read, no_secrets}), Decision::kExplicitDeny);
    EXPECT_EQ(decided(get, {no_secrets, read}), Decision::kExplicitDeny);
    EXPECT_EQ(decided(get, {no_secrets}), Decision::kExplicitDeny);
    EXPECT_EQ(decided(get, {read}, bucket_policy("Deny", R"("Principal": "*")")), Decision::kExplicitDeny);
    EXPECT_EQ(decided(get, {no_secrets}, bucket_policy("Allow", R"("Principal": "*")")), Decision::kExplicitDeny);
}

TEST(Decision, an_allow_of_the_principal_or_of_the_resource_is_enough) {
    const AccessRequest get = access_request(kAda, "s3:GetObject", kPhoto);
    const std::string for_ada = bucket_policy("Allow", R"("Principal": {"AWS": "arn:aws:iam:::user/ada"})");
    const std::string for_bob = bucket_policy("Allow", R"("Principal": {"AWS": "arn:aws:iam:::user/bob"})");
    EXPECT_EQ(decided(get, {}, for_ada), Decision::kAllow);
    EXPECT_EQ(decided(get, {}, for_bob), Decision::kDefaultDeny);
    EXPECT_EQ(decided(get, {document_of(kReadPhotos)}, for_bob), Decision::kAllow);
}

struct PrincipalCase {
    std::string_view effect;
    std::string_view element;
    std::string_view principal;
    Decision::Result result;
};

TEST(Decision, whom_the_policy_of_a_resource_means) {
    constexpr std::string_view kInAccount = "arn:aws:iam::123456789012:user/ada";
    constexpr std::string_view kRoot = "arn:aws:iam::123456789012:root";
    constexpr PrincipalCase kCases[] = {
        {"Allow", R"("Principal": "*")", kAda, Decision::kAllow},
        {"Allow", R"("Principal": "*")", "", Decision::kAllow},
        {"Allow", R"("Principal": {"AWS": "*"})", "", Decision::kAllow},
        {"Allow", R"("Principal": {"AWS": "arn:aws:iam:::user/ada"})", kAda, Decision::kAllow},
        {"Allow", R"("Principal": {"AWS": "arn:aws:iam:::user/ada"})", "", Decision::kDefaultDeny},
        {"Allow", R"("Principal": {"AWS": "arn:aws:iam:::user/Ada"})", kAda, Decision::kDefaultDeny},
        {"Allow", R"("Principal": {"AWS": "arn:aws:iam:::user/ad"})", kAda, Decision::kDefaultDeny},
        {"Allow", R"("Principal": {"AWS": ["arn:aws:iam:::user/bob", "arn:aws:iam:::user/ada"]})", kAda,
         Decision::kAllow},
        // An account delegates: its users need an Allow of their own, but a Deny is for all of them.
        {"Allow", R"("Principal": {"AWS": "123456789012"})", kInAccount, Decision::kDefaultDeny},
        {"Allow", R"("Principal": {"AWS": "123456789012"})", kRoot, Decision::kAllow},
        {"Deny", R"("Principal": {"AWS": "123456789012"})", kInAccount, Decision::kExplicitDeny},
        {"Deny", R"("Principal": {"AWS": "arn:aws:iam::123456789012:root"})", kInAccount, Decision::kExplicitDeny},
        {"Deny", R"("Principal": {"AWS": "210987654321"})", kInAccount, Decision::kDefaultDeny},
        {"Deny", R"("Principal": {"AWS": "arn:aws:iam:::user/bob"})", kAda, Decision::kDefaultDeny},
        {"Deny", R"("NotPrincipal": {"AWS": "arn:aws:iam:::user/ada"})", kAda, Decision::kDefaultDeny},
        {"Deny", R"("NotPrincipal": {"AWS": "arn:aws:iam:::user/bob"})", kAda, Decision::kExplicitDeny},
        {"Deny", R"("NotPrincipal": {"AWS": "arn:aws:iam:::user/bob"})", "", Decision::kExplicitDeny},
        {"Deny", R"("NotPrincipal": {"AWS": "123456789012"})", kInAccount, Decision::kExplicitDeny},
        {"Deny", R"("NotPrincipal": {"AWS": ["123456789012", "arn:aws:iam::123456789012:user/ada"]})", kInAccount,
         Decision::kDefaultDeny},
    };
    for (const PrincipalCase& test : kCases) {
        EXPECT_EQ(decided(access_request(test.principal, "s3:GetObject", kPhoto), {},
                          bucket_policy(test.effect, test.element)),
                  test.result)
            << test.effect << " " << test.element << " for " << test.principal;
    }
}

TEST(Decision, a_policy_in_the_wrong_place_lets_nobody_in) {
    const Policy for_ada = policy_of(bucket_policy("Allow", R"("Principal": {"AWS": "arn:aws:iam:::user/ada"})"));
    const Policy for_whom_it_is_attached_to = policy_of(document_of(kReadPhotos));
    const Policy* const policies[] = {&for_ada};
    EXPECT_FALSE(decide(access_request("arn:aws:iam:::user/bob", "s3:GetObject", kPhoto), policies).is_allowed());
    EXPECT_FALSE(decide(access_request("", "s3:GetObject", kPhoto), {}, &for_whom_it_is_attached_to).is_allowed());
}

// The example of AWS's guide: a folder for each user of a bucket.
TEST(Decision, home_folders) {
    const std::string homes = document_of(R"(
        {"Effect": "Allow", "Action": ["s3:ListAllMyBuckets", "s3:GetBucketLocation"], "Resource": "arn:aws:s3:::*"},
        {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::shared",
         "Condition": {"StringLike": {"s3:prefix": ["", "home/", "home/${aws:username}/*"]}}},
        {"Effect": "Allow", "Action": "s3:*",
         "Resource": ["arn:aws:s3:::shared/home/${aws:username}", "arn:aws:s3:::shared/home/${aws:username}/*"]})");
    const auto may = [&](std::string_view action, std::string_view resource, std::string_view context = "") {
        AccessRequest request = access_request("arn:aws:iam::123456789012:user/people/ada", action, resource);
        add_context(context, &request.context);
        return decided(request, {homes}) == Decision::kAllow;
    };
    EXPECT_TRUE(may("s3:GetBucketLocation", "arn:aws:s3:::shared"));
    EXPECT_TRUE(may("s3:ListBucket", "arn:aws:s3:::shared", "s3:prefix="));
    EXPECT_TRUE(may("s3:ListBucket", "arn:aws:s3:::shared", "s3:prefix=home/ada/x"));
    EXPECT_FALSE(may("s3:ListBucket", "arn:aws:s3:::shared", "s3:prefix=home/bob/"));
    EXPECT_FALSE(may("s3:ListBucket", "arn:aws:s3:::shared"));
    EXPECT_TRUE(may("s3:PutObject", "arn:aws:s3:::shared/home/ada/x"));
    EXPECT_FALSE(may("s3:GetObject", "arn:aws:s3:::shared/home/bob/x"));
    EXPECT_FALSE(may("s3:GetObject", "arn:aws:s3:::shared/home/adam/x"));
}

TEST(Decision, it_says_which_statement_made_it) {
    Policy read = policy_of(document_of(str_cat(kReadPhotos, ",", kNoSecrets)));
    const Policy* const policies[] = {&read};
    const auto why = [&](std::string_view resource) {
        return decide(access_request(kAda, "s3:GetObject", resource), policies).why();
    };
    EXPECT_EQ(why(kPhoto), R"(allowed by statement 1 ("Read"))");
    read.name = "albums";
    EXPECT_EQ(why(kSecret), R"(denied by statement 2 ("NoSecrets") of albums)");
    EXPECT_EQ(why("arn:aws:s3:::else"), "denied: no statement allows it");
    const Decision decision = decide(access_request(kAda, "s3:GetObject", kSecret), policies);
    EXPECT_EQ(decision.policy, &read);
    EXPECT_EQ(decision.statement, &read.statements[1]);
}

}  // namespace
}  // namespace sandstore
