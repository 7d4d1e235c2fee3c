// Stores and reads a file and a key. The settings come from the environment variables that
// `sandstore demo --env-file=FILE` writes, with or without --secure.
#include <cstdlib>
#include <iostream>
#include <string>

#include "client/client.h"
#include "client/table.h"

namespace {

using sandstore::Client;
using sandstore::ClientStatus;

std::string environment(const char* name) {
    const char* value = std::getenv(name);
    return value == nullptr ? "" : value;
}

sandstore::ClientOptions options_from_environment() {
    sandstore::ClientOptions options;
    options.servers = sandstore::split_servers(environment("SANDSTORE_SERVERS"));
    options.tls.ca_file = environment("SANDSTORE_TLS_CA");
    options.tls.certificate_file = environment("SANDSTORE_TLS_CERT");
    options.tls.key_file = environment("SANDSTORE_TLS_KEY");
    options.credentials.access_key = environment("SANDSTORE_ACCESS_KEY");
    options.credentials.secret_key = environment("SANDSTORE_SECRET_KEY");
    return options;
}

ClientStatus store_and_read_file(Client& client) {
    const std::string path = "/example.txt";
    const std::string text = "Hello, file";
    if (const auto created = client.create_file(path); !created.ok()) return created.status();
    if (const auto written = client.write(path, 0, sandstore::Payload(text)); !written.ok()) return written.status();

    const auto content = client.read(path, 0, text.size());
    if (!content.ok()) return content.status();
    std::cout << path << ": " << content->to_string() << '\n';
    return {};
}

ClientStatus store_and_read_key(Client& client) {
    sandstore::Table table(client, "example");
    if (ClientStatus made = table.make(); !made.ok() && made.code != sandstore::pb::STATUS_EEXIST) return made;
    if (const auto stored = table.put("greeting", "Hello, key"); !stored.ok()) return stored.status();

    const auto found = table.get("greeting");
    if (!found.ok()) return found.status();
    const auto& row = found.value();
    std::cout << "greeting: " << (row.has_value() ? row->value() : "(deleted by another client)") << '\n';
    return {};
}

}  // namespace

int main() {
    Client client(options_from_environment());
    ClientStatus status = store_and_read_file(client);
    if (status.ok()) status = store_and_read_key(client);
    if (!status.ok()) std::cerr << "example: " << status.text() << '\n';
    return status.ok() ? EXIT_SUCCESS : EXIT_FAILURE;
}
