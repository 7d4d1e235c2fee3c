// Commits in several Raft groups at once: small rows written to as many tables, each of which is a group of its own.
#include <algorithm>
#include <cstdio>

#include "apps/bench/bench_workload.h"
#include "client/table.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

class GroupsWorkload final : public BenchWorkload {
 public:
    GroupsWorkload(uint64_t size, size_t groups) : value_(random_text(size)), groups_(groups) {}
    std::string name() const override { return "raft"; }
    std::vector<std::string> kinds() const override { return {str_cat(groups_, groups_ == 1 ? " group" : " groups")}; }

    ClientStatus prepare(Client& client, const std::string& directory, size_t clients) override {
        written_.assign(clients, 0);
        for (size_t i = 0; i < groups_; ++i) {
            tables_.push_back(str_cat("bench.", directory.substr(directory.rfind('-') + 1), ".", i));
            Table table(client, tables_.back());
            if (ClientStatus made = table.make(); !made.ok()) return made;
            // It has a leader then.
            if (const Result<pb::RowsChanged> put = table.put("row", value_); !put.ok()) return put.status();
        }
        Table::NodeAddresses addresses;
        const Result<std::vector<pb::Group>> groups = Table::list(client, &addresses);
        if (!groups.ok()) return groups.status();
        for (const pb::Group& group : *groups) {
            if (std::ranges::count(tables_, group.name()) == 0) continue;
            clients_.push_back(std::make_unique<Client>(Table::options_for(client, group, addresses)));
        }
        return {};
    }

    std::vector<Client*> targets(Client&) override {
        std::vector<Client*> targets;
        for (const auto& client : clients_) targets.push_back(client.get());
        return targets;
    }

    void clean_up(Client& client) override {
        clients_.clear();
        for (const std::string& table : tables_) {
            const ClientStatus removed = Table(client, table).remove();
            if (!removed.ok() && removed.code != pb::STATUS_ENOENT)
                std::fprintf(stderr, "sandstore: bench: cannot remove %s: %s\n", table.c_str(), removed.text().c_str());
        }
    }

    // From several threads: each client has a place of its own.
    BenchOperation next(size_t client) override {
        pb::Mutation mutation;
        pb::TableRow* row = mutation.mutable_change_rows()->add_changes()->mutable_put();
        row->set_key(str_cat("row-", (client * kRowsOfEach + written_[client]++ % kRowsOfEach) % kBenchRows));
        row->set_value(value_);
        return {0, value_.size(), message_of(std::move(mutation))};
    }

 private:
    static constexpr uint64_t kRowsOfEach = 10;

    const std::string value_;
    const size_t groups_;
    std::vector<std::string> tables_;
    std::vector<std::unique_ptr<Client>> clients_;  // One for each group.
    std::vector<uint64_t> written_;                 // By each client.
};

}  // namespace

std::unique_ptr<BenchWorkload> make_groups_workload(uint64_t size, size_t groups) {
    return std::make_unique<GroupsWorkload>(size, groups);
}

}  // namespace sandstore
