// What it costs to decide whether a request is allowed, and to read a policy.
#include <benchmark/benchmark.h>

#include "runtime/text.h"
#include "services/policy/decision.h"

namespace sandstore {
namespace {

constexpr int kStatements = 10;

// Ten statements as people write them: two of three are for other actions or buckets, some ask for conditions.
std::string document(int number) {
    std::string statements;
    for (int i = 0; i < kStatements; ++i) {
        const std::string_view actions[] = {R"(["s3:GetObject", "s3:GetObjectVersion", "s3:ListBucket"])",
                                            R"(["s3:PutObject*", "s3:DeleteObject*"])", R"("cluster:Get*")"};
        str_append(
            &statements, i == 0 ? "" : ",", R"({"Sid": "S)", i, R"(", "Effect": ")", i % 5 == 4 ? "Deny" : "Allow",
            R"(", "Action": )", actions[i % 3], R"(, "Resource": ["arn:aws:s3:::bucket-)", number, "-", i,
            R"(/*", "arn:aws:s3:::home/${aws:username}/)", i, R"(/*"])",
            i % 2 == 0 ? R"(, "Condition": {"IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "192.168.0.0/16"]}})" : "",
            "}");
    }
    return str_cat(R"({"Version": "2012-10-17", "Statement": [)", statements, "]}");
}

std::vector<Policy> policies_of(int documents) {
    std::vector<Policy> policies;
    std::string error;
    for (int i = 0; i < documents; ++i) {
        policies.push_back(parse_policy(document(i), PolicyKind::kIdentity, &error).value());
    }
    return policies;
}

// The resource says who decides: the last document; none, after all were asked.
void decide_over_10_documents(benchmark::State& state, const std::string& resource) {
    const std::vector<Policy> policies = policies_of(10);
    std::vector<const Policy*> asked;
    for (const Policy& policy : policies) asked.push_back(&policy);
    AccessRequest request = access_request("arn:aws:iam:::user/ada", "s3:GetObject", resource);
    request.context.add("aws:SourceIp", "10.1.2.3");
    request.context.add("aws:SecureTransport", "true");
    request.context.add("aws:CurrentTime", "2026-08-15T07:30:00Z");
    for (auto _ : state) benchmark::DoNotOptimize(decide(request, asked).result);
}
BENCHMARK_CAPTURE(decide_over_10_documents, allowed_by_the_last, "arn:aws:s3:::bucket-9-6/2026/08/a.jpg");
BENCHMARK_CAPTURE(decide_over_10_documents, allowed_by_the_first, "arn:aws:s3:::home/ada/0/a.jpg");
BENCHMARK_CAPTURE(decide_over_10_documents, allowed_by_none, "arn:aws:s3:::bucket-10-0/2026/08/a.jpg");

void read_a_document(benchmark::State& state) {
    const std::string text = document(0);
    std::string error;
    for (auto _ : state) benchmark::DoNotOptimize(parse_policy(text, PolicyKind::kIdentity, &error)->statements.data());
}
BENCHMARK(read_a_document);

}  // namespace
}  // namespace sandstore
