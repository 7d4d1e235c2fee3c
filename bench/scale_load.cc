// The client of bench/scale for rows and files. It fails if an item is wrong.
//
//   scale_load HOST:PORT,... rows|files fill|verify FIRST END     creates or checks these items, in thousands
//   scale_load HOST:PORT,... rows|files read|write END COUNT      reads or changes random items below END thousand
//   scale_load HOST:PORT,... rows scatter FIRST END               creates rows with random keys and values
//
// Otherwise each thousand has a key prefix or directory of its own, at a random place in the key order.
#include <cstdio>
#include <cstdlib>

#include <map>
#include "client/table.h"
#include "runtime/check.h"
#include "runtime/event_runtime.h"
#include "runtime/message_of.h"
#include "runtime/random.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kBlockItems = 1000;
constexpr size_t kRowValueBytes = 220;  // With its key, a row has 240 bytes.
constexpr uint64_t kScaleTimeoutUs = 120'000'000;

std::string prefix_of(uint64_t block) {
    return str_format("%016lx/", mix64(block));
}

std::string name_of(uint64_t item) {
    return prefix_of(item / kBlockItems) + str_format("%03lu", item % kBlockItems);
}

std::string value_of(uint64_t item) {
    std::string value = str_cat(item);
    value.resize(kRowValueBytes, 'v');
    return value;
}

template <typename Value>
Value checked(Result<Value> result) {
    SANDSTORE_CHECK(result.ok(), result.status().text());
    return std::move(result).take();
}

void fill_rows(Table& table, uint64_t block) {
    pb::ChangeRows rows;
    for (uint64_t item = block * kBlockItems; item < (block + 1) * kBlockItems; ++item) {
        pb::TableRow* row = rows.add_changes()->mutable_put();
        row->set_key(name_of(item));
        row->set_value(value_of(item));
    }
    checked(table.change(std::move(rows)));
}

void scatter_rows(Table& table, uint64_t block) {
    std::map<std::string, std::string> sorted;
    RandomStream dice(block, 1);
    while (sorted.size() < kBlockItems) {
        std::string& value = sorted[prefix_of(dice.below(UINT64_MAX)) + "row"];
        while (value.size() < kRowValueBytes) value += static_cast<char>(dice.below(256));
    }
    std::map<char, pb::ChangeRows> batches;  // Few of them span two ranges.
    for (const auto& [key, value] : sorted) {
        pb::TableRow* row = batches[key.front()].add_changes()->mutable_put();
        row->set_key(key);
        row->set_value(value);
    }
    for (const auto& [digit, batch] : batches) {
        if (table.change(batch).ok()) continue;
        for (const auto& change : batch.changes()) checked(table.put(change.put().key(), change.put().value()));
    }
}

void verify_rows(Table& table, uint64_t block) {
    pb::KeyRange range = Table::with_prefix(prefix_of(block));
    uint64_t item = block * kBlockItems;
    for (bool more = true; more; range.set_from(name_of(item - 1) + '\0')) {
        const pb::RowsRead read = checked(table.read(range));
        more = read.more();
        for (const pb::TableRow& row : read.rows()) {
            SANDSTORE_CHECK(row.key() == name_of(item) && row.value() == value_of(item), "wrong row ", row.key());
            ++item;
        }
    }
    SANDSTORE_CHECK(item == (block + 1) * kBlockItems, "missing row ", name_of(item));
}

// A file holds its number, inline.
void fill_files(Client& client, uint64_t block) {
    checked(client.make_directory("/scale/" + prefix_of(block), true));
    uint64_t done = 0;
    for (uint64_t item = block * kBlockItems; item < (block + 1) * kBlockItems; ++item) {
        pb::Mutation mutation;
        pb::CommitExtents* commit = mutation.mutable_commit_extents();
        commit->mutable_at()->set_path("/scale/" + name_of(item));
        commit->set_create(true);
        pb::Extent* extent = commit->add_extents();
        extent->set_data(str_cat(item));
        extent->set_length(extent->data().size());
        client.submit(message_of(std::move(mutation)), [&done](const Message& reply) {
            SANDSTORE_CHECK(reply->mutation_result().has_attributes(), reply->ShortDebugString());
            ++done;
        });
    }
    client.run_until([&done] { return done == kBlockItems; }, 2 * kScaleTimeoutUs);
}

void read_file(Client& client, uint64_t item) {
    const Payload content = checked(client.read("/scale/" + name_of(item), 0, kRowValueBytes));
    SANDSTORE_CHECK(content.to_string() == str_cat(item), "wrong content in ", name_of(item));
}

// Checks all names and sizes, and the content of one file.
void verify_files(Client& client, uint64_t block) {
    uint64_t item = block * kBlockItems;
    for (const pb::DirectoryEntry& entry : checked(client.list("/scale/" + prefix_of(block)))) {
        SANDSTORE_CHECK(name_of(item).ends_with(entry.name()) && entry.attributes().size() == str_cat(item).size(),
                        "wrong file ", name_of(item));
        ++item;
    }
    SANDSTORE_CHECK(item == (block + 1) * kBlockItems, "missing file ", name_of(item));
    read_file(client, block * kBlockItems + mix64(block) % kBlockItems);
}

void visit(Client& client, Table* table, bool writes, uint64_t item) {
    if (table == nullptr && writes) {
        checked(client.write("/scale/" + name_of(item), 0, Payload(str_cat(item))));
    } else if (table == nullptr) {
        read_file(client, item);
    } else if (writes) {
        checked(table->put(name_of(item), value_of(item)));
    } else {
        const std::optional<pb::TableRow> row = checked(table->get(name_of(item)));
        SANDSTORE_CHECK(row && row->value() == value_of(item), "wrong row ", name_of(item));
    }
}

void run(std::string_view servers, bool of_rows, std::string_view action, uint64_t first, uint64_t second) {
    ClientOptions options;
    options.servers = split_servers(servers);
    options.timeout_us = kScaleTimeoutUs;
    Client client(options);
    Table table(client, "scale");
    if (action == "read" || action == "write") {
        RandomStream dice(random_seed_of_system(), 1);
        for (uint64_t count = 0; count < second; ++count) {
            visit(client, of_rows ? &table : nullptr, action == "write", dice.below(first * kBlockItems));
        }
        return;
    }
    if (of_rows && action != "verify") {
        const ClientStatus made = table.make();
        SANDSTORE_CHECK(made.ok() || made.code == pb::STATUS_EEXIST, made.text());
    }
    for (uint64_t block = first; block < second; ++block) {
        if (action == "scatter") {
            scatter_rows(table, block);
        } else if (action == "fill") {
            of_rows ? fill_rows(table, block) : fill_files(client, block);
        } else {
            of_rows ? verify_rows(table, block) : verify_files(client, block);
        }
    }
}

}  // namespace
}  // namespace sandstore

int main(int count, char** words) {
    if (count != 6) {
        std::fputs("usage: scale_load HOST:PORT,... rows|files fill|scatter|verify|read|write NUMBER NUMBER\n", stderr);
        return 2;
    }
    sandstore::run(words[1], std::string_view(words[2]) == "rows", words[3], std::strtoull(words[4], nullptr, 10),
                   std::strtoull(words[5], nullptr, 10));
}
