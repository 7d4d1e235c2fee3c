#include "actors/placement/chunk_count.h"

#include <algorithm>
#include <utility>

#include "runtime/failure_margin.h"
#include "runtime/node_pools.h"
#include "runtime/planted.h"
#include "runtime/redundancy.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

bool is_as_assumed(const ChunkCopies& copies, const CopyHomes& homes) {
    size_t held = 0;
    for (const std::string& node : copies.places) {
        if (copies.holders.contains(node) != homes.answers(node)) return false;
        if (homes.answers(node)) ++held;
    }
    return held == copies.holders.size();
}

}  // namespace

void ChunkCount::add_walked(const PageReview& page) {
    for (const auto& [key, chunk] : page.page().chunks) {
        add_demand(chunk, page.homes(), 1);
        add_shortage(shortage_of(page.page(), chunk, page.homes()), {}, 1);
        add_margin(page, key, chunk, nullptr, 1);
        add_copies(chunk.homeless, chunk.homeless * chunk.bytes);
        add_findings(page, key, chunk);
        add_exposure(page, key, chunk, to_string(chunk.is_single_fragment() ? chunk.stripe : key), 1);
        for (const std::string& node : chunk.copies.places) {
            nodes_[node].set_places(nodes_[node].places() + 1);
            bytes_[node] += chunk.bytes;
        }
    }
}

void ChunkCount::add_row(const pb::Census::Row& row, const PageReview& example) {
    for (const auto& [key, chunk] : example.page().chunks) {
        add_demand(chunk, example.homes(), row.count());
        const Shortage shortage = shortage_of(example.page(), chunk, example.homes());
        add_shortage(shortage, {}, row.count());
        add_margin(example, key, chunk, nullptr, row.count());
        if (shortage.has_none && report_.problem().empty()) {
            std::string places;
            for (const std::string& node : chunk.copies.places) str_append(&places, places.empty() ? "" : ", ", node);
            report_.set_problem(str_cat("no reachable node has an intact replica of chunks that belong on ", places));
        }
        const PageReview::Needs needs = example.needs(key, chunk);
        add_copies(needs.homeless * row.count(), needs.homeless * row.bytes());
        if (needs.lacks_node) note_stuck_drain(example, chunk);
        add_exposure(example, key, chunk, "", row.count());
    }
}

void ChunkCount::add_listed(const PageReview& page) {
    const auto& chunks = page.page().chunks;
    const CopyHomes& homes = page.homes();
    if (std::ranges::all_of(chunks, [&](const auto& entry) { return is_as_assumed(entry.second.copies, homes); }))
        return;
    ChunkPage assumed = page.page();
    assumed.assume_held(homes);
    const PageReview assumed_review = page.of(assumed);
    for (const auto& [key, chunk] : chunks) {
        add_shortage(shortage_of(page.page(), chunk, homes), shortage_of(assumed, assumed.chunks.at(key), homes), 1);
        add_margin(page, key, chunk, &assumed_review, 1);
        add_findings(page, key, chunk);
    }
}

void ChunkCount::set_places(const pb::Census& first_page) {
    for (const pb::Census::Node& node : first_page.nodes()) {
        nodes_[node.node_id()].set_places(node.chunks());
        bytes_[node.node_id()] = node.bytes();
    }
}

pb::CopiesReport ChunkCount::finish(const CopyHomes& homes) const {
    pb::CopiesReport report = report_;
    std::map<std::string, pb::CopiesReport::Node> nodes = nodes_;
    for (const std::string& node : homes.answering) nodes[node].set_counted(true);
    for (auto& [node, count] : nodes) {
        count.set_node_id(node);
        *report.add_nodes() = std::move(count);
    }
    for (const auto& [host, last] : last_on_hosts_) {
        pb::CopiesReport::Node& line = *report.add_hosts();
        line.set_node_id(host);
        line.set_last(last);
    }
    report.mutable_margin();  // Also without chunks, it shows that the hosts were counted.
    return report;
}

ChunkCount::Shortage ChunkCount::shortage_of(const ChunkPage& page, const PageChunk& chunk,
                                             const CopyHomes& homes) const {
    const ChunkCopies& copies = chunk.copies;
    Shortage shortage{has_too_few_copies(copies, homes), !copies.can_be_copied(), {}};
    const auto is_needed = [&](const std::string& node) {
        if (chunk.parts > 0) {
            return page.parts_readable(chunk, node, unverified_) < chunk.data &&
                   !planted("stripes-without-parity-counted");
        }
        // Clients read only from the places. A replica on another node is useful only as a source for repair.
        if (std::ranges::count(copies.places, node) == 0) return copies.holders.size() == 1;
        return !is_readable_without(copies, node, unverified_);
    };
    for (const std::string& node : copies.holders) {
        if (is_needed(node)) shortage.last.push_back(node);
    }
    return shortage;
}

void ChunkCount::add_shortage(const Shortage& shortage, const Shortage& counted, uint64_t chunks) {
    if (shortage.has_too_few && !counted.has_too_few) report_.set_fewer(report_.fewer() + chunks);
    if (shortage.has_none && !counted.has_none) report_.set_none(report_.none() + chunks);
    for (const std::string& node : shortage.last) {
        if (std::ranges::count(counted.last, node) == 0) nodes_[node].set_last(nodes_[node].last() + chunks);
    }
}

void ChunkCount::add_margin(const PageReview& page, const ChunkKey& key, const PageChunk& chunk,
                            const PageReview* assumed, uint64_t chunks) {
    if (chunk.parts > 0 && key != chunk.stripe) return;  // A stripe counts once.
    const PageReview::Margin margin = page.margin(chunk, unverified_);
    const auto name = [&] {
        if (chunk.parts > 0) return str_cat("data with erasure coding ", chunk.data, "+", chunk.parts - chunk.data);
        return str_cat("data with a replication factor of ", page.homes().copies_of(chunk.copies));
    };
    lower_margin(margin.drives, margin.hosts, name, report_.mutable_margin());
    if (margin.needed_hosts.empty() || planted("host-stop-ignores-chunks")) return;
    std::vector<std::string> counted;
    if (assumed != nullptr) counted = assumed->margin(assumed->page().chunks.at(key), unverified_).needed_hosts;
    for (const std::string& host : margin.needed_hosts) {
        if (std::ranges::count(counted, host) == 0) last_on_hosts_[host] += chunks;
    }
}

void ChunkCount::add_demand(const PageChunk& chunk, const CopyHomes& homes, uint64_t chunks) {
    report_.set_chunks(report_.chunks() + chunks);
    report_.set_most_copies(std::max(report_.most_copies(), static_cast<uint32_t>(homes.copies_of(chunk.copies))));
    const bool is_fragment = chunk.is_single_fragment();
    const uint32_t factor = chunk.copies.own_number == 0 ? default_copies_ : chunk.copies.own_number;
    pb::NodeDemand& demand = demand_for(is_fragment ? pb::NodeDemand::STRIPES : pb::NodeDemand::CHUNKS, kDataPool,
                                        is_fragment ? chunk.parts : factor, report_.mutable_demands());
    demand.set_count(demand.count() + chunks);
}

void ChunkCount::add_exposure(const PageReview& page, const ChunkKey& key, const PageChunk& chunk,
                              const std::string& example, uint64_t chunks) {
    const std::string exposure = page.exposure(key, chunk);
    if (exposure.empty()) return;
    const bool is_stripe = chunk.is_single_fragment();
    // The first stripe is the better example, because it may need the operator.
    if (is_stripe ? report_.exposed_stripes() == 0 : report_.exposure().empty()) {
        const char* kind = is_stripe ? "stripe " : "chunk ";
        report_.set_exposure(example.empty() ? str_cat("a ", kind, exposure) : str_cat(kind, example, " ", exposure));
    }
    if (is_stripe) report_.set_exposed_stripes(report_.exposed_stripes() + chunks);
    if (!is_stripe) report_.set_exposed_chunks(report_.exposed_chunks() + chunks);
}

void ChunkCount::add_copies(uint64_t copies, uint64_t bytes) {
    report_.set_copies_to_make(report_.copies_to_make() + copies);
    report_.set_bytes_to_copy(report_.bytes_to_copy() + bytes);
}

// What only the nodes' lists can tell.
void ChunkCount::add_findings(const PageReview& page, const ChunkKey& key, const PageChunk& chunk) {
    const size_t missing = copies_to_make(chunk.copies, page.homes()).size();
    add_copies(missing, missing * chunk.bytes);
    if (!chunk.copies.can_be_copied() && report_.problem().empty()) {
        report_.set_problem(str_cat("no reachable node has an intact replica of chunk ", to_string(key)));
    }
    if (chunk.lacks_node) note_stuck_drain(page, chunk);
    if (is_lost_on_standby(chunk.copies, page.homes())) report_.set_lost_on_standby(report_.lost_on_standby() + 1);
}

void ChunkCount::note_stuck_drain(const PageReview& page, const PageChunk& chunk) {
    const CopyHomes& homes = page.homes();
    const auto leaves = [&](const std::string& node) { return !homes.homes.contains(node) && node != homes.standby; };
    if (report_.problem().empty() && std::ranges::any_of(chunk.copies.places, leaves)) {
        report_.set_problem(page.why_no_node(chunk));
    }
}

}  // namespace sandstore
