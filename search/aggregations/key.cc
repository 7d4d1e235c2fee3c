#include "search/aggregations/key.h"

#include "search/base/error.h"

namespace sandstore::search::aggs {

void Key::encode(ByteWriter* out) const {
    out->varint(static_cast<uint64_t>(kind));
    if (kind == ValueKind::kString) {
        out->string(text);
    } else {
        out->fixed(number);
    }
}

Key Key::decode(ByteReader* in) {
    const uint64_t kind = in->varint();
    if (kind > static_cast<uint64_t>(ValueKind::kString)) corrupt("a bucket's key has the unknown kind ", kind);
    Key key;
    key.kind = static_cast<ValueKind>(kind);
    if (key.kind == ValueKind::kString) {
        key.text = in->string();
    } else {
        key.number = in->fixed<int64_t>();
    }
    return key;
}

int compare_keys(const Key& a, const Key& b) {
    if (a.kind != b.kind) return compare_values(a.kind, b.kind);
    return a.kind == ValueKind::kString ? compare_values(a.text.compare(b.text), 0)
                                        : compare_values(a.number, b.number);
}

int compare_metrics(double a, double b, bool is_descending) {
    if (std::isnan(a) || std::isnan(b)) return compare_values(std::isnan(a), std::isnan(b));
    return is_descending ? compare_values(b, a) : compare_values(a, b);
}

int compare_composite_keys(const Spec& composite, const std::vector<Key>& a, const std::vector<Key>& b) {
    for (size_t at = 0; at < composite.sources.size(); ++at) {
        const Spec& source = composite.sources[at];
        const int order = compare_keys(a[at], b[at]);  // Null is the lowest.
        if (order == 0) continue;
        const bool has_null = a[at].kind == ValueKind::kNull || b[at].kind == ValueKind::kNull;
        const bool is_reversed =
            has_null ? source.is_missing_last.value_or(source.is_descending) : source.is_descending;
        return is_reversed ? -order : order;
    }
    return 0;
}

}  // namespace sandstore::search::aggs
