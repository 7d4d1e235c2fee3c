// Checks of the client library that the example does not reach. library_test.py runs them against a demo cluster:
//   checks sinks SERVERS
//   checks invalid-settings SERVERS
//   checks identities SERVERS CA_FILE ADMIN_KEY ADMIN_SECRET USER_KEY USER_SECRET
#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/calls.h"
#include "client/client.h"
#include "client/cluster_lock.h"
#include "client/table.h"
#include "runtime/check.h"
#include "runtime/message_of.h"

namespace sandstore {
namespace {

constexpr uint64_t kWaitUs = 10'000'000;

void expect(const char* what, const ClientStatus& status, pb::StatusCode code = pb::STATUS_OK) {
    SANDSTORE_CHECK(status.code == code, what, ": ", status.text());
}

void check_sinks_with(Client& client, size_t file_bytes) {
    std::string content(file_bytes, '\0');
    for (size_t i = 0; i < content.size(); ++i) content[i] = static_cast<char>(i % 251);
    expect("create", client.create_file("/sinks").status());
    expect("write", client.write("/sinks", 0, Payload(content)).status());

    std::string received;
    const auto returns_zero = [&](const Payload& bytes) {
        received += bytes.to_string();
        SANDSTORE_CHECK(received.size() <= content.size(), "the sink was offered the same bytes again");
        return 0;
    };
    expect("sink that returns 0", client.read_file("/sinks", returns_zero).status());
    SANDSTORE_CHECK(received == content, "received ", received.size(), " bytes");

    received.clear();
    int calls = 0;
    const auto returns_count = [&](const Payload& bytes) -> int64_t {
        if (++calls == 1) return -EAGAIN;
        if (calls == 2) return 0;  // None consumed.
        const size_t count = std::max<size_t>(1, bytes.size() / 2);
        received += bytes.slice(0, count).to_string();
        return static_cast<int64_t>(count);
    };
    expect("sink that returns a count", client.read_file("/sinks", returns_count).status());
    SANDSTORE_CHECK(received == content, "received ", received.size(), " bytes");

    for (const int error : {-ENOSPC, ENOSPC}) {
        // It fails only once, so taking the errno for a count would lose bytes without an error.
        const auto fails = [next = error](const Payload&) mutable { return std::exchange(next, 0); };
        expect("sink that fails", client.read_file("/sinks", fails).status(), pb::STATUS_ENOSPC);
    }
}

void check_sinks(const std::vector<std::string>& servers) {
    Client client(ClientOptions{servers, kWaitUs, 0, 2'000, 5, 100, nullptr, false, 0, nullptr});
    check_sinks_with(client, 10);
    check_sinks_with(client, (size_t{8} << 20) + 10);  // A file above 8 MiB is read under a lease.
}

void check_invalid_settings(const std::vector<std::string>& servers) {
    ClientOptions options;
    options.servers = servers;
    options.credentials.access_key = "key-without-secret";
    Client client(options);
    expect("stat", client.stat("/").status(), pb::STATUS_EINVAL);
    expect("cluster_status", client.cluster_status().status(), pb::STATUS_EINVAL);
    Table table(client, "checks");
    expect("put", table.put("key", "value").status(), pb::STATUS_EINVAL);
    expect("watch", TableWatch(table, Table::all()).next(kWaitUs).status(), pb::STATUS_EINVAL);
    expect("lock", ClusterLock(client, "/lock").take(kWaitUs), pb::STATUS_EINVAL);

    std::optional<ClientStatus> submitted;
    client.submit(message_of(pb::ClusterStatusRequest()),
                  [&](const Message& reply) { submitted = ClientStatus(status_of_reply(reply)); });
    SANDSTORE_CHECK(!submitted.has_value(), "the callback ran inside submit()");
    client.run_until([&] { return submitted.has_value(); }, kWaitUs);
    expect("submit", submitted.value_or(ClientStatus()), pb::STATUS_EINVAL);
}

void check_identities(ClientOptions options, ClientCredentials admin_key, ClientCredentials user_key) {
    options.credentials = std::move(admin_key);
    Client admin(options);
    options.credentials = std::move(user_key);
    Client user(options);
    expect("user outside the home", user.create_file("/identities").status(), pb::STATUS_EACCES);
    expect("administrator", admin.create_file("/identities").status());
    expect("user in the home", user.create_file("/users/ada/identities").status());
    expect("user's copy", Client(user.options()).remove_file("/identities"), pb::STATUS_EACCES);
    expect("administrator's copy", Client(admin.options()).remove_file("/identities"));

    Table table(admin, "identities");
    expect("make table", table.make());
    const Result<pb::RowsChanged> first = table.put("key", "first");
    expect("put", first.status());
    expect("user's put", Table(user, "identities").put("key", "value").status(), pb::STATUS_EACCES);
    expect("second put", table.put("key", "second").status());
    const Result<pb::RowChanges> seen = TableWatch(table, Table::all(), first->version()).next(kWaitUs);
    expect("watch", seen.status());
    SANDSTORE_CHECK(seen->changes_size() == 1 && seen->changes(0).row().value() == "second", seen->DebugString());

    expect("user's lock", ClusterLock(user, "/lock").take(kWaitUs), pb::STATUS_EACCES);
    expect("administrator's lock", ClusterLock(admin, "/lock").take(kWaitUs));
}

void run_check(const std::vector<std::string>& arguments) {
    SANDSTORE_CHECK(arguments.size() >= 2, "expected the name of a check and the servers");
    ClientOptions options;
    options.servers = split_servers(arguments[1]);
    if (arguments[0] == "sinks") {
        check_sinks(options.servers);
    } else if (arguments[0] == "invalid-settings") {
        check_invalid_settings(options.servers);
    } else {
        SANDSTORE_CHECK(arguments[0] == "identities" && arguments.size() == 7, "unknown check ", arguments[0]);
        options.tls.ca_file = arguments[2];
        check_identities(options, {arguments[3], arguments[4]}, {arguments[5], arguments[6]});
    }
}

}  // namespace
}  // namespace sandstore

int main(int argc, char** argv) {
    sandstore::run_check({argv + 1, argv + argc});
}
