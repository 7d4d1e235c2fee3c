#include "apps/common/relabel_tree.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "actors/chunk/chunk_key.h"
#include "actors/fs/extent_digest.h"
#include "actors/fs/protection.h"
#include "apps/common/remote_path.h"
#include "client/calls.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

constexpr size_t kChangesInFlight = 64;
constexpr size_t kRelabelFailuresMax = 100;
constexpr size_t kSharedChunksMax = 1'000'000;  // That one call tries to lower.
constexpr int kReadingsMax = 5;                 // Of a file that changes while it is looked at.

using Mismatch = pb::Mismatches::Mismatch;

// The extent in its own place, with another factor. It is refused if the file has changed there.
pb::ReplaceExtents relabeling_of(const Mismatch& mismatch) {
    pb::ReplaceExtents replace;
    replace.mutable_at()->set_inode(mismatch.inode());
    replace.set_digest(digest_of(mismatch.extent()));
    *replace.mutable_extent() = mismatch.extent();
    replace.mutable_extent()->mutable_chunk()->clear_stripe();
    replace.mutable_extent()->mutable_chunk()->set_copies(mismatch.copies());
    return replace;
}

class FactorChanges {
 public:
    struct Tally {
        size_t in_flight = 0;
        uint64_t made = 0;
        bool stale = false;  // A file changed: its extents have to be read again.
        ClientStatus failure;
    };

    explicit FactorChanges(Client& client) : client_(client) {}

    void submit(pb::ReplaceExtents replace) {
        wait_until(kChangesInFlight - 1);
        if (!tally_->failure.ok()) return;
        pb::Mutation mutation;
        *mutation.mutable_replace_extents() = std::move(replace);
        ++tally_->in_flight;
        client_.submit(message_of(std::move(mutation)), [tally = tally_](const Message& reply) {
            --tally->in_flight;
            const ClientStatus status(status_of_reply(reply));
            if (status.ok()) {
                ++tally->made;
            } else if (status.code == pb::STATUS_ESTALE || status.code == pb::STATUS_ENOENT) {
                tally->stale = true;
            } else {
                tally->failure = status;
            }
        });
    }

    // One request for each chunk, with the highest factor: below kProtectionLevel the last request wins.
    void raise(const pb::Mismatches& page) {
        std::map<ChunkKey, const Mismatch*> strongest;
        for (const Mismatch& mismatch : page.found()) {
            if (!mismatch.weak()) continue;
            const Mismatch*& known =
                strongest.try_emplace(key_of(mismatch.extent().chunk().id()), &mismatch).first->second;
            if (stronger_factor(known->copies(), mismatch.copies(), page.default_copies()) != known->copies()) {
                known = &mismatch;
            }
        }
        for (const auto& [chunk, mismatch] : strongest) submit(relabeling_of(*mismatch));
    }

    const Tally& finish() {
        wait_until(0);
        return *tally_;
    }

 private:
    void wait_until(size_t in_flight_max) {
        client_.run_until([&] { return tally_->in_flight <= in_flight_max; }, client_.options().timeout_us + 1'000'000);
    }

    Client& client_;
    std::shared_ptr<Tally> tally_ = std::make_shared<Tally>();  // A reply may come after this object is gone.
};

Result<pb::Mismatches> ask_mismatches(Client& client, pb::Query query) {
    const auto answer = std::make_shared<std::optional<Message>>();
    client.submit(message_of(std::move(query)), [answer](Message reply) { *answer = std::move(reply); });
    client.run_until([&answer] { return answer->has_value(); }, client.options().timeout_us + 1'000'000);
    const std::optional<Message>& reply = *answer;
    if (!reply) return ClientStatus(pb::STATUS_INTERNAL, "the request did not complete within the client's timeout");
    if (ClientStatus status(status_of_reply(*reply)); !status.ok()) return status;
    if (!(*reply)->query_result().has_mismatches()) {
        return ClientStatus(pb::STATUS_EOPNOTSUPP,
                            "the leader runs an earlier release, which cannot tell whether chunks are shared; upgrade "
                            "the nodes and run the command again");
    }
    return (*reply)->query_result().mismatches();
}

class Relabeling {
 public:
    explicit Relabeling(Client& client) : client_(client) {}

    // `is_hidden`: listings leave it out, so the user has not named it.
    void anything(const std::string& path, const pb::Attributes& attributes, bool is_hidden) {
        if (attributes.type() == pb::FILE_TYPE_REGULAR) return file(path, attributes.inode(), is_hidden);
        if (attributes.type() != pb::FILE_TYPE_DIRECTORY) return;
        const Result<std::vector<pb::DirectoryEntry>> entries = client_.list(path);
        if (!entries.ok()) return fail(path, entries.status());
        for (const pb::DirectoryEntry& entry : *entries) {
            anything(join_path(path, entry.name()), entry.attributes(), is_hidden);
        }
        if (attributes.size() <= entries->size()) return;  // A directory's size counts its hidden entries too.
        for (const std::string name : {".snapshots", ".trash", ".objects"}) {
            if (std::ranges::count(*entries, name, &pb::DirectoryEntry::name) > 0) continue;
            const Result<pb::Attributes> hidden = client_.stat(join_path(path, name), false);
            if (hidden.ok()) anything(join_path(path, name), *hidden, true);
        }
    }

    // Lowers those of the shared chunks whose owners all ask for less.
    void lower_shared(const std::string& path) {
        if (shared_.empty()) return;
        const uint64_t count = shared_.size();
        FactorChanges changes(client_);
        const ClientStatus status = scan_mismatches(client_, false, [&](const pb::Mismatches& page) {
            for (const Mismatch& mismatch : page.found()) add_owner(mismatch, page.default_copies(), changes);
        });
        const FactorChanges::Tally& tally = changes.finish();
        done_.chunks += tally.made;
        done_.kept += count - tally.made;
        if (!status.ok() || !tally.failure.ok()) fail(path, status.ok() ? tally.failure : status);
    }

    void fail(const std::string& path, const ClientStatus& status) {
        if (status.code == pb::STATUS_ENOENT || status.code == pb::STATUS_ESTALE) return;  // Removed meanwhile.
        if (done_.failures.size() < kRelabelFailuresMax) done_.failures.push_back({path, status});
    }
    Relabeled take() { return std::move(done_); }

 private:
    void file(const std::string& path, uint64_t inode, bool is_hidden) {
        if (!is_hidden) ++done_.files;
        for (int reading = 0; reading < kReadingsMax; ++reading) {
            FactorChanges changes(client_);
            ClientStatus status = file_once(inode, is_hidden, changes);
            const FactorChanges::Tally& tally = changes.finish();
            done_.chunks += tally.made;
            if (status.ok()) status = tally.failure;
            if (!status.ok()) return fail(path, status);
            if (!tally.stale) return;
        }
        fail(path, ClientStatus(pb::STATUS_EBUSY, "modified concurrently on every attempt; try again later"));
    }

    ClientStatus file_once(uint64_t inode, bool only_raises, FactorChanges& changes) {
        pb::Query query;
        query.mutable_read_extents()->mutable_at()->set_inode(inode);
        query.mutable_read_extents()->set_mismatches(true);
        while (true) {
            const Result<pb::Mismatches> page = ask_mismatches(client_, query);
            if (!page.ok()) return page.status();
            changes.raise(*page);
            for (const Mismatch& mismatch : page->found()) {
                if (mismatch.weak() || only_raises) continue;
                if (mismatch.references() == 1) {
                    changes.submit(relabeling_of(mismatch));
                } else if (shared_.size() < kSharedChunksMax) {
                    shared_.try_emplace(key_of(mismatch.extent().chunk().id()));
                } else {
                    ++done_.kept;
                }
            }
            if (!page->has_next()) return {};
            query.mutable_read_extents()->set_offset(page->next().offset());
        }
    }

    void add_owner(const Mismatch& mismatch, uint32_t default_copies, FactorChanges& changes) {
        const auto found = shared_.find(key_of(mismatch.extent().chunk().id()));
        if (found == shared_.end() || mismatch.weak() || mismatch.references() > kOtherOwnersMax + 1) return;
        pb::ReplaceExtents& request = found->second;
        if (request.has_extent()) {
            pb::ReplaceExtents::Owner& owner = *request.add_other_owners();
            owner.set_inode(mismatch.inode());
            owner.set_offset(mismatch.extent().offset());
            pb::ChunkPlace& chunk = *request.mutable_extent()->mutable_chunk();
            chunk.set_copies(stronger_factor(chunk.copies(), mismatch.copies(), default_copies));
        } else {
            request = relabeling_of(mismatch);
        }
        if (static_cast<uint64_t>(request.other_owners_size()) + 1 < mismatch.references()) return;
        changes.submit(std::move(request));
        shared_.erase(found);
    }

    Client& client_;
    std::map<ChunkKey, pb::ReplaceExtents> shared_;  // To be lowered, with the owners found so far.
    Relabeled done_;
};

}  // namespace

Relabeled relabel_tree(Client& client, const std::string& path) {
    Relabeling relabeling(client);
    const Result<pb::Attributes> attributes = client.stat(path);
    if (attributes.ok()) {
        relabeling.anything(path, *attributes, false);
        relabeling.lower_shared(path);
    } else {
        relabeling.fail(path, attributes.status());
    }
    return relabeling.take();
}

ClientStatus scan_mismatches(Client& client, bool only_weak, const std::function<void(const pb::Mismatches&)>& visit) {
    pb::Query query;
    pb::ChunksOfNode& scan = *query.mutable_chunks_of_node();
    scan.set_every_node(true);
    scan.set_limit(1);  // For an earlier release, which answers with chunks.
    scan.set_only_weak(only_weak);
    scan.mutable_mismatches_from();
    while (true) {
        const Result<pb::Mismatches> page = ask_mismatches(client, query);
        if (!page.ok()) return page.status();
        visit(*page);
        if (!page->has_next()) return {};
        *scan.mutable_mismatches_from() = page->next();
    }
}

ClientStatus raise_weak_chunks(Client& client, const pb::Mismatches& page, uint64_t* raised) {
    FactorChanges changes(client);
    changes.raise(page);
    const FactorChanges::Tally& tally = changes.finish();
    *raised += tally.made;
    return tally.failure;
}

}  // namespace sandstore
