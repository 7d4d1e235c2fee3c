#include "services/crypto/key_ring.h"

#include <stdexcept>

#include "runtime/hex.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"

namespace sandstore {
namespace {

constexpr std::string_view kKeyRingMark = "sandstore cluster keys";
constexpr int kKeyRingFormat = 1;

KeyRing key_ring_in(const Json::Value& json) {
    KeyRing ring;
    for (const Json::Value& key : json["keys"])
        ring.keys.push_back({base64_decode(key["key"].asString()).value_or(""), key["retired_us"].asUInt64()});
    ring.stage = static_cast<KeyRing::Stage>(json["stage"].asUInt());
    ring.attempt = json["attempt"].asUInt64();
    ring.is_overlapping = json["overlap"].asBool();
    ring.purpose = json["purpose"].asString();
    ring.next_ca = {json["next_ca"].asString(), json["next_ca_key"].asString()};
    for (const Json::Value& ca : json["obsolete_cas"])
        ring.obsolete_cas.push_back(from_hex(ca.asString()).value_or(""));
    return ring;
}

bool is_consistent(const KeyRing& ring) {
    const size_t valid = ring.stage == KeyRing::Stage::kStable ? 1 : 2;
    for (size_t i = 0; i < ring.keys.size(); ++i) {
        if ((ring.keys[i].retired_us == 0) != (i + valid >= ring.keys.size())) return false;
    }
    return ring.stage <= KeyRing::Stage::kSwitched && ring.keys.size() >= valid;
}

}  // namespace

KeyRing KeyRing::parse(std::string_view file) {
    KeyRing ring;
    const size_t mark = file.find(kKeyRingMark);
    if (mark == std::string_view::npos) {
        ring.keys = {{std::string(file)}};
        return ring;
    }
    std::string ignored;  // It could quote a key.
    const std::optional<Json::Value> json = parse_json(file.substr(mark + kKeyRingMark.size()), &ignored);
    try {
        if (json && (*json)["format"] == kKeyRingFormat) ring = key_ring_in(*json);
    } catch (const Json::Exception&) {
        ring = {};
    }
    if (!is_consistent(ring))
        throw std::runtime_error("is damaged, or from a newer release; copy it from another node");
    return ring;
}

ClusterKey KeyRing::single(std::string_view bytes) {
    const KeyText text = parse_key_text(bytes);
    if (text.key.size() >= ClusterKey::kBytesMin) return ClusterKey(text.key, text.legacy_forms());
    // A cluster can be running on a key that is long enough only with its blanks.
    if (text.legacy.size() >= ClusterKey::kBytesMin && !text.key.empty()) return ClusterKey(text.legacy);
    throw std::runtime_error("is shorter than 32 bytes; create a cluster key with `sandstore key cluster FILE`");
}

std::string KeyRing::text() const {
    Json::Value json;
    json["format"] = kKeyRingFormat;
    json["stage"] = static_cast<int>(stage);
    json["attempt"] = Json::UInt64{attempt};
    json["purpose"] = purpose;
    for (const Key& key : keys) {
        Json::Value& entry = json["keys"].append(Json::objectValue);
        entry["key"] = base64_encode(key.bytes);
        if (key.retired_us != 0) entry["retired_us"] = Json::UInt64{key.retired_us};
    }
    if (stage != Stage::kStable) {
        if (is_overlapping) json["overlap"] = true;
        json["next_ca"] = next_ca.certificate;
        json["next_ca_key"] = next_ca.key;
        for (const std::string& ca : obsolete_cas) json["obsolete_cas"].append(to_hex(ca));
    }
    return str_cat(kKeyRingMark, "\n", json_line(json), "\n");
}

ClusterKey KeyRing::cluster_key() const {
    const Key& current = keys.at(keys.size() - (stage == Stage::kDistributed ? 2 : 1));
    ClusterKey all = single(current.bytes);
    for (const Key& key : keys) {
        if (&key != &current) all = all.with(single(key.bytes), key.retired_us);
    }
    return all;
}

ClusterKey KeyRing::newest_key() const {
    KeyRing ended = *this;
    if (stage != Stage::kStable) ended.keys.at(keys.size() - 2).retired_us = 1;
    ended.stage = Stage::kStable;
    return ended.cluster_key();
}

}  // namespace sandstore
