// POST /BUCKET?batch: small objects of one range, changed all or none, or read as of one moment
// (docs/reference/s3-api.md). For its rights each of them is, in turn, what the request names.
#include <deque>

#include "runtime/json/strict_json.h"
#include "runtime/text/base64.h"
#include "services/s3/content.h"
#include "services/s3/minio_requests.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/batch.h"

namespace sandstore::s3 {
namespace {

// Parsing costs far more per value than per byte, and no key is authorized yet. This one pass over the text refuses a
// document with more values than a valid batch can have.
void check_value_count(std::string_view document) {
    constexpr int kPunctuationMax = 16 * kBatchKeysMax;
    int punctuation = 0;
    bool in_string = false;
    for (size_t i = 0; i < document.size(); ++i) {
        const char c = document[i];
        if (in_string && c == '\\') {
            ++i;
        } else if (c == '"') {
            in_string = !in_string;
        } else if (!in_string && (c == ',' || c == ':' || c == '[' || c == '{' || c == '/')) {
            // The parser skips comments in some places, and a quotation mark in one would hide values from this count.
            if (c == '/' || ++punctuation > kPunctuationMax)
                fail(kInvalidArgument, "A batch must be a JSON array of 1 to 100 items.");
        }
    }
}

Json::Value result_of(const std::string& key, const pb::ObjectVersion& object, uint64_t version) {
    Json::Value json;
    json["key"] = key;
    if (!object.etag().empty()) json["etag"] = etag_of(object);
    if (version > kNullVersion) json["version"] = id_text(version);
    if (!object.imported().id().empty()) json["version"] = object.imported().id();
    return json;
}

Task<Json::Value> read_one(Call& call, const std::string& key, const pb::ObjectEntry& entry) {
    const pb::ObjectVersion& object = entry.object();
    Json::Value json = result_of(key, object, version_of(object));
    if (!entry.has_object()) co_return json;
    std::string bytes;
    BlobReader reader(call.store, call.bucket, object, 0, object.size(), call.reading.level);
    while (!reader.is_done()) {
        const BlobReader::Piece piece = co_await reader.next();
        bytes += piece.bytes.to_string();
    }
    json["data"] = base64_encode(bytes);
    co_return json;
}

Task<Json::Value> read_all(Call& call, const std::vector<BatchItem>& items) {
    std::vector<std::string> keys;
    for (const BatchItem& item : items) keys.push_back(item.key);
    // A request that holds memory must not wait for more, so the document's reservation is replaced.
    call.memory.resize(0);
    co_await reserve_for_document(&call.memory, kJsonBytesMax / 2);
    const pb::ObjectsRead found = co_await call.store.get_all(*call.bucket, keys, &call.reading);
    uint64_t bytes = 0;
    std::vector<Task<Json::Value>> reads;
    for (const pb::ObjectEntry& entry : found.entries()) {
        call.request.key = keys[reads.size()];
        if (!call.has_right("s3:GetObject", call.bucket.get(), call.request.key, &entry.object())) call.deny();
        if (!entry.has_object() && !call.may_learn_absence(*call.bucket, call.request.key)) call.deny();
        customer_key(call).demand_fits(entry.object());
        if ((bytes += entry.object().size()) > kJsonBytesMax)
            fail(kEntityTooLarge, "The objects in a batch must not exceed 1 MiB in total.");
        reads.push_back(read_one(call, keys[reads.size()], entry));
    }
    co_await call.confirm_rights();
    demand(found.refusal());
    Json::Value results;
    for (const Task<Json::Value>& read : reads) {
        Json::Value one = co_await read;
        results.append(std::move(one));
    }
    co_return results;
}

pb::ChangeObject step_of(Call& call, const BatchItem& item) {
    call.request.key = item.key;
    for (const char* name : kBatchHeaders) call.request.headers.erase(name);
    call.request.headers.insert(item.headers.begin(), item.headers.end());
    call.demand_right(item.data ? "s3:PutObject" : "s3:DeleteObject");
    pb::ChangeObject step = put_step(call, item.data ? describe_new(call) : pb::ObjectVersion());
    if (!item.data) step.mutable_remove();
    step.set_key(item.key);
    return step;
}

Task<BlobWriter*> store_content(Intake& intake, std::string bytes, pb::ChangeObject* step) {
    co_await intake.add(std::move(bytes));
    BlobWriter& writer = intake.finish(step);
    co_await writer.attach(step);
    co_return &writer;
}

Task<Json::Value> change_all(Call& call, const std::vector<BatchItem>& items) {
    call.begin_writing();
    call.bucket = co_await call.store.buckets().renew(call.bucket);
    pb::ChangeObject all;
    auto& steps = *all.mutable_batch()->mutable_steps();
    for (const BatchItem& item : items) steps.Add(step_of(call, item));
    std::deque<Intake> intakes;
    std::vector<Task<BlobWriter*>> storing;
    for (int i = 0; const BatchItem& item : items) {
        pb::ChangeObject* step = steps.Mutable(i++);
        call.request.key = item.key;
        if (item.data)
            storing.push_back(store_content(intakes.emplace_back(call, Fields(), pb::CHECKSUM_NONE), *item.data, step));
    }
    std::vector<BlobWriter*> writers;
    for (const Task<BlobWriter*>& one : storing) {
        BlobWriter* writer = co_await one;
        writers.push_back(writer);
    }
    const std::string lowest = std::ranges::min_element(items, {}, &BatchItem::key)->key;
    pb::ObjectChanged changed = co_await call.store.change(call.bucket, lowest, all);
    if (changed.refusal() == pb::REFUSAL_INLINE_FULL) {
        auto writer = writers.begin();
        for (pb::ChangeObject& step : steps) {
            if (step.has_put()) co_await (*writer++)->move_to_blob(&step);
        }
        changed = co_await call.store.change(call.bucket, lowest, all);
    }
    call.request.key = steps[changed.steps_size() - 1].key();
    demand(changed.refusal());
    for (BlobWriter* writer : writers) writer->note_committed();
    Json::Value results;
    for (int i = 0; i < steps.size(); ++i) {
        call.audit_key(steps[i].key(), "", steps[i].has_put() ? "s3:PutObject" : "s3:DeleteObject", nullptr);
        if (steps[i].has_remove()) call.gateway().traffic().count_delete(*call.bucket);
        if (changed.steps(i).overwrote()) call.gateway().traffic().count_overwrite(*call.bucket);
        results.append(result_of(steps[i].key(), steps[i].put().object(), changed.steps(i).version()));
    }
    co_return results;
}

}  // namespace

Task<> batch(Call& call) {
    if (call.user().empty()) call.deny();
    if (customer_key(call) || call.request.query.contains("versionId") ||
        call.request.headers.contains("x-amz-copy-source")) {
        fail(kInvalidArgument, "A batch does not support SSE-C keys, version ids or copy sources.");
    }
    const std::string document = co_await call.read_document(kJsonBytesMax);
    check_value_count(document);
    std::vector<BatchItem> items = batch_in(document);
    for (BatchItem& item : items) {
        item.key = key_in(*call.bucket, std::move(item.key));
        if (std::ranges::count(items, item.key, &BatchItem::key) > 1)
            fail(kInvalidArgument, "A key must not appear more than once in a batch.");
    }
    const Task<Json::Value> work = items[0].verb == "get" ? read_all(call, items) : change_all(call, items);
    const Json::Value results = co_await work;
    call.request.key.clear();
    co_await call.answer_document(json_line(results) + "\n", "application/json");
}

}  // namespace sandstore::s3
