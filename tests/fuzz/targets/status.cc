// The status of a cluster, of which each node tells its own part, as the HTTP side shows it (services/status): valid
// JSON and a verdict, whatever is missing or contradicts itself.
#include "runtime/check.h"
#include "runtime/json/strict_json.h"
#include "services/status/http_answers.h"
#include "tests/fuzz/input.h"

namespace sandstore {
namespace {

void try_page(std::string_view path, const pb::ClusterStatus& status, const QueryParameters& query) {
    const StatusRoute* route = find_status_route(path);
    SANDSTORE_CHECK(route != nullptr, "path=", path);
    const HttpAnswerText answer = route->answer(status, "node-1", query);
    SANDSTORE_CHECK(answer.code >= 200 && answer.code < 600, "code=", answer.code);
    if (answer.type != kJsonType || answer.body.size() > kJsonBytesMax) return;
    std::string error;
    SANDSTORE_CHECK(parse_json(answer.body, &error), "path=", path, " error=", error, " body=", answer.body);
}

}  // namespace
}  // namespace sandstore

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    pb::ClusterStatus status;
    if (!status.ParseFromArray(data, static_cast<int>(size))) return 0;
    for (const std::string_view path : {"/readyz", "/health", "/status", "/history", "/events", "/overview"}) {
        try_page(path, status, {});
        try_page(path, status, {{"maintenance", ""}, {"verbose", ""}});
    }
    return 0;
}
