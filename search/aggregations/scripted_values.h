// The values of an aggregation that has a script. With a field as well, the script runs on each of its values.
#pragma once

#include <optional>
#include <vector>

#include "search/aggregations/binding.h"
#include "search/aggregations/tables.h"
#include "search/query/document_script.h"

namespace sandstore::search::aggs {

// Changes what the field or `value_type` has given `binding` to what the script's results need. Throws 400.
void bind_script(const Spec& spec, Binding* binding);

// For one thread. The constructor's arguments must outlive it. Functions throw Error.
class ScriptedValues {
 public:
    ScriptedValues(const Spec& spec, const Binding& binding, const QueryContext& context, uint32_t level);

    void open(const SegmentReader& segment) { script_.enter(segment); }
    // As ValueBatch::values, with `missing` filled in. A string is a position in texts(). Valid until the next call.
    const std::vector<int64_t>& read(DocId doc, float score);
    const StringTable& texts() const { return texts_; }  // Those seen so far, in any segment.

 private:
    void add(painless::Machine* machine, painless::Value value);

    const Spec& spec_;
    const Binding& binding_;
    IndexScript index_script_;
    DocumentScript script_;
    StringTable texts_;
    std::vector<int64_t> values_;
};

}  // namespace sandstore::search::aggs
