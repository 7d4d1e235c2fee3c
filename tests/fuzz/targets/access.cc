// Calls of the API for identities, one a line: METHOD PATH JSON. Whatever it takes, every node must be able to read.
// And the same bytes as a line of an audit log, and as what such a line tells of.
#include <sstream>

#include "runtime/check.h"
#include "runtime/json/strict_json.h"
#include "services/access/audit_chain.h"
#include "tests/fuzz/input.h"
#include "tests/unit/gates/api_kit.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    AuditEvent event;
    event.subject = text_of(data, size);
    ApiKit api;
    std::istringstream lines(event.subject);
    for (std::string method, path, json; lines >> method >> path && std::getline(lines, json);)
        api.call(method, path, json);
    for (const auto& [path, record] : api.directory.records()) {
        SANDSTORE_CHECK(!record.fields.isNull(), path, " ", record.text);
        if (path.starts_with("users/")) SANDSTORE_CHECK(api.directory.account(path.substr(6)) != nullptr, path);
    }
    AuditChain reader("key");
    const std::string line = AuditChain("key").add("node-1", event);
    std::string error;
    SANDSTORE_CHECK(!reader.follow(event.subject).empty() && reader.follow(line).empty() && parse_json(line, &error),
                    line);
    return 0;
}
