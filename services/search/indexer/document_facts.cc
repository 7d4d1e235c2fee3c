#include "services/search/indexer/document_facts.h"

#include <algorithm>

#include "runtime/node_memory.h"
#include "runtime/text.h"
#include "services/search/indexer/source_document.h"

namespace sandstore::search {

std::string reason_fact(std::string_view reason) {
    return str_cat(kReasonsFact, ":", reason);
}

std::string limit_fact() {
    return str_cat("|limit:", node_memory().limit() >> 20);
}

DocumentFacts facts_in(const Json& stamp_values) {
    DocumentFacts facts;
    for (const Json& value : stamp_values.items()) {
        if (value.text().starts_with('|')) facts.push_back(value.text());
    }
    return facts;
}

bool has_fact(std::span<const std::string> facts, std::string_view fact) {
    return std::ranges::find(facts, fact) != facts.end();
}

std::string fact_value(std::span<const std::string> facts, std::string_view start) {
    for (const std::string& fact : facts) {
        if (fact.starts_with(start)) return fact.substr(start.size());
    }
    return "";
}

UnreadReasons listed_reasons(std::span<const std::string> facts) {
    const std::string start = reason_fact("");
    UnreadReasons reasons;
    for (const std::string& fact : facts) {
        if (fact.starts_with(start)) reasons.insert(fact.substr(start.size()));
    }
    return reasons;
}

bool has_earlier_limit(std::span<const std::string> facts) {
    return has_fact(facts, kLimitedFact) && !has_fact(facts, limit_fact());
}

Json fact_query(std::string_view fact) {
    Json query;
    query["term"].add(kSyncStampField, fact);
    return query;
}

}  // namespace sandstore::search
