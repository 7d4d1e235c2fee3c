#include "services/feed/jobs/verified_pairs.h"

#include "runtime/text.h"

namespace sandstore::feed {

std::string VerifiedPairs::rows_of(const std::string& rule_name) {
    return str_cat(kVerifiedRows, rule_name, "/");
}

Task<> VerifiedPairs::apply_to(Replica* replica) const {
    if (replica->stamp.is_proven) co_return;
    const Document row = co_await site_.get(rows_ + replica->key);
    replica->has_verified_row = row.version != 0;
    if (!replica->has_verified_row) co_return;
    const auto pair = read_state<VerifiedPair>(row.json);
    const bool has_same_stamp = pair.stamp == replica->header(kStampHeader);
    if (!pair.source_etag.empty() && pair.target_etag == replica->etag) {
        replica->equal_source_etag = pair.source_etag;
        replica->equal_in_generation = pair.generation;
        if (has_same_stamp && pair.proves_stamp && !replica->is_cleared()) replica->prove_stamp();
    } else if (has_same_stamp) {
        replica->drop_stamp();
    }
}

Task<> VerifiedPairs::store(std::string key, VerifiedPair pair) const {
    Json::Value json;
    write_state(std::move(pair), &json);
    pb::ChangeRows request;
    cluster::add_put(&request, rows_ + key, json_line(json));
    co_await site_.rows.change(std::move(request));
}

Task<> VerifiedPairs::forget(const Replica& replica) const {
    if (replica.has_verified_row) co_await site_.rows.remove(rows_ + replica.key);
}

}  // namespace sandstore::feed
