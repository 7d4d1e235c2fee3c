#include "tests/sim/replication/two_sites.h"

#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/jobs/replica.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr const char* kSteadyNode = "node-1";
constexpr uint64_t kModelPartBytes = 8;

SimOptions cluster_options() {
    SimOptions options;
    options.election_min_ms = 1000;
    options.election_max_ms = 2000;
    options.heartbeat_ms = 300;
    options.range_rows_max = 16;
    options.inline_bytes = 4096;
    return options;
}

SiteOptions site_options(uint64_t journal_bytes) {
    return {{ClusterKey(std::string(32, 'k'))}, [] { return "cluster"; }, "us-east-1", journal_bytes};
}

}  // namespace

TwoSites::TwoSites(uint64_t seed, Options options)
    : dice(seed, 92), options_(options), cluster_(3, seed, cluster_options()), worlds_(cluster_, seed) {
    if (options.has_parts) simulated_part_bytes = kModelPartBytes;
    cluster_.start_all();
    pass(8);
    cluster::World world = worlds_.world(kSteadyNode);
    world.timeout_us = 60'000'000;
    site_.emplace(store_.emplace(world, s3::StoreOptions()), site_options(0));
    for (const char* site : {"a", "b"}) create(site);
    for (const char* id : {"node-2", "node-3"}) start(id);
}

TwoSites::~TwoSites() {
    simulated_part_bytes = usual_part_bytes_;
}

void TwoSites::shift_clock(int64_t offset_s) {
    clock_offset_us_ = offset_s * 1'000'000;
    has_shifted_clock_ = true;
}

uint64_t TwoSites::clock_of(const std::string& site, uint64_t true_us) const {
    return true_us + static_cast<uint64_t>(site == "b" ? clock_offset_us_ : 0);
}

void TwoSites::suspend_versioning() {
    settings_["b"].versioning = "Suspended";
    std::erase_if(protected_, [](const auto& one) { return one.first.first == "b"; });
}

void TwoSites::start(const std::string& id) {
    cluster::World world = worlds_.world(id);
    world.send = std::bind_front(&TwoSites::send, this);
    nodes_.try_emplace(id, world, site_options(options_.journal_bytes));
}

void TwoSites::crash_a_node() {
    const std::string victim = dice.below(2) == 0 ? "node-2" : "node-3";
    if (dice.below(3) == 0) {
        cluster_.network().partition({victim});
        pass(1 + dice.below(10));
        return cluster_.network().heal();
    }
    nodes_.erase(victim);
    cluster_.power_cut(victim);
    pass(dice.below(8));
    cluster_.start(victim);
    start(victim);
    pass(3);
}

void TwoSites::check(bool holds, const std::string& otherwise) {
    if (!holds && violation.empty()) violation = otherwise;
}

std::string TwoSites::keys(const std::string& site) {
    std::string text;
    for (const auto& [key, object] : sites_[site]) str_append(&text, text.empty() ? "" : " ", key);
    return text;
}

// --- Users

Mutex::Lock TwoSites::lock() {
    return worlds_.finish(writing_.lock(Deadline(store_->router())));
}

void TwoSites::ask_root(Message request) {
    worlds_.finish(store_->router().ask_root(std::move(request)));
}

void TwoSites::create(const std::string& site) {
    settings_[site] = {.versioning = "", .lifecycle = std::string(kOperatorsLifecycle)};
    const auto is_here = [&site](const auto& one) { return one.first.first == site; };
    std::erase_if(old_versions_, is_here);
    std::erase_if(protected_, is_here);
    pb::Bucket settings;
    settings.set_name("site-" + site);
    if (site == "a" && options_.of_directory) {
        Message request;
        request->mutable_mutation()->mutable_make_directory()->mutable_at()->set_path("/top");
        ask_root(std::move(request));
        *settings.mutable_directory() = worlds_.finish(store_->directories().bind("/top"));
    }
    worlds_.finish(store_->buckets().create(settings));
    buckets_[site] = worlds_.finish(store_->buckets().find(settings.name()));
}

Task<> TwoSites::store(std::string site, std::string key, std::optional<Object> object) {
    const s3::BucketPointer bucket = buckets_[site];
    pb::ChangeObject step;
    step.set_key(key);
    step.mutable_remove();
    const bool is_plain_file = object && object->cause == pb::ChangeOrigin::COPY;
    if (object) {
        pb::ObjectVersion& version = *step.mutable_put()->mutable_object();
        step.mutable_origin()->set_cause(object->cause);
        version.set_size(object->content.size());
        version.set_etag(s3::Hash().add(object->content).finish());
        if (object->lineage.has_origin())
            *step.mutable_origin()->mutable_lineage() = std::exchange(object->lineage, {});
        if (object->part_bytes != 0) {
            s3::Hash whole;
            for (size_t at = 0; at < object->content.size(); at += object->part_bytes) {
                whole.add(s3::Hash().add(object->content.substr(at, object->part_bytes)).finish());
                version.set_parts_count(version.parts_count() + 1);
            }
            version.set_etag(whole.finish());
        }
        const bool is_opaque = site == "b" && options_.has_opaque_etags;
        const std::string opaque = to_hex(s3::Hash().add(str_cat("opaque ", ++opaque_etags_)).finish());
        object->etag = str_cat("\"", is_opaque ? opaque : etag_of(version), "\"");
        if (!bucket->is_directory()) version.set_data(object->content);
        for (const auto& [name, value] : object->headers) {
            pb::NamedValue& header = *version.add_headers();
            header.set_name(name);
            header.set_value(value);
        }
    }
    if (bucket->is_directory()) {
        Message request;
        pb::ChangeFileObject& change = object ? *request->mutable_client_write()->mutable_object()
                                              : *request->mutable_mutation()->mutable_change_file_object();
        *change.mutable_directory() = bucket->settings.directory();
        *change.mutable_change() = step;
        if (object) {
            request->mutable_client_write()->mutable_at()->set_inode(change.directory().inode());
            request->mutable_client_write()->mutable_at()->set_path(key);
            request->mutable_client_write()->set_create(true);
            if (is_plain_file) request->mutable_client_write()->clear_object();
            request.payload = Payload(object->content);
        }
        co_await store_->router().ask_root(std::move(request));
    } else {
        co_await store_->change(bucket, key, step);
    }
    keep_version(site, key);
    if (!object) co_return static_cast<void>(sites_[site].erase(key));
    const pb::ObjectsRead read = co_await store_->get(*bucket, key, kCurrentVersion, false);
    object->cause = pb::ChangeOrigin::REQUEST;
    object->written_us = clock_of(site, read.object().modified_us());
    object->version_id = is_versioned(site) ? str_cat("v", ++model_ids_) : "null";
    arrived_[{site, key}][object->content] = contents_;
    if (is_versioned(site)) protected_[{site, key}].insert(object->content);
    sites_[site][key] = *object;
}

void TwoSites::keep_version(const std::string& site, const std::string& key) {
    const auto current = sites_[site].find(key);
    if (current == sites_[site].end() || !(is_versioned(site) || current->second.version_id != "null")) return;
    std::vector<Object>& old = old_versions_[{site, key}];
    old.insert(old.begin(), current->second);
}

std::string TwoSites::new_content() {
    return str_cat(++contents_, std::string(dice.below(3) * (options_.has_parts ? kModelPartBytes : 1), ' '));
}

void TwoSites::write(const std::string& site, const std::string& key, Object object) {
    discard(site, key);
    object.written_at = contents_;
    placed_[{key, object.content}].push_back(contents_);
    worlds_.finish(store(site, key, std::move(object)));
}

void TwoSites::put(const std::string& site, const std::string& key) {
    const Mutex::Lock held = lock();
    write(site, key, {.content = new_content()});
}

void TwoSites::rewrite(const std::string& site, const std::string& key, bool is_multipart) {
    const Mutex::Lock held = lock();
    if (!sites_[site].contains(key)) return;
    Object next{.content = str_cat(++contents_),
                .headers = sites_[site][key].headers,
                .part_bytes = is_multipart ? kReplicaPartBytes : 0};
    next.content.resize(std::max(next.content.size(), sites_[site][key].content.size()), ' ');
    write(site, key, next);
}

void TwoSites::make_empty(const std::string& key) {
    const Mutex::Lock held = lock();
    ++contents_;
    write("a", key, {});
}

void TwoSites::touch(const std::string& key, int64_t offset_s) {
    const Mutex::Lock held = lock();
    if (!options_.of_directory || !sites_["a"].contains(key)) return;
    const uint64_t now_us = store_->router().wall_us();
    Message request;
    pb::SetAttributes& attributes = *request->mutable_mutation()->mutable_set_attributes();
    attributes.mutable_at()->set_path("/top/" + key);
    attributes.set_modify_time_us(now_us + static_cast<uint64_t>(offset_s * 1'000'000));
    ask_root(std::move(request));
    sites_["a"][key].renamed_us = now_us;
    touched_.insert(sites_["a"][key].content);
}

void TwoSites::restore_version(const std::string& key) {
    const Mutex::Lock held = lock();
    if (old_versions_[{"b", key}].empty()) return;
    ++contents_;
    write("b", key, old_versions_[{"b", key}].front());
}

void TwoSites::note_removal(const std::string& site, const std::string& key) {
    if (site == "a" && is_deleting_) removed_us_.emplace(key, store_->router().now_us());
}

void TwoSites::remove(const std::string& site, const std::string& key) {
    const Mutex::Lock held = lock();
    if (!sites_[site].contains(key)) return;
    discard(site, key);
    note_removal(site, key);
    worlds_.finish(store(site, key, std::nullopt));
}

void TwoSites::move_path(const std::string& from, const std::string& to) {
    Message request;
    request->mutable_mutation()->mutable_rename()->mutable_from()->set_path(from);
    request->mutable_mutation()->mutable_rename()->mutable_to()->set_path(to);
    ask_root(std::move(request));
}

void TwoSites::rename(const std::string& from, const std::string& to) {
    const Mutex::Lock held = lock();
    Objects moved = sites_["a"];
    std::erase_if(
        moved, [&](const auto& one) { return from.ends_with('/') ? !one.first.starts_with(from) : one.first != from; });
    for (const auto& [key, object] : moved) {
        const std::string next = to + key.substr(from.size());
        discard("a", next);
        note_removal("a", key);
        placed_[{next, object.content}].push_back(++contents_);
        if (options_.of_directory) {
            sites_["a"][next] = object;
            sites_["a"][next].written_at = arrived_[{"a", next}][object.content] = contents_;
            if (!from.ends_with('/')) sites_["a"][next].renamed_us = store_->router().wall_us();
            sites_["a"].erase(key);
        } else {
            Object copied = object;
            copied.cause = pb::ChangeOrigin::COPY;
            copied.written_at = contents_;
            worlds_.finish(store("a", next, copied));
            worlds_.finish(store("a", key, std::nullopt));
        }
    }
    if (options_.of_directory && !moved.empty())
        move_path(str_cat("/top/", s3::trimmed(from, "/")), str_cat("/top/", s3::trimmed(to, "/")));
}

void TwoSites::copy(const std::string& from, const std::string& to) {
    const Mutex::Lock held = lock();
    if (!sites_["a"].contains(from)) return;
    ++contents_;
    write("a", to, {.content = sites_["a"][from].content, .cause = pb::ChangeOrigin::COPY});
}

// Content that the site also has under another key stays in use.
void TwoSites::discard(const std::string& site, const std::string& key) {
    if (!sites_[site].contains(key)) return;
    const std::string& content = sites_[site][key].content;
    const auto is_same = [&](const auto& one) { return one.second.content == content && !is_spare_key(one.first); };
    if (site == "b" || std::ranges::count_if(sites_[site], is_same) <= 1) discarded_.insert(content);
}

TwoSites::Objects TwoSites::back_up() {
    const Mutex::Lock held = lock();
    Objects backup = sites_["a"];
    const cluster::Rows rows(store_->router(), buckets_["a"]->table());
    for (auto& [key, object] : backup) object.row = worlds_.finish(rows.get(row_of(key))).value();
    return backup;
}

// A bucket is emptied first, as by `aws s3 rb --force`, but without the S3 server's guard.
void TwoSites::restore(const Objects& backup) {
    const Mutex::Lock held = lock();
    if (options_.of_directory) move_path("/top", str_cat("/lost-", ++contents_));
    for (const auto& [key, object] : std::exchange(sites_["a"], {})) {
        if (!options_.of_directory) worlds_.finish(store("a", key, std::nullopt));
    }
    worlds_.finish(store_->delete_bucket(buckets_["a"]));
    create("a");
    for (const auto& [key, object] : backup) {
        Message request;
        if (options_.of_directory) {
            worlds_.finish(store("a", key, object));
            request->mutable_mutation()->mutable_set_attributes()->mutable_at()->set_path("/top/" + key);
            request->mutable_mutation()->mutable_set_attributes()->set_modify_time_us(object.written_us);
            ask_root(std::move(request));
        } else {
            cluster::add_put(request->mutable_mutation()->mutable_change_rows(), row_of(key), object.row);
            worlds_.finish(store_->router().ask_table(buckets_["a"]->table(), row_of(key), std::move(request)));
        }
    }
    sites_["a"] = backup;
    // Site b may bring back what came after the backup.
    for (auto& [place, contents] : arrived_) {
        if (place.first != "a") continue;
        const uint64_t saved_at = backup.contains(place.second) ? backup.at(place.second).written_at : 0;
        const std::string saved = backup.contains(place.second) ? backup.at(place.second).content : "";
        std::erase_if(contents, [&](const auto& one) { return one.second > saved_at && one.first != saved; });
    }
}

// --- The operator

Json::Value TwoSites::command(const std::string& action, const std::string& rule, const std::string& json) {
    std::string error;
    Json::Value request = parse_json(json, &error).value();
    request["kind"] = kReplication;
    request["action"] = action;
    request["name"] = rule;
    if (action == "add") {
        request["source"] = "s3://site-" + rule;
        request["url"] = str_cat(kModelUrl, other_site(rule));
        request["access_key"] = request["secret"] = "key";
    }
    // A command that fails may still take effect.
    is_deleting_ |= request.get("delete", {}).asBool();
    if (request.get("overwrite_newer", {}).asBool()) overwritable_ = contents_;
    if (action == "confirm") confirmed_us_ = store_->router().now_us();
    for (const auto& [key, object] : sites_["b"]) {
        if (action == "prune" && rule == "a" && !sites_["a"].contains(key) && !object.headers.empty())
            pruned_.insert(key);
    }
    try {
        Json::Value response =
            worlds_.finish(nodes_.at(dice.below(2) == 0 ? "node-2" : "node-3").feeds.administer(request));
        if (request.get("delete", {}) == false) is_deleting_ = false;
        const std::string target = other_site(rule);
        if (action == "add" && response.isMember("notes"))
            check(is_versioned(target) != response.isMember("notice") || link.fault_percent != 0,
                  "the operator is told wrongly: " + json_line(response));
        return response;
    } catch (const cluster::Error&) {
        return {};
    }
}

void TwoSites::age_last_scan() {
    command("pause");
    pass(5);
    const std::string key = str_cat(kLeaseRows, kReplication, "/a");
    Document lease = worlds_.finish(site_->get(key));
    lease.json["progress"]["scanned_us"] = 1;
    lease.json["token"] = "of another holder";
    worlds_.finish(site_->put(key, lease));
    pass(10);
    command("resume");
}

bool TwoSites::await_sync(const std::string& rule, uint64_t seconds) {
    command("verify", rule);
    for (; seconds > 0; --seconds, pass(1)) {
        const Json::Value status = command("list", rule)[0];
        if (status.isNull() || s3::is_among("paused stopped", status["state"].asString())) break;
        if (!status["in_sync"].asBool()) continue;
        const Objects& target = sites_[other_site(rule)];
        for (const auto& [key, object] : sites_[rule])
            check(is_spare_key(key) || (target.contains(key) && target.at(key).content == object.content),
                  "in sync without " + key);
        return true;
    }
    return false;
}

}  // namespace sandstore::feed
