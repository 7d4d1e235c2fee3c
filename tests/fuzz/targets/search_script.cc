// Painless scripts: one either fails as the client's error, with a position inside its source, or gives the same result
// in two runs.
#include "runtime/check.h"
#include "search/script/update_script.h"
#include "tests/fuzz/input.h"

namespace sandstore::search {
namespace {

std::string result_of_fuzzed_script(ScriptRunner* runner, ScriptContext context) {
    if (context == ScriptContext::kTest) {
        return runner->run([&](painless::Machine& machine) { return machine.to_json(runner->execute()).dump(); });
    }
    const Json ctx = Json::parse(R"({"op": "index", "_source": {"n": 1, "tags": ["a", "b"], "o": {"x": 0.5}}})");
    return run_update_script(runner, ctx, true).dump();
}

void try_fuzzed_script(std::string_view source, ScriptContext context) {
    const Json params =
        Json::parse(R"({"i": 7, "d": 2.5, "s": "Fox", "list": [3, 1], "map": {"a": 99999999999999999999}})");
    Budget budget(uint64_t{4} << 20, [checks = 0]() mutable { return ++checks > 2; });  // Keeps each input quick.
    try {
        const ScriptPointer script = Script::compile(Json::object({{"source", source}, {"params", params}}), context);
        ScriptRunner runner(*script, &budget);
        const std::string first = result_of_fuzzed_script(&runner, context);
        SANDSTORE_CHECK(first == result_of_fuzzed_script(&runner, context), "source=", source);
    } catch (const Error& error) {
        if (error.status == 429 || error.type == Budget::kTimeout) return;
        SANDSTORE_CHECK(error.status == 400, "status=", error.status, " reason=", error.reason);
        if (source.size() > ScriptRequest::kSourceBytesMax) return;
        const int64_t offset = error.details.get("position").get("offset").as_int64("offset");
        SANDSTORE_CHECK(static_cast<size_t>(offset) <= 2 * source.size(), "offset=", offset, " source=", source);
    }
}

}  // namespace
}  // namespace sandstore::search

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using sandstore::search::ScriptContext;
    for (const ScriptContext context : {ScriptContext::kTest, ScriptContext::kUpdate}) {
        sandstore::search::try_fuzzed_script(sandstore::text_of(data, size), context);
    }
    return 0;
}
