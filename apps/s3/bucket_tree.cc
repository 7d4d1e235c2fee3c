#include "apps/s3/bucket_tree.h"

#include "apps/s3/transfer.h"
#include "apps/s3/verify.h"
#include "runtime/thread_mutex.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/directory_headers.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

// Returns nothing if the service has no tags, or does not show them. Only Sandstore always counts them in a HEAD.
std::optional<NamedValues> tags_if_readable(const Place& object, const Fields& headers) {
    const bool has_tags = headers.contains("x-amz-tagging-count");
    try {
        return object.tags();
    } catch (const Refused& refused) {
        if (has_tags || (refused.code / 100 != 4 && refused.code != kNotImplemented.http)) throw;
    } catch (const Error&) {  // The service has ignored the query.
        if (has_tags) throw;
    }
    return std::nullopt;
}

// A directory bucket also identifies itself to a user who may read or write its objects, but not list them.
Fields bucket_headers(const Place& prefix) {
    try {
        return prefix.list_first_key().headers;
    } catch (const Refused& listing) {
        if (listing.code != kAccessDenied.http) throw;
        try {
            return prefix.call_bucket({"HEAD", {}, {{kDirectoryHeader, "?"}}}).headers;
        } catch (const Refused& head) {
            if (head.code / 100 != 4 && head.code != kNotImplemented.http) throw;
        }
        throw;
    }
}

class BucketTree final : public Tree, Copier {
 public:
    BucketTree(Endpoint& endpoint, ClusterTree& cluster, std::unique_ptr<Endpoint> owned = nullptr)
        : owned_(std::move(owned)), endpoint_(endpoint), cluster_(cluster) {}

    std::string_view scheme() const override { return "s3://"; }
    Copier* copier() override { return this; }
    bool is_directory(const std::string& path) override { return place(path).is_directory(); }

    TreeEntry find(const std::string& path, bool /*follows*/) override {
        try {
            return describe(path);
        } catch (const Refused& refused) {
            if (refused.code != kNoSuchKey.http) throw;
            return {};
        }
    }

    TreeEntry describe(const std::string& path) override try {
        Fields headers;
        TreeEntry entry = place(path).look(&headers);
        const MutexLock lock(mutex_);
        if (entry.inode != 0) directories_[place(path).bucket] = headers[kDirectoryHeader];
        return entry;
    } catch (const Refused& refused) {
        throw Refused(refused.code, refused.name, str_cat(scheme(), path, ": ", refused.what()));
    }

    void list(const std::string& directory, Depth depth, const Visitor& visit) override try {
        if (directory.empty()) {
            const Element all = endpoint_.call("", "", {}).xml("ListAllMyBucketsResult");
            for (const Element* bucket : all["Buckets"].all("Bucket"))
                visit((*bucket)["Name"].text, {{.type = pb::FILE_TYPE_DIRECTORY}});
            return;
        }
        const Place top = place(directory);
        const bool recurses = depth == kAllKeys || (depth == kComplete && !served_directory(top));
        top.list(recurses, [&](const std::string& key, const Entry& entry) {
            visit(key.substr(top.path.size(), key.size() - top.path.size() - entry.is_directory()), entry);
        });
    } catch (const Refused& refused) {
        throw Refused(refused.code, refused.name, str_cat("cannot list ", scheme(), directory, ": ", refused.what()));
    }

    StorageLocation locate(const std::string& directory, bool asks_cluster) override {
        const Place top = place(directory);
        const std::optional<std::string> served = served_directory(top);
        if (!served) return {top.bucket, endpoint_.url(), top.path, false, !is_type_known(top.bucket)};
        StorageLocation where{StorageLocation::kFiles};
        std::string_view birth_us = *served;
        if (const auto inode = whole_number(take_until(&birth_us, "-")); inode && asks_cluster)
            where = cluster_.locate_inode(*inode, [&](auto& it) { return str_cat(it.birth_time_us()) == birth_us; });
        where.path += top.path;
        where.is_top = top.path.empty();
        if (where.service == StorageLocation::kOwnCluster && cluster_.locate(where.path, true).path != where.path)
            throw PathError(top.text(), "is not a valid path, or leads through a symbolic link");
        return where;
    }

    void remove(const std::string& path, const TreeEntry& seen) override { remove(path, seen, {}); }

    bool remove_moved(const std::string& path, const TreeEntry& seen) override {
        const bool is_file = seen.inode != 0 && !path.ends_with('/');
        return remove(path, seen, is_file ? Fields{{kMovedHeader, "true"}} : Fields()).contains(kMovedHeader);
    }

    void prune(const std::string& directory) override try {
        const Place prefix = place(directory);
        if (!prefix.path.empty()) prefix.call({"DELETE", {}, {{kMovedHeader, "true"}}});
    } catch (const Refused& refused) {
        if (refused.code != kAccessDenied.http) throw;
    }

    // Returns the headers of the response.
    Fields remove(const std::string& path, const TreeEntry& seen, Fields headers) {
        const Place object = place(path);
        const auto remove_any = [&object, headers] { return object.call({"DELETE", {}, headers}).headers; };
        // The listed ETag of a file changes when another of its hard links is removed.
        const bool is_stale = seen.inode == 0 && seen.etag.ends_with("-1\"") && served_directory(object);
        if (!is_strong_etag(seen.etag) || is_stale) return remove_any();
        try {
            headers["if-match"] = seen.etag;
            return object.call({"DELETE", {}, headers}).headers;
        } catch (const Refused& refused) {
            // The condition may be unsupported, or need the permission to read.
            if (refused.code == kNotImplemented.http || refused.code == kAccessDenied.http) return remove_any();
            if (refused.code != kNoSuchKey.http) throw;
            return {};
        }
    }

    void copy(FileCopy& file) override {
        TransferOptions options{.threads = file.threads, .replaces = file.replaces, .progress = file.progress};
        if (!file.options.content_type.empty()) options.headers["content-type"] = file.options.content_type;
        const Transferred done = transfer(place_of(file.from), place_of(file.to), options);
        file.source = done.source;
        file.target = {{.type = pb::FILE_TYPE_REGULAR, .size = done.source.size}, done.etag};
        if (!file.options.moves && !file.from.is_bucket() && place_of(file.from).has_changed(done.source))
            throw std::runtime_error("the source changed during the upload; the object has its earlier content");
    }

    bool have_same_content(const FileCopy& file) override {
        const Place from = place_of(file.from), to = place_of(file.to);
        if (file.options.comparison == CopyComparison::kBytes) return have_same_bytes(from, to, file.threads);
        return s3::have_same_content(from, file.source, to, file.target, file.threads);
    }

    Metadata compare_metadata(const FileCopy& file) override {
        Fields source, target;
        place_of(file.from).look(&source);
        place_of(file.to).look(&target);
        if (!source.contains("content-type")) target.erase("content-type");  // The service has added its default.
        if (copied_headers(source) != copied_headers(target)) return Metadata::kOtherHeaders;
        if (is_from_sandstore(source) && is_from_sandstore(target) && !source.contains("x-amz-tagging-count") &&
            !target.contains("x-amz-tagging-count"))
            return Metadata::kSame;
        const std::optional<NamedValues> wanted = tags_if_readable(place_of(file.from), source);
        if (!wanted) return Metadata::kSame;
        const NamedValues present = tags_if_readable(place_of(file.to), target).value_or(NamedValues());
        return tags_header(*wanted) == tags_header(present) ? Metadata::kSame : Metadata::kOtherTags;
    }

    void copy_tags(const FileCopy& file) override {
        const Fields query = {{"tagging", ""}};
        place_of(file.to).call({"PUT", query, {}, place_of(file.from).call({"GET", query}).body});
    }

    bool is_outage(const std::exception& failure) const override {
        if (const auto* refused = dynamic_cast<const Refused*>(&failure)) return refused->code == 0;
        const auto* error = dynamic_cast<const PathError*>(&failure);
        return error && (error->code == pb::STATUS_UNAVAILABLE || error->code == pb::STATUS_DEADLINE_EXCEEDED);
    }

 private:
    Place place(const std::string& path) const { return Place::parse(str_cat(scheme(), path), &endpoint_); }

    static Place place_of(const CopyEnd& end) {
        if (end.is_bucket()) return static_cast<BucketTree*>(end.tree)->place(end.path);
        return {nullptr, "", end.path, end.tree};
    }

    bool is_type_known(const std::string& bucket) {
        const MutexLock lock(mutex_);
        return directories_.contains(bucket);
    }

    // Returns kDirectoryHeader, which release 0.4 leaves empty, or nothing unless this is a directory bucket.
    std::optional<std::string> served_directory(const Place& prefix) {
        const MutexLock lock(mutex_);
        if (const auto known = directories_.find(prefix.bucket); known != directories_.end()) return known->second;
        try {
            Fields headers = bucket_headers(prefix);
            std::optional<std::string>& directory = directories_[prefix.bucket];
            if (headers[kBucketTypeHeader] == "directory") directory = headers[kDirectoryHeader];
            return directory;
        } catch (const Refused& refused) {
            // Uploading needs no permission to list, and the next request reports a missing bucket.
            if (refused.code != kAccessDenied.http && refused.code != kNoSuchBucket.http) throw;
            return std::nullopt;
        }
    }

    const std::unique_ptr<Endpoint> owned_;
    Endpoint& endpoint_;
    ClusterTree& cluster_;
    ThreadMutex mutex_;
    std::map<std::string, std::optional<std::string>> directories_ GUARDED_BY(mutex_);  // By bucket.
};

}  // namespace

std::unique_ptr<Tree> bucket_tree(Endpoint& endpoint, ClusterTree& cluster) {
    return std::make_unique<BucketTree>(endpoint, cluster);
}

std::unique_ptr<Tree> bucket_tree(std::unique_ptr<Endpoint> endpoint, ClusterTree& cluster) {
    Endpoint& own = *endpoint;
    return std::make_unique<BucketTree>(own, cluster, std::move(endpoint));
}

}  // namespace sandstore::s3
