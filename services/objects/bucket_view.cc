#include "services/objects/bucket_view.h"

#include <algorithm>

#include "actors/state/state_hasher.h"
#include "runtime/message_of.h"
#include "services/objects/blobs.h"
#include "services/objects/bucket_import.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kNamesMax = 250'000;
constexpr size_t kNameBytesMax = 255;
constexpr uint32_t kEntriesMax = 1000;
constexpr uint64_t kNodesUs = 10'000'000;

struct Errno {
    pb::StatusCode code;
};

bool is_file_name(std::string_view name) {
    return !name.empty() && name != "." && name != ".." && name.size() <= kNameBytesMax &&
           name.find('\0') == std::string_view::npos;
}

}  // namespace

Task<> BucketView::serve(Message request) {
    Message reply;
    try {
        reply = co_await answer(request);
    } catch (const Errno& error) {
        reply = request_failed(error.code, "");
    } catch (const Error& error) {
        const pb::StatusCode other = error.code == kAccessDenied ? pb::STATUS_EACCES : pb::STATUS_EIO;
        reply = request_failed(error.code == kNoSuchBucket ? pb::STATUS_ENOENT : other, error.what());
    }
    co_await store_.router().world().sleep(0);  // Not within the turn of who asks.
    store_.router().world().dispatcher.reply(reply_to(request), kViewAddress, std::move(reply));
}

Task<Message> BucketView::answer(const Message& request) {
    const pb::Query& query = request->query();
    if (request->mutation().has_lease_file() && !request->mutation().lease_file().upload()) {
        throw Errno{pb::STATUS_EBUSY};  // Then it is read without one.
    }
    if (request->mutation().has_lock_file()) co_return message_of(pb::MutationResult());  // Nobody can write.
    if (request->has_mutation() || request->has_client_write()) throw Errno{pb::STATUS_EROFS};
    if (query.has_get_extended_attribute()) throw Errno{pb::STATUS_ENODATA};
    if (query.has_read_link() || query.has_copies_at()) throw Errno{pb::STATUS_EINVAL};
    co_await learn_nodes();
    pb::ReadObjects::Get wanted;
    pb::PartSelection& parts = *wanted.mutable_parts();
    if (request->has_client_read()) parts.set_offset(request->client_read().offset());
    parts.set_count(request->client_read().length());
    const Found found = co_await resolve(place_in_view(request.envelope()).value(), wanted);
    if (request->has_client_read()) co_return co_await read(found, request->client_read());
    Message reply;
    pb::QueryResult* result = reply->mutable_query_result();
    *result->mutable_attributes() = attributes_of(found);
    if (query.has_read_extents()) {  // It has no holes.
        result->set_content(found.name.sequence);
        result->add_extents()->set_length(found.object.size());
    } else if (query.has_list_directory() && found.bucket) {
        co_await list_objects(found, query.list_directory(), result);
    } else if (query.has_list_directory()) {
        co_await list_buckets(query.list_directory(), result);
    }
    co_return reply;
}

Task<> BucketView::learn_nodes() {
    if (store_.router().now_us() < nodes_until_us_) co_return;
    Message question;
    question->mutable_cluster_status_request();
    const Message reply = co_await store_.router().ask_root(std::move(question));
    for (const pb::NodeStatus& node : reply->cluster_status().nodes()) nodes_[node.id()] = node.address();
    nodes_until_us_ = store_.router().now_us() + kNodesUs;
}

// --- Names

Task<BucketView::Found> BucketView::resolve(ViewPlace place, pb::ReadObjects::Get wanted) {
    Found found;
    if (place.inode != kViewInode) {
        const Name* known = name_of(place.inode);
        if (known == nullptr) throw Errno{pb::STATUS_ESTALE};
        inode_of(found.name = *known);  // It is in use.
        found.bucket = co_await store_.buckets().find(found.name.bucket);
    }
    if (found.name.sequence != 0) {
        const pb::ObjectsRead row = co_await store_.get(*found.bucket, found.name.key, wanted);
        if (row.object().sequence() != found.name.sequence) throw Errno{pb::STATUS_ESTALE};
        found.object = row.object();
    }
    while (!place.path.empty()) {
        const std::string name(place.path.substr(0, place.path.find('/')));
        place.path.remove_prefix(std::min(place.path.size(), name.size() + 1));
        if (name.empty() || name == ".") continue;
        std::optional<Found> next = co_await child(found, name, wanted);
        if (!next) throw Errno{pb::STATUS_ENOENT};
        found = std::move(*next);
    }
    co_return found;
}

Task<std::optional<BucketView::Found>> BucketView::child(Found found, std::string name, pb::ReadObjects::Get wanted) {
    if (found.name.sequence != 0) throw Errno{pb::STATUS_ENOTDIR};
    if (!is_file_name(name)) co_return std::nullopt;
    if (found.bucket && found.bucket->is_directory() && (name == ".trash" || name == ".snapshots"))
        co_return std::nullopt;
    if (!found.bucket) {
        found.name.bucket = name;
        found.bucket = co_await store_.buckets().find(name);
        if (is_closed(found.bucket->settings)) throw Errno{pb::STATUS_EBUSY};
        co_return found;
    }
    found.name.key += name;
    const pb::ObjectsRead row = co_await store_.get(*found.bucket, found.name.key, wanted);
    if (row.has_object() && !row.object().marker()) {
        found.object = row.object();
        found.name.sequence = found.object.sequence();
        co_return found;
    }
    ObjectStore::List any;
    any.set_prefix(found.name.key += '/');
    any.set_limit(1);
    const pb::ObjectsRead below = co_await store_.list(found.bucket, "", any);
    if (below.entries().empty()) co_return std::nullopt;
    co_return found;
}

const BucketView::Name* BucketView::name_of(uint64_t inode) const {
    for (const auto* names : {&directories_, &names_, &earlier_}) {
        if (const auto found = names->find(inode); found != names->end()) return &found->second;
    }
    return nullptr;
}

uint64_t BucketView::inode_of(const Name& name) {
    if (name.bucket.empty()) return kViewInode;
    const uint64_t hash =
        StateHasher(StateHasher::Kind::kRow).add(name.bucket).add(name.key).add(name.sequence).value();
    uint64_t inode = kViewInode + 1 + hash % (kViewInode / 2);
    while (name_of(inode) != nullptr && *name_of(inode) != name) ++inode;
    if (names_.size() >= kNamesMax) earlier_ = std::exchange(names_, {});
    add_name(inode, name);
    return inode;
}

void BucketView::add_name(uint64_t inode, const Name& name) {
    (name.sequence == 0 ? directories_ : names_).try_emplace(inode, name);
}

std::map<uint64_t, BucketView::Name> BucketView::names() const {
    std::map<uint64_t, Name> all;
    for (const auto* some : {&directories_, &names_, &earlier_}) all.insert(some->begin(), some->end());
    return all;
}

pb::Attributes BucketView::attributes_of(const Found& found) {
    const bool is_file = found.name.sequence != 0;
    const uint64_t time_us =
        is_file || !found.bucket ? found.object.modified_us() : found.bucket->settings.created_us();
    pb::Attributes attributes;
    attributes.set_inode(inode_of(found.name));
    attributes.set_type(is_file ? pb::FILE_TYPE_REGULAR : pb::FILE_TYPE_DIRECTORY);
    attributes.set_mode(is_file ? 0600 : 0700);
    attributes.set_uid(uid_);
    attributes.set_links(1);
    attributes.set_size(found.object.size());
    attributes.set_stored_bytes(found.object.size());
    attributes.set_access_time_us(time_us);
    attributes.set_modify_time_us(time_us);
    attributes.set_change_time_us(time_us);
    attributes.set_birth_time_us(time_us);
    attributes.set_read_only(true);
    return attributes;
}

// --- Directories and files

void BucketView::add_entry(std::string_view name, const Found& found, pb::QueryResult* result) {
    pb::DirectoryEntry* entry = result->add_entries();
    entry->set_name(std::string(name));
    *entry->mutable_attributes() = attributes_of(found);
}

Task<> BucketView::list_buckets(const pb::ListDirectory& wanted, pb::QueryResult* result) {
    const std::vector<BucketPointer> buckets = co_await store_.buckets().list();
    for (const BucketPointer& bucket : buckets) {
        const std::string& name = bucket->settings.name();
        if (!bucket->settings.deleted() && name > wanted.after()) add_entry(name, {{name, ""}, bucket, {}}, result);
    }
}

// In the order of keys, where a directory stands as if its name had the slash.
Task<> BucketView::list_objects(const Found& directory, const pb::ListDirectory& wanted, pb::QueryResult* result) {
    const std::string& prefix = directory.name.key;
    pb::ReadObjects::Get without_parts;
    without_parts.mutable_parts();
    const std::optional<Found> last = co_await child(directory, wanted.after(), without_parts);
    pb::ObjectsRead page;
    page.set_next(last && last->name.sequence == 0 ? behind_prefix(last->name.key)
                                                   : behind_home(row_of(prefix + wanted.after())));
    // What the last name was may have changed since.
    if (const auto known = next_rows_.extract({inode_of(directory.name), wanted.after()}))
        page.set_next(known.mapped());
    ObjectStore::List list;
    list.set_prefix(prefix);
    list.set_delimiter("/");
    list.set_limit(wanted.limit() == 0 ? kEntriesMax : std::min(wanted.limit(), kEntriesMax));
    while (result->entries().empty() && !page.next().empty()) {
        const std::string first_row = page.next();
        page = co_await store_.list(directory.bucket, first_row, list);
        for (const pb::ObjectEntry& entry : page.entries()) {
            const std::string key = entry.key().substr(0, entry.key().size() - entry.is_prefix());
            if (!is_file_name(key.substr(prefix.size()))) continue;
            // An object hides the directory of its name. It sorts first, so it is in this page or an earlier one.
            if (entry.is_prefix() && std::ranges::binary_search(page.entries(), key, {}, &pb::ObjectEntry::key))
                continue;
            if (entry.is_prefix() && row_of(key) < first_row) {
                const pb::ObjectsRead file = co_await store_.get(*directory.bucket, key, kCurrentVersion, false);
                if (file.has_object() && !file.object().marker()) continue;
            }
            const Found found{
                {directory.name.bucket, entry.key(), entry.object().sequence()}, directory.bucket, entry.object()};
            add_entry(key.substr(prefix.size()), found, result);
        }
    }
    result->set_more(!page.next().empty());
    if (next_rows_.size() >= kEntriesMax) next_rows_.clear();
    if (result->more()) next_rows_[{inode_of(directory.name), result->entries().rbegin()->name()}] = page.next();
}

Task<Message> BucketView::read(const Found& file, const pb::ClientRead& wanted) {
    if (file.name.sequence == 0) throw Errno{pb::STATUS_EISDIR};
    if (!file.object.key_check().empty())
        fail(kAccessDenied, "The object is encrypted with a customer-provided key (SSE-C)");
    const uint64_t offset = std::min(wanted.offset(), file.object.size());
    BlobReader reader(store_, file.bucket, file.object, offset, std::min(wanted.length(), file.object.size() - offset));
    Message reply;
    *reply->mutable_client_read_reply()->mutable_attributes() = attributes_of(file);
    reply->mutable_client_read_reply()->set_content(file.name.sequence);
    while (!reader.is_done()) {
        BlobReader::Piece piece = co_await reader.next();
        reply.payload.append(std::move(piece.bytes));
    }
    co_return reply;
}

}  // namespace sandstore::s3
