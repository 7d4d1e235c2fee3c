#include "tests/sim/side_work.h"

#include <utility>

#include "actors/fs/extent_digest.h"
#include "messages/envelope.pb.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/sim/sim_cluster.h"
#include "tests/sim/workload.h"

namespace sandstore {

namespace {

std::string own_directory(const std::string& client) {
    return str_cat("/own-", client);
}

// A client that gave no answer at all in time has answered nothing else either.
pb::StatusCode code_of(const Message& reply) {
    return reply->has_mutation_result() ? reply->mutation_result().status().code() : pb::STATUS_DEADLINE_EXCEEDED;
}

// It may have happened, or may yet.
bool is_uncertain(const Message& reply) {
    const pb::StatusCode code = code_of(reply);
    if (code != pb::STATUS_UNAVAILABLE && code != pb::STATUS_DEADLINE_EXCEEDED) return false;
    return !reply->mutation_result().status().message().starts_with("nothing was changed");
}

}  // namespace

SideWork::SideWork(SimCluster& cluster, const Schedule& schedule)
    : cluster_(cluster),
      timeout_us_(static_cast<uint64_t>(schedule.setting("operation_timeout_us"))),
      clients_(static_cast<uint64_t>(schedule.setting("clients"))) {}

void SideWork::ask(const std::string& id, Message request,
                   void (SideWork::*done)(const std::string& id, const Message& reply)) {
    by_client_[id].busy = true;
    cluster_.ask(id, std::move(request), timeout_us_, [this, id, done](Message reply) {
        by_client_[id].busy = false;
        (this->*done)(id, reply);
    });
}

void SideWork::begin(const SimEvent& event) {
    const std::string id = str_cat("client-", 1 + static_cast<uint64_t>(event.argument(0) - 1) % clients_);
    Client& client = by_client_[id];
    if (client.busy) return;
    pb::Mutation mutation;
    switch (event.kind) {
        case SimEventKind::kOwnDirectory:
            if (client.directory == Directory::kThere) {
                mutation.mutable_remove_directory()->mutable_at()->set_path(own_directory(id));
                return ask(id, message_of(std::move(mutation)), &SideWork::directory_removed);
            }
            mutation.mutable_make_directory()->mutable_at()->set_path(own_directory(id));
            mutation.mutable_make_directory()->set_mode(0755);
            return ask(id, message_of(std::move(mutation)), &SideWork::directory_made);
        case SimEventKind::kHold:
            if (client.holds.empty()) {
                mutation.mutable_hold_chunks()->set_lifetime_us(static_cast<uint64_t>(event.argument(1)));
                return ask(id, message_of(std::move(mutation)), &SideWork::hold_begun);
            }
            mutation.mutable_release_hold()->set_hold_id(client.holds.back());
            client.holds.pop_back();
            return ask(id, message_of(std::move(mutation)), &SideWork::hold_ended);
        case SimEventKind::kSetCopies: {
            const std::string directory = str_cat("/d", event.argument(1));
            client.relabeled = str_cat(directory, "/f0");
            client.relabeled_until = 0;
            client.copies = static_cast<uint32_t>(event.argument(2));
            mutation.mutable_set_attributes()->mutable_at()->set_path(directory);
            mutation.mutable_set_attributes()->set_copies(client.copies);
            return ask(id, message_of(std::move(mutation)), &SideWork::copies_set);
        }
        case SimEventKind::kSetCoding:
            mutation.mutable_set_attributes()->mutable_at()->set_path(str_cat("/d", event.argument(1)));
            mutation.mutable_set_attributes()->mutable_coding()->set_data(static_cast<uint32_t>(event.argument(2)));
            mutation.mutable_set_attributes()->mutable_coding()->set_parity(static_cast<uint32_t>(event.argument(3)));
            return ask(id, message_of(std::move(mutation)), &SideWork::coding_set);
        case SimEventKind::kRebalance:
            if (client.job == 0) {
                mutation.mutable_start_job()->set_kind(pb::JOB_REBALANCE);
                return ask(id, message_of(std::move(mutation)), &SideWork::job_begun);
            }
            mutation.mutable_end_job()->set_job_id(std::exchange(client.job, 0));
            return ask(id, message_of(std::move(mutation)), &SideWork::job_ended);
        case SimEventKind::kKeepDirectory:
            return client.kept.path.empty() ? keep(id, str_cat("/d", event.argument(1))) : read_kept(id);
        default:  // kExport
            client.export_index = 0;
            client.export_checksum = 0;
            return ask_for_piece(id, 0, 0);
    }
}

void SideWork::directory_made(const std::string& id, const Message& reply) {
    Client& client = by_client_[id];
    if (is_uncertain(reply)) client.directory = Directory::kUnknown;
    if (client.directory == Directory::kUnknown) return;
    if (code_of(reply) == pb::STATUS_EEXIST) {
        throw InvariantBroken(str_cat("invariant own_directories: that of ", id, " was not there, and cannot be made"));
    }
    if (code_of(reply) == pb::STATUS_OK) client.directory = Directory::kThere;
}

void SideWork::directory_removed(const std::string& id, const Message& reply) {
    Client& client = by_client_[id];
    if (is_uncertain(reply)) client.directory = Directory::kUnknown;
    if (client.directory == Directory::kUnknown) return;
    if (code_of(reply) == pb::STATUS_ENOENT) {
        throw InvariantBroken(str_cat("invariant own_directories: that of ", id, " was there, and is gone"));
    }
    if (code_of(reply) == pb::STATUS_OK) client.directory = Directory::kAbsent;
}

void SideWork::hold_begun(const std::string& id, const Message& reply) {
    if (code_of(reply) == pb::STATUS_OK) by_client_[id].holds.push_back(reply->mutation_result().hold_id());
}

// Whatever the answer: it may have ended by itself, or by an attempt before this one.
void SideWork::hold_ended(const std::string& /*id*/, const Message& /*reply*/) {}

// One of its extents after the other gets the new number, as `sandstore fs setcopies` does it.
void SideWork::copies_set(const std::string& id, const Message& reply) {
    if (code_of(reply) != pb::STATUS_OK) return;
    pb::Query query;
    query.mutable_read_extents()->mutable_at()->set_path(by_client_[id].relabeled);
    query.mutable_read_extents()->set_offset(by_client_[id].relabeled_until);
    query.mutable_read_extents()->set_length(kReadBytesMax);
    ask(id, message_of(std::move(query)), &SideWork::extents_read);
}

void SideWork::extents_read(const std::string& id, const Message& reply) {
    const uint32_t copies = by_client_[id].copies;
    for (const pb::Extent& extent : reply->query_result().extents()) {
        if (!extent.data().empty() || extent.chunk().copies() == copies || extent.chunk().has_stripe()) continue;
        by_client_[id].relabeled_until = extent.offset() + extent.length();  // A shared chunk may keep its factor.
        pb::Mutation mutation;
        pb::ReplaceExtents& replace = *mutation.mutable_replace_extents();
        replace.mutable_at()->set_inode(reply->query_result().attributes().inode());
        replace.set_digest(digest_of(extent));
        *replace.mutable_extent() = extent;
        replace.mutable_extent()->mutable_chunk()->set_copies(copies);
        return ask(id, message_of(std::move(mutation)), &SideWork::copies_set);
    }
}

// Whatever the answer: files are read all the same.
void SideWork::coding_set(const std::string& /*id*/, const Message& /*reply*/) {}

void SideWork::job_begun(const std::string& id, const Message& reply) {
    if (code_of(reply) == pb::STATUS_OK) by_client_[id].job = reply->mutation_result().job_id();
}

// Whatever the answer, as with a hold.
void SideWork::job_ended(const std::string& /*id*/, const Message& /*reply*/) {}

// --- Copies and snapshots --------------------------------------------------------------------------------------------

void SideWork::keep(const std::string& id, const std::string& directory) {
    Kept& kept = by_client_[id].kept;
    const std::string name = str_cat("of-", id, "-", ++kept.count);
    const bool is_snapshot = kept.count % 2 == 1;
    kept.path = is_snapshot ? str_cat(directory, "/.snapshots/", name) : str_cat("/", name);
    kept.is_known = false;
    pb::Mutation mutation;
    if (is_snapshot) {
        mutation.mutable_snapshot_directory()->mutable_at()->set_path(directory);
        mutation.mutable_snapshot_directory()->set_name(name);
    } else {
        mutation.mutable_copy_tree()->mutable_from()->set_path(directory);
        mutation.mutable_copy_tree()->mutable_to()->set_path(kept.path);
    }
    ask(id, message_of(std::move(mutation)), &SideWork::directory_kept);
}

void SideWork::directory_kept(const std::string& id, const Message& reply) {
    if (code_of(reply) == pb::STATUS_OK) return read_kept(id);
    by_client_[id].kept.path.clear();  // The next one has another name.
}

void SideWork::read_kept(const std::string& id) {
    pb::ClientRead read;
    read.mutable_at()->set_path(file_path(by_client_[id].kept.path, 0));
    read.set_length(kReadBytesMax);
    ask(id, message_of(std::move(read)), &SideWork::kept_read);
}

void SideWork::kept_read(const std::string& id, const Message& reply) {
    Kept& kept = by_client_[id].kept;
    const pb::StatusCode code = reply->client_read_reply().status().code();
    if (!reply->has_client_read_reply() || (code != pb::STATUS_OK && code != pb::STATUS_ENOENT)) return;
    const std::string content = code == pb::STATUS_OK ? reply.payload.to_string() : "no such file";
    if (!std::exchange(kept.is_known, true)) {
        kept.content = content;
        return;
    }
    if (content != kept.content) {
        throw InvariantBroken(str_cat("invariant what_is_kept_stays: ", kept.path, "/f0 had ", kept.content.size(),
                                      " bytes, and has ", content.size(), " others"));
    }
    pb::Mutation mutation;
    mutation.mutable_remove_tree()->mutable_at()->set_path(std::exchange(kept.path, ""));
    ask(id, message_of(std::move(mutation)), &SideWork::kept_removed);
}

void SideWork::kept_removed(const std::string& id, const Message& reply) {
    if (code_of(reply) != pb::STATUS_ENOENT) return;
    throw InvariantBroken(str_cat("invariant what_is_kept_stays: what ", id, " kept is gone"));
}

void SideWork::prove_kept(uint64_t limit_us) {
    constexpr int kAttempts = 4;
    for (auto& [id, client] : by_client_) {
        cluster_.runtime().run_until([&client = client] { return !client.busy; }, 2 * limit_us);
        bool proved = client.kept.path.empty();
        for (int attempt = 0; attempt < kAttempts && !proved; attempt++) {
            if (attempt > 0) cluster_.runtime().run_for(1'000'000);
            const bool was_known = client.kept.is_known;
            read_kept(id);
            cluster_.runtime().run_until([&client = client] { return !client.busy; }, 2 * limit_us);
            proved = client.kept.path.empty() || (client.kept.is_known && !was_known);
        }
        if (proved) continue;
        throw InvariantBroken(
            str_cat("invariant what_is_kept_stays: ", client.kept.path, " cannot be read\n", cluster_.describe()));
    }
}

void SideWork::ask_for_piece(const std::string& id, uint64_t export_id, uint64_t piece) {
    pb::Query query;
    query.mutable_export_state()->set_export_id(export_id);
    query.mutable_export_state()->set_piece(piece);
    ask(id, message_of(std::move(query)), &SideWork::piece_exported);
}

// The pieces of an export are of one state, and those of the same state are the same.
void SideWork::piece_exported(const std::string& id, const Message& reply) {
    const pb::QueryResult& result = reply->query_result();
    if (!reply->has_query_result() || result.status().code() != pb::STATUS_OK) return;
    Client& client = by_client_[id];
    if (client.export_index == 0) {
        client.export_index = result.export_index();
        client.export_pieces = 0;
    }
    if (client.export_index != result.export_index()) {
        throw InvariantBroken(str_cat("invariant exports_are_of_one_state: ", client.export_index, " and ",
                                      result.export_index(), " in one of ", id));
    }
    client.export_checksum = crc32c(reply.payload.to_string(), client.export_checksum);
    if (result.more()) return ask_for_piece(id, result.export_id(), ++client.export_pieces);
    const auto known = exports_.emplace(client.export_index, client.export_checksum).first;
    if (known->second == client.export_checksum) return;
    throw InvariantBroken(str_cat("invariant equal_exports: two of ", client.export_index, " differ"));
}

}  // namespace sandstore
