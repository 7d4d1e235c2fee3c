#include "apps/search/index_namer.h"

#include <algorithm>
#include <utility>

#include "services/search/catalog/names_by_uuid.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kNamesPatienceUs = 1'000'000;
constexpr uint64_t kNamesMajorityPatienceUs = 300'000;  // Then any replica of the catalog will do.
constexpr uint64_t kNamesPollUs = 10'000;

Task<> decode_on_worker(WorkerPool* pool, std::function<void()> job) {
    const auto run = [&job] {
        job();
        return true;
    };
    co_await pool->run(run);
}

}  // namespace

std::shared_ptr<IndexNamer> IndexNamer::attach(HttpServer& http, cluster::Router& router,
                                               std::shared_ptr<WorkerPool> pool) {
    auto namer = std::make_shared<IndexNamer>(router, std::move(pool));
    AskStatus& ask = http.ask_status();
    ask = [inner = std::move(ask), weak = std::weak_ptr(namer)](pb::ClusterStatusRequest request, StatusDone done) {
        const bool may_wait = !request.local();
        inner(std::move(request),
              [weak, may_wait, done = std::move(done)](const pb::ClusterStatus* status, std::string error) {
                  const std::shared_ptr<IndexNamer> self = weak.lock();
                  if (status == nullptr || self == nullptr) return done(status, std::move(error));
                  self->on_status(*status, may_wait, done);
              });
    };
    return namer;
}

IndexNamer::IndexNamer(cluster::Router& router, std::shared_ptr<WorkerPool> pool)
    : router_(router), pool_(std::move(pool)) {
    options_.run_job = std::bind_front(decode_on_worker, pool_.get());
    options_.read_patience_us = kNamesMajorityPatienceUs;
    options_.waits_for_elections = false;
}

void IndexNamer::on_status(pb::ClusterStatus status, bool may_wait, StatusDone done) {
    if (texts_with_indices(&status).empty()) return done(&status, "");
    if (!refresh_ || refresh_->is_done()) refresh_.emplace(refresh());
    answers_.remove_if([](const Task<>& task) { return task.is_done(); });
    answers_.push_back(answer(std::move(status), may_wait, std::move(done)));
}

Task<> IndexNamer::answer(pb::ClusterStatus status, bool may_wait, StatusDone done) {
    std::vector<std::string*> unnamed = texts_with_indices(&status);
    const uint64_t until_us = router_.now_us() + (may_wait ? kNamesPatienceUs : 0);
    while (true) {
        std::erase_if(unnamed, [this](std::string* text) { return name_indices(names_, text); });
        if (unnamed.empty() || refresh_->is_done() || router_.now_us() >= until_us) break;
        co_await router_.world().sleep(kNamesPollUs);
    }
    done(&status, "");
}

Task<> IndexNamer::refresh() {
    try {
        const CatalogPointer latest = co_await mirror_.read(true);
        if (std::exchange(catalog_, latest) != latest) names_ = names_by_uuid(*latest);
    } catch (const Error&) {
        // The names that are known remain.
    }
}

}  // namespace sandstore::search
