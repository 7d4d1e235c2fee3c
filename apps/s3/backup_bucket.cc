#include "apps/s3/backup_bucket.h"

#include <signal.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <future>

#include "apps/common/files.h"
#include "apps/s3/bucket_lock.h"
#include "apps/s3/multipart_upload.h"
#include "apps/s3/s3_commands.h"
#include "apps/s3/transfer.h"
#include "runtime/one_line.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/cluster_header.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kBackupChangesInFlightMax = 8;
constexpr size_t kKeysPerDeleteMax = 1000;
constexpr int kRangeNotSatisfiable = 416;
constexpr const char* kLocksFolder = "locks/";

// Runs `work`, and adds the place to the message of what it throws.
template <typename Work>
auto naming_failures(const Place& place, const Work& work) {
    try {
        return work();
    } catch (const Refused& refused) {
        throw Refused(refused.code, refused.name, one_line(str_cat(place.text(), ": ", refused.what())));
    } catch (const std::runtime_error& why) {
        throw std::runtime_error(one_line(str_cat(place.text(), ": ", why.what())));
    }
}

// Returns nothing if the object does not exist.
std::optional<BackupStorage::Range> read_object_range(const Place& object, uint64_t offset, uint64_t length) {
    return naming_failures(object, [&]() -> std::optional<BackupStorage::Range> {
        Reply reply;
        try {
            reply = object.call({"GET", {}, {{"range", str_cat("bytes=", offset, "-", offset + length - 1)}}});
        } catch (const Refused& refused) {
            if (refused.name == kNoSuchKey.name) return std::nullopt;
            if (refused.code != kRangeNotSatisfiable) throw;
            return BackupStorage::Range{"", object.look().size};
        }
        const std::string_view range = value_in(reply.headers, "content-range");
        if (range.empty()) {  // HTTP allows a server to send everything instead.
            const uint64_t size = reply.body.size();
            return BackupStorage::Range{reply.body.substr(std::min(offset, size), length), size};
        }
        const uint64_t size = whole_number(range.substr(range.rfind('/') + 1)).value_or(0);
        if (size < offset || reply.body.size() != std::min(length, size - offset))
            throw std::runtime_error("the endpoint returned a different range than requested");
        return BackupStorage::Range{std::move(reply.body), size};
    });
}

Ask locked(BucketLock& lock, Ask ask) {
    ask.before_attempt = [&lock] { lock.check(); };
    return ask;
}

void delete_one_object(const Place& object, BucketLock& lock) {
    try {
        object.call(locked(lock, {"DELETE"}));
    } catch (const Refused& refused) {
        if (refused.code != kNoSuchKey.http) throw;  // Google's answer if an earlier attempt has succeeded.
    }
}

// Returns false if the objects must be deleted singly: the service has no such request, or has failed for some key.
bool delete_in_one_request(const Place& root, const std::vector<std::string>& names, BucketLock& lock) {
    XmlWriter xml("Delete");
    xml.add("Quiet", "true");
    for (const std::string& name : names) xml.open("Object").add("Key", root.path + name).close();
    try {
        const Element result = root.call_bucket(locked(lock, {"POST", {{"delete", ""}}, {}, xml.finish()})).xml("");
        return std::ranges::all_of(result.all("Error"),
                                   [](const Element* error) { return (*error)["Code"].text == kNoSuchKey.name; });
    } catch (const Refused&) {
        return false;
    }
}

class BucketUpload final : public BackupStorage::Upload {
 public:
    BucketUpload(Place object, BucketLock& lock) : object_(std::move(object)), lock_(lock) {}
    ~BucketUpload() override {
        if (parts_) parts_->abort();
    }

    // Some services require all parts but the last to have the same length.
    int append(std::string_view bytes) override {
        buffer_ += bytes;
        size_ += bytes.size();
        while (buffer_.size() > kPartBytes) naming_failures(object_, [this] { send_part(); });
        return 0;
    }

    int commit() override {
        naming_failures(object_, [this] {
            if (parts_) send_part();
            lock_.check();
            if (parts_) {
                complete(*parts_);
            } else {
                object_.call(locked(lock_, {"PUT", {}, {}, buffer_}));
            }
            parts_.reset();
            lock_.check();  // Otherwise a `prune` may have deleted chunks before it could see this manifest.
        });
        return 0;
    }

 private:
    void complete(MultipartUpload& parts) {
        try {
            parts.complete(etags_);
        } catch (const Refused& refused) {
            // The upload is also unknown after an attempt whose response was lost.
            if (refused.code != kNoSuchUpload.http || object_.look().size != size_) throw;
        }
    }

    void send_part() {
        if (!parts_) parts_.emplace(object_, Fields());
        etags_.push_back(parts_->put_part(etags_.size() + 1, std::string_view(buffer_).substr(0, kPartBytes)));
        buffer_.erase(0, kPartBytes);
    }

    const Place object_;
    BucketLock& lock_;
    std::string buffer_;
    uint64_t size_ = 0;
    std::optional<MultipartUpload> parts_;
    std::vector<std::string> etags_;
};

bool is_bucket_of(const BackupOrigin& origin, const std::string& bucket, const Fields& listing_headers) {
    const std::string_view cluster = value_in(listing_headers, kClusterHeader);
    // Earlier releases do not identify themselves, and a proxy may drop the header.
    if (cluster.empty()) return is_from_sandstore(listing_headers) && origin.has_bucket(bucket);
    return std::ranges::any_of(origin.status.nodes(), [&](const pb::NodeStatus& node) {
        return cluster == cluster_header_value(node.founding().founding()) ||
               cluster == cluster_header_value(node.raft().configuration().founding());
    });
}

class BucketStorage final : public BackupStorage {
 public:
    BucketStorage(const std::string& address, const BackupOrigin* origin)
        : endpoint_(foreign_endpoint_from_flags()), root_(remote_place(address, endpoint_).as_directory()) {
        naming_failures(root_, [&] {
            const Reply listing = root_.call_bucket(
                {"GET", {{"list-type", "2"}, {"max-keys", "1"}, {"prefix", root_.path}}, {{kClusterHeader, "?"}}});
            if (origin == nullptr || !is_bucket_of(*origin, root_.bucket, listing.headers)) return;
            throw std::runtime_error(
                "this bucket belongs to the cluster that is being backed up, and would be lost with it; name another "
                "service with --endpoint-url");
        });
    }

    std::string address_of(const std::string& name) const override { return root_.below(name).text(); }

    bool is_empty() override {
        // The prefix's own marker and the locks do not count, so three results are enough.
        const Ask ask{"GET", {{"list-type", "2"}, {"max-keys", "3"}, {"delimiter", "/"}, {"prefix", root_.path}}};
        const Element page = naming_failures(root_, [&] { return root_.call_bucket(ask).xml("ListBucketResult"); });
        const auto is_marker = [this](const Element* one) { return (*one)["Key"].text == root_.path; };
        const auto is_locks = [this](const Element* one) { return (*one)["Prefix"].text == root_.path + kLocksFolder; };
        return std::ranges::all_of(page.all("Contents"), is_marker) &&
               std::ranges::all_of(page.all("CommonPrefixes"), is_locks);
    }

    int initialize(std::string_view description) override {
        const std::unique_ptr<Upload> file = upload(kDescriptionName);
        // Another command may have come first, and its description holds the key of its backups.
        if (read_object_range(root_.below(kDescriptionName), 0, 1)) return EEXIST;
        file->append(description);
        return file->commit();
    }

    std::string lock() override {
        held_lock();
        return "";
    }

    int read(const std::string& name, uint64_t offset, uint64_t length, Range* range) override {
        std::future<std::optional<Range>> result;
        if (const auto ahead = find_read(name, offset, length); ahead != reads_.end()) {
            result = std::move(ahead->result);
            reads_.erase(ahead);
        } else {
            result = begin_read(name, offset, length);
        }
        try {
            std::optional<Range> found = await(std::move(result));
            if (!found) return ENOENT;
            *range = std::move(*found);
            return 0;
        } catch (const Refused& refused) {
            // A service that has lost one object fails for it for ever, while it serves the others.
            if (refused.code < kInternalError.http || interrupted() || name == kDescriptionName) throw;
            await(begin_read(kDescriptionName, 0, 1));
            return EIO;
        }
    }

    void read_ahead(const std::string& name, uint64_t offset, uint64_t length) override {
        if (find_read(name, offset, length) != reads_.end()) return;
        if (reads_.size() == kReadsAheadMax) reads_.pop_front();
        reads_.push_back({name, offset, length, begin_read(name, offset, length)});
    }

    int list(const std::string& folder, const Visitor& visit) override {
        const Place place = root_.below(folder).as_directory();
        naming_failures(place, [&] {
            place.list(true, [&](const std::string& key, const Entry& entry) {
                visit(key.substr(root_.path.size()), entry.size);
            });
        });
        return 0;
    }

    std::unique_ptr<Upload> upload(const std::string& name) override {
        return std::make_unique<BucketUpload>(root_.below(name), held_lock());
    }
    int write(const std::string& name, const Payload& bytes) override {
        begin_change(name, [body = bytes.to_string()](const Place& object, BucketLock& lock) {
            object.call(locked(lock, {"PUT", {}, {}, body}));
        });
        return 0;
    }
    int remove(const std::string& name) override {
        removals_.push_back(name);
        if (removals_.size() == kKeysPerDeleteMax) send_removals();
        return 0;
    }
    int write_note(const std::string& name, std::string_view bytes) override {
        naming_failures(root_.below(name), [&] { root_.below(name).call({"PUT", {}, {}, bytes}); });
        return 0;
    }
    void while_waiting(const std::function<void()>& task) override { while_waiting_ = task; }
    int sync() override {
        send_removals();
        await_changes(0);
        return 0;
    }
    bool can_tear_writes() const override { return false; }

 private:
    struct Read {
        std::string name;
        uint64_t offset = 0;
        uint64_t length = 0;
        std::future<std::optional<Range>> result;
    };

    BucketLock& held_lock() {
        if (!lock_) naming_failures(root_, [this] { lock_.emplace(root_.below(kLocksFolder)); });
        return *lock_;
    }

    template <typename Value>
    Value await(std::future<Value> result) {
        while (while_waiting_ && result.wait_for(std::chrono::seconds(1)) == std::future_status::timeout)
            while_waiting_();
        return result.get();
    }

    std::future<std::optional<Range>> begin_read(const std::string& name, uint64_t offset, uint64_t length) {
        return std::async(std::launch::async, read_object_range, root_.below(name), offset, length);
    }

    std::deque<Read>::iterator find_read(const std::string& name, uint64_t offset, uint64_t length) {
        return std::ranges::find_if(reads_, [&](const Read& read) {
            return read.name == name && read.offset == offset && read.length == length;
        });
    }

    // Runs `change(object, lock)` on another thread.
    void begin_change(const std::string& name, auto change) {
        std::erase_if(reads_, [&name](const Read& read) { return read.name == name; });
        await_changes(kBackupChangesInFlightMax - 1);
        auto run = [change = std::move(change), &lock = held_lock(), object = root_.below(name)] {
            naming_failures(object, [&] { change(object, lock); });
        };
        changes_.push_back(std::async(std::launch::async, std::move(run)));
    }

    void send_removals() {
        const std::vector<std::string> names = std::exchange(removals_, {});
        if (names.size() > 1 && delete_in_one_request(root_, names, held_lock())) return;
        for (const std::string& name : names) begin_change(name, delete_one_object);
    }

    void await_changes(size_t left) {
        while (changes_.size() > left) {
            std::future<void> oldest = std::move(changes_.front());
            changes_.pop_front();
            await(std::move(oldest));
        }
    }

    Endpoint endpoint_;
    const Place root_;
    std::optional<BucketLock> lock_;
    std::function<void()> while_waiting_;
    std::vector<std::string> removals_;
    // Destroying these waits for their requests, before the lock is released.
    std::deque<Read> reads_;
    std::deque<std::future<void>> changes_;
};

}  // namespace

std::unique_ptr<BackupStorage> open_bucket_storage(const std::string& address, const BackupOrigin* origin) {
    signal(SIGPIPE, SIG_IGN);
    try {
        return std::make_unique<BucketStorage>(address, origin);
    } catch (const std::invalid_argument& why) {
        throw std::runtime_error(why.what());
    }
}

}  // namespace sandstore::s3
