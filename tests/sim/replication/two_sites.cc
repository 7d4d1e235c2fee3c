#include "tests/sim/replication/two_sites.h"

#include "actors/objects/object_headers.h"
#include "net/http/http_words.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/jobs/replica.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/s3/protocol/change_time_header.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::feed {
namespace {

constexpr std::string_view kModelUrl = "http://s3.test/site-";
constexpr const char* kSteadyNode = "node-1";
constexpr uint64_t kLeastDelayUs = 10'000'000;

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

std::string other_site(const std::string& site) {
    return site == "a" ? "b" : "a";
}

}  // namespace

TwoSites::TwoSites(uint64_t seed, Options options)
    : dice(seed, 92), options_(options), cluster_(3, seed, cluster_options()), worlds_(cluster_, seed) {
    cluster_.start_all();
    pass(8);
    cluster::World world = worlds_.world(kSteadyNode);
    world.timeout_us = 60'000'000;
    site_.emplace(store_.emplace(world, s3::StoreOptions()), site_options(0));
    for (const char* site : {"a", "b"}) create(site);
    for (const char* id : {"node-2", "node-3"}) start(id);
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
        if (object->is_multipart) {
            version.set_etag(s3::Hash().add(version.etag()).finish());
            version.set_parts_count(1);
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
    if (!object) co_return static_cast<void>(sites_[site].erase(key));
    const pb::ObjectsRead read = co_await store_->get(*bucket, key, kCurrentVersion, false);
    object->cause = pb::ChangeOrigin::REQUEST;
    object->written_us = read.object().modified_us();
    sites_[site][key] = *object;
}

void TwoSites::put(const std::string& site, const std::string& key) {
    const Mutex::Lock held = lock();
    discard(site, key);
    worlds_.finish(store(site, key, Object{str_cat(++contents_, std::string(dice.below(3), ' ')), {}}));
    placed_[{key, sites_[site][key].content}].push_back(contents_);
}

void TwoSites::rewrite(const std::string& site, const std::string& key, bool is_multipart) {
    const Mutex::Lock held = lock();
    if (!sites_[site].contains(key)) return;
    discard(site, key);
    Object next{.content = str_cat(++contents_), .headers = sites_[site][key].headers, .is_multipart = is_multipart};
    next.content.resize(std::max(next.content.size(), sites_[site][key].content.size()), ' ');
    worlds_.finish(store(site, key, next));
    placed_[{key, next.content}].push_back(contents_);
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
            if (!from.ends_with('/')) sites_["a"][next].renamed_us = store_->router().wall_us();
            sites_["a"].erase(key);
        } else {
            Object copied = object;
            copied.cause = pb::ChangeOrigin::COPY;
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
    const Object copied{.content = sites_["a"][from].content, .cause = pb::ChangeOrigin::COPY};
    placed_[{to, copied.content}].push_back(++contents_);
    worlds_.finish(store("a", to, copied));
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

// --- The S3 service

void TwoSites::check_change(const std::string& site, const std::string& key, const std::optional<Object>& next) {
    if (!sites_[site].contains(key)) return;
    const std::string content = sites_[site][key].content;
    if (next && next->content == content) return;
    // A rule sets an object aside, and names it, if a user has put a newer one under its key at the target.
    const auto is_refused = [&](const std::string& source_key) {
        const auto there = sites_[site].find(source_key);
        return there != sites_[site].end() && !there->second.headers.contains(kStampHeader) &&
               std::stoul(there->second.content) > std::stoul(content);
    };
    const auto count_at = [&](const std::string& name) {
        return std::ranges::count_if(sites_[name], [&](const auto& one) {
            return one.second.content == content &&
                   (name == site || !(is_spare_key(one.first) || is_refused(one.first)));
        });
    };
    const bool is_lost = count_at(site) == 1 && !discarded_.contains(content);
    check(!is_lost || count_at(other_site(site)) == 0, "content that the source has is lost with " + key);
    if (is_spare_key(key)) return;
    if (next) {
        const uint64_t number = std::stoul(content);
        const bool was_moved_over_it = placed_.at({key, next->content}).back() > placed_.at({key, content}).front();
        return check(std::stoul(next->content) > number || was_moved_over_it || number <= overwritable_,
                     "a newer object is overwritten: " + key);
    }
    if (site == "b" && pruned_.contains(key)) return static_cast<void>(discarded_.insert(content));
    check(!is_lost, "the last copy is deleted with " + key);
    if (site == "a") return;
    check(removed_us_.contains(key), "a delete was not asked for: " + key);
    check(removed_us_[key] + kLeastDelayUs <= store_->router().now_us() || removed_us_[key] <= confirmed_us_,
          "a delete comes early: " + key);
}

Task<ServiceResponse> TwoSites::send(OutsideCall call) {
    call.sign(&call);
    const auto is_below = [&](const std::string& prefix) {
        return !prefix.empty() && !is_spare_key(call.request.url) &&
               call.request.url.substr(kModelUrl.size() + 2).starts_with(prefix);
    };
    const auto has_fault = [this] { return dice.below(300) < link.fault_percent; };
    uint64_t delay_us = 1000 + dice.below(20'000);
    if (call.request.method == "PUT")
        delay_us += is_below(link.slow_prefix) ? 60'000'000 : link.upload_us - dice.below(link.upload_us / 2);
    const bool is_refused = is_below(link.refused_prefix) || has_fault();
    const bool is_lost = !is_refused && has_fault();
    if (is_lost || (!is_refused && has_fault()))
        requests_.add(deliver(call, dice.below(3'000'000), [](const auto&) {}));
    if (is_refused || is_lost) {
        co_await worlds_.sleep(dice.below(200'000));
        co_return ServiceResponse{.code = is_refused ? 500 : 0, .error = "timeout"};
    }
    co_await worlds_.sleep(delay_us);  // A request whose body is cut short is not applied.
    const Awaited<ServiceResponse> response;
    requests_.add(deliver(std::move(call), dice.below(20'000), response.callback()));
    co_return co_await response;
}

Task<> TwoSites::deliver(OutsideCall call, uint64_t delay_us, std::function<void(ServiceResponse)> respond) {
    co_await worlds_.sleep(delay_us);
    ServiceResponse response{.code = 500};
    try {
        response = co_await serve(call);
    } catch (const cluster::Error& error) {
        check(false, str_cat("the model fails: ", error.what()));
    }
    respond(std::move(response));
}

Task<ServiceResponse> TwoSites::serve(const OutsideCall& call) {
    const Mutex::Lock held = co_await writing_.lock(Deadline(store_->router()));
    std::string_view rest = std::string_view(call.request.url).substr(kModelUrl.size());
    std::string_view path = s3::take_until(&rest, "?");
    const std::string site(s3::take_until(&path, "/")), key = s3::url_decode(path);
    Fields query, headers = call.request.headers;
    for (std::string_view value : s3::list_in(rest, "&")) {
        const std::string name(s3::take_until(&value, "="));
        query[name] = s3::url_decode(value);
    }
    if (key.empty()) co_return co_await list(site, query, headers);
    ++object_requests;
    if (call.request.method == "DELETE" && !link.may_delete) co_return ServiceResponse{.code = 403};
    if (headers.contains("x-amz-copy-source") && !link.may_copy) co_return ServiceResponse{.code = 501};
    Objects& objects = sites_[site];
    const bool exists = objects.contains(key);
    if (!exists && (call.request.method != "PUT" || headers.contains("if-match")))
        co_return ServiceResponse{.code = 404};
    if (call.request.method == "HEAD") {
        ServiceResponse response{.code = 200, .headers = objects[key].headers};
        response.headers["etag"] = objects[key].etag;
        if (site == "b" && options_.has_opaque_etags) response.headers["x-amz-server-side-encryption"] = "aws:kms";
        response.headers["content-length"] = str_cat(objects[key].content.size());
        response.headers[s3::kChangeTimeHeader] = str_cat(std::max(objects[key].written_us, objects[key].renamed_us));
        response.headers["last-modified"] = http_date(objects[key].written_us);
        co_return response;
    }
    if (exists && headers["if-match"] != objects[key].etag) co_return ServiceResponse{.code = 412};
    if (call.request.method == "GET") {
        ++downloads;
        co_return ServiceResponse{.code = 206, .body = objects[key].content};
    }
    std::optional<Object> next;
    if (call.request.method == "PUT") {
        if (!exists && objects.size() >= link.objects_max) co_return ServiceResponse{.code = 507};
        if (is_spare_key(key)) ++spares;
        next = Object{call.body, call.request.headers};
        std::erase_if(next->headers, [](const auto& header) { return !is_stored_header(header.first); });
        if (const std::string from = s3::url_decode(headers["x-amz-copy-source"]); !from.empty()) {
            const auto copied = objects.find(from.substr(from.find('/', 1) + 1));
            if (copied == objects.end() || headers["x-amz-copy-source-if-match"] != copied->second.etag)
                co_return ServiceResponse{.code = 412};
            next->content = copied->second.content;
        } else {
            check(!exists || objects[key].content != call.body, "equal data is sent again: " + key);
            ++uploads;
        }
    }
    check_change(site, key, next);
    co_await store(site, key, next);
    const std::string etag = next ? objects[key].etag : "";
    co_return ServiceResponse{
        .code = 200, .headers = {{"etag", etag}}, .body = str_cat("<Result><ETag>", etag, "</ETag></Result>")};
}

// Its pages are short, as those of S3 may be.
Task<ServiceResponse> TwoSites::list(std::string site, Fields query, Fields headers) {
    ServiceResponse response{.code = 200};
    if (headers.contains(kPlacesHeader)) response.headers = co_await places_of(*site_, buckets_[site], "", headers);
    s3::XmlWriter xml("ListBucketResult");
    uint64_t room = 1 + dice.below(20);
    std::string after = std::max(query["start-after"], query["continuation-token"]);
    for (const auto& [key, object] : sites_[site]) {
        if (key <= after || !key.starts_with(query["prefix"])) continue;
        if (room-- == 0) {
            xml.add("IsTruncated", "true").add("NextContinuationToken", after);
            break;
        }
        xml.open("Contents").add("Key", key).add("Size", object.content.size()).add("ETag", object.etag);
        xml.add("LastModified", s3::xml_time(s3::whole_seconds(object.written_us))).close();
        after = key;
    }
    response.body = xml.finish();
    co_return response;
}

}  // namespace sandstore::feed
