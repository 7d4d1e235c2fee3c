#include "apps/common/relabel_tree.h"

#include <memory>
#include <optional>
#include <utility>

#include "actors/chunk/chunk_key.h"
#include "actors/fs/extent_digest.h"
#include "actors/fs/limits.h"
#include "apps/common/remote_path.h"
#include "client/calls.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

constexpr size_t kChangesInFlight = 64;
constexpr size_t kRelabelFailuresMax = 100;
constexpr int kReadingsMax = 5;  // Of a file that changes while it is looked at.

class Relabeling {
 public:
    explicit Relabeling(Client& client) : client_(client) {}

    void anything(const std::string& path, const pb::Attributes& attributes, uint32_t above) {
        const uint32_t copies = attributes.copies() == 0 ? above : attributes.copies();
        if (attributes.type() == pb::FILE_TYPE_REGULAR) return file(path, attributes.inode(), copies);
        if (attributes.type() != pb::FILE_TYPE_DIRECTORY) return;
        const Result<std::vector<pb::DirectoryEntry>> entries = client_.list(path);
        if (!entries.ok()) return fail(path, entries.status());
        for (const pb::DirectoryEntry& entry : *entries) {
            anything(join_path(path, entry.name()), entry.attributes(), copies);
        }
    }
    void fail(const std::string& path, const ClientStatus& status) {
        if (status.code == pb::STATUS_ENOENT || status.code == pb::STATUS_ESTALE) return;  // Removed meanwhile.
        if (done_.failures.size() < kRelabelFailuresMax) done_.failures.push_back({path, status});
    }
    Relabeled take() { return std::move(done_); }

 private:
    // Answers may come after this walk has given up on them: what they touch is shared.
    struct Changes {
        size_t under_way = 0;
        uint64_t made = 0;
        bool stale = false;  // The file changed: its extents have to be read again.
        ClientStatus failure;
    };

    void file(const std::string& path, uint64_t inode, uint32_t copies) {
        ++done_.files;
        for (int reading = 0; reading < kReadingsMax; ++reading) {
            const auto changes = std::make_shared<Changes>();
            ClientStatus status = file_once(inode, copies, changes);
            wait_until(changes, 0);
            done_.chunks += changes->made;
            if (status.ok()) status = changes->failure;
            if (!status.ok()) return fail(path, status);
            if (!changes->stale) return;
        }
        fail(path, ClientStatus(pb::STATUS_EBUSY, "modified concurrently on every attempt; try again later"));
    }

    ClientStatus file_once(uint64_t inode, uint32_t copies, const std::shared_ptr<Changes>& changes) {
        uint64_t offset = 0;
        ChunkKey last;  // Several extents may be of one chunk.
        while (true) {
            pb::Query query;
            query.mutable_read_extents()->mutable_at()->set_inode(inode);
            query.mutable_read_extents()->set_offset(offset);
            query.mutable_read_extents()->set_length(kFileBytesMax);
            const Message reply = ask(std::move(query));
            if (const ClientStatus status(status_of_reply(reply)); !status.ok()) return status;
            const pb::QueryResult& result = reply->query_result();
            for (const pb::Extent& extent : result.extents()) {
                offset = extent.offset() + extent.length();
                const ChunkKey chunk = key_of(extent.chunk().id());
                // The parts of a stripe are one copy each, whatever anybody says.
                const bool same = extent.chunk().copies() == copies || extent.chunk().has_stripe();
                if (!is_valid(chunk) || same || chunk == last) continue;
                last = chunk;
                relabel(inode, extent, copies, changes);
                if (!changes->failure.ok()) return {};
            }
            if (!result.more() || result.extents().empty()) return {};
        }
    }

    // The extent in its own place, with another number: refused when the file has changed there.
    void relabel(uint64_t inode, const pb::Extent& extent, uint32_t copies, const std::shared_ptr<Changes>& changes) {
        wait_until(changes, kChangesInFlight - 1);
        pb::Mutation mutation;
        pb::ReplaceExtents& replace = *mutation.mutable_replace_extents();
        replace.mutable_at()->set_inode(inode);
        replace.set_digest(digest_of(extent));
        *replace.mutable_extent() = extent;
        replace.mutable_extent()->mutable_chunk()->set_copies(copies);
        ++changes->under_way;
        client_.submit(message_of(std::move(mutation)), [changes](const Message& reply) {
            --changes->under_way;
            const ClientStatus status(status_of_reply(reply));
            if (status.ok()) ++changes->made;
            if (status.code == pb::STATUS_ESTALE) changes->stale = true;
            if (!status.ok() && status.code != pb::STATUS_ESTALE) changes->failure = status;
        });
    }

    Message ask(pb::Query query) {
        const auto answer = std::make_shared<std::optional<Message>>();
        client_.submit(message_of(std::move(query)), [answer](Message reply) { *answer = std::move(reply); });
        client_.run_until([&answer] { return answer->has_value(); }, client_.options().timeout_us + 1'000'000);
        return answer->has_value()
                   ? std::move(**answer)
                   : request_failed(pb::STATUS_INTERNAL, "the request did not complete within the client's timeout");
    }

    void wait_until(const std::shared_ptr<Changes>& changes, size_t under_way_max) {
        client_.run_until([&] { return changes->under_way <= under_way_max; },
                          client_.options().timeout_us + 1'000'000);
    }

    Client& client_;
    Relabeled done_;
};

}  // namespace

Relabeled relabel_tree(Client& client, const std::string& path, uint32_t copies) {
    Relabeling relabeling(client);
    const Result<pb::Attributes> attributes = client.stat(path);
    if (attributes.ok()) {
        relabeling.anything(path, *attributes, copies);
    } else {
        relabeling.fail(path, attributes.status());
    }
    return relabeling.take();
}

}  // namespace sandstore
