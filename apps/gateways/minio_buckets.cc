#include "apps/gateways/minio_buckets.h"

#include <sys/inotify.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>

#include "actors/objects/bucket_name.h"
#include "apps/gateways/minio_mode.h"
#include "services/access/records.h"

namespace sandstore {

void MinioBuckets::log_failure(const char* what, const std::string& name, const std::string& error) const {
    cluster::Router& router = store_.router();
    router.world().dispatcher.logger().write(LogLevel::kError, router.wall_us(), "s3", what,
                                             {{"name", name}, {"error", error}});
}

Task<> MinioBuckets::start() {
    watch();
    pending_.insert(minio_mode().buckets.begin(), minio_mode().buckets.end());
    scan();
    creation_.emplace(create_pending());
    RequestHead listing;
    listing.target = "/";
    co_await await_created(listing);
}

void MinioBuckets::watch() {
    const std::string& directory = minio_mode().directory;
    inotify_ = FileDescriptor(inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
    if (inotify_.number() < 0 || inotify_add_watch(inotify_.number(), directory.c_str(), IN_CREATE | IN_MOVED_TO) < 0)
        return log_failure("Cannot watch the directory; new subdirectories become buckets at the next start", directory,
                           std::strerror(errno));
    const auto on_readable = [](int, short, void* self) { static_cast<MinioBuckets*>(self)->read_events(); };
    readable_.reset(event_new(loop_, inotify_.number(), EV_READ | EV_PERSIST, on_readable, this));
    event_add(readable_.get(), nullptr);
}

void MinioBuckets::scan() {
    std::error_code error, ignored;
    std::filesystem::directory_iterator entry(minio_mode().directory, error);
    for (; !error && entry != end(entry); entry.increment(error)) {
        const std::string name = entry->path().filename().string();
        if (is_valid_bucket_name(name) && entry->is_directory(ignored)) pending_.insert(name);
    }
}

void MinioBuckets::read_events() {
    alignas(inotify_event) char buffer[4096];
    const ssize_t bytes = ::read(inotify_.number(), buffer, sizeof(buffer));
    for (const char* at = buffer; at - buffer < bytes;) {
        const auto* change = reinterpret_cast<const inotify_event*>(at);
        at += sizeof(inotify_event) + change->len;
        if ((change->mask & IN_Q_OVERFLOW) != 0) scan();
        if ((change->mask & IN_ISDIR) == 0 || change->len == 0 || change->name[0] == '.') continue;
        if (is_valid_bucket_name(change->name)) {
            pending_.insert(change->name);
        } else {
            log_failure("Cannot create a bucket", change->name, "that is not a valid bucket name");
        }
    }
    if (creation_->is_done()) creation_.emplace(create_pending());
}

Task<> MinioBuckets::create_pending() {
    while (!pending_.empty()) {
        pb::Bucket bucket;
        bucket.set_name(*pending_.begin());
        bucket.set_creator(std::string(kRootUser));
        const auto policy = minio_mode().bucket_policies.find(bucket.name());
        if (policy != minio_mode().bucket_policies.end()) (*bucket.mutable_documents())["policy"] = policy->second;
        try {
            const pb::Dialect dialect = co_await dialect_.settle();
            bucket.set_dialect(dialect);
            co_await store_.buckets().create(bucket);
        } catch (const std::runtime_error& error) {
            log_failure("Cannot create a bucket", bucket.name(), error.what());
        }
        pending_.erase(bucket.name());
        for (const auto& resume : std::exchange(waiters_, {})) resume(true);
    }
}

Task<> MinioBuckets::await_created(const RequestHead& head) {
    const auto is_concerned = [&head](const std::string& name) {
        return head.path() == "/" || head.path().starts_with("/" + name) || head.header("host").starts_with(name + ".");
    };
    while (std::ranges::any_of(pending_, is_concerned)) {
        const Awaited<bool> created;
        waiters_.emplace_back(created.callback());
        co_await created;
    }
}

}  // namespace sandstore
