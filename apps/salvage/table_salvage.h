// What is left of a range of a table or bucket that has lost pages. Each row has its own hash, so the intact rows of a
// damaged page are kept too.
#pragma once

#include <map>

#include <span>
#include "actors/log/record.h"
#include "actors/range/table_state.h"
#include "apps/salvage/damaged_maps.h"
#include "apps/salvage/damaged_pages.h"

namespace sandstore {

class TableSalvage {
 public:
    using OnRow = std::function<void(std::string_view key, const RowView& row)>;

    // `pages` must outlive it. Without the first page, the range is empty.
    TableSalvage(DamagedPages& pages, const pb::Group& group, OnLoss on_loss);

    const RowTable& table() const { return damaged_.rows(); }
    // Visits the intact rows in key order and reports the others. An etcd keyspace that lacks a row loses its history.
    void for_each_row(const OnRow& visit);
    // Fills a new state for the entry `index`, without the watch history. Calls `on_growth` regularly.
    void rebuild(uint64_t index, TableState* state, const std::function<void()>& on_growth);
    // The node will apply `log` to that state. Reports the keys of the conditional writes whose result can change.
    void report_uncertain_writes(std::span<const Record> log, const pb::StartStateMachine& settings);

 private:
    using Gap = MapGap<SharedBytes, PackedRow>;

    void walk(const OnRow& visit, bool reports);
    void for_each_bucket_row(const OnRow& visit);
    void walk_gap(const Gap& gap, const OnRow& visit, bool reports);
    void lose_row(std::string_view row);
    void lose_rows(std::string_view amount, std::string_view from, std::string_view to);
    std::string shown(std::string_view row) const;
    // keyspace_salvage.cc
    void for_each_keyspace_row(const OnRow& visit);
    std::optional<std::string> value_of(const std::string& row) const;
    bool has_lease(uint64_t id) const;
    bool is_complete_key(std::string_view row, std::string_view value) const;

    DamagedPages& pages_;
    const std::string name_;
    const OnLoss on_loss_;
    TableState damaged_;
    bool has_lost_rows_ = false;                  // A row has been given up. Until then, none may be left out.
    std::map<std::string, std::string> rescued_;  // Intact rows of the keyspace that a lookup cannot reach.
};

}  // namespace sandstore
