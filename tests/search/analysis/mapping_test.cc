#include "search/mapping/mapping.h"

#include <gtest/gtest.h>

#include "tests/search/kit/recorded_cases.h"

namespace sandstore::search {
namespace {

using MappingPtr = std::shared_ptr<const Mapping>;

MappingPtr mapping_with(std::string_view properties, const MappingSettings& settings = {}) {
    return Mapping::make(Json::parse(str_cat(R"({"properties":)", properties, "}")), nullptr, settings);
}

MappingPtr after_writing(MappingPtr mapping, const Json& document) {
    Json new_fields;
    if (mapping->check(document, &new_fields, "1")) return mapping;
    mapping = mapping->with_new_fields(new_fields);
    EXPECT_TRUE(mapping->check(document, &new_fields, "1")) << document.dump();
    return mapping;
}

std::string refusal_of(const std::function<void()>& run) {
    try {
        run();
    } catch (const Error& error) {
        return error.reason;
    }
    return "accepted";
}

// Each field as "name(length) term@position #number 'string".
std::string describe_indexed(const Mapping& mapping, const IndexedDocument& document) {
    std::string text;
    for (const IndexedField& field : document.fields) {
        str_append(&text, text.empty() ? "" : "; ", field.name, "(", field.length, ")");
        const Field* mapped = mapping.find(field.name);
        for (const auto& term : field.terms) str_append(&text, " ", field.term(term), "@", term.position);
        for (const int64_t number : field.numbers) str_append(&text, " #", mapped->number_to_json(number).text());
        for (const std::string& stored : field.strings) str_append(&text, " '", mapped->string_to_text(stored));
    }
    return text;
}

constexpr std::string_view kEveryType = R"({
    "t": {"type": "text", "analyzer": "stop", "copy_to": "all",
          "fields": {"k": {"type": "keyword", "ignore_above": 3}}},
    "all": {"type": "text"}, "k": {"type": "keyword", "normalizer": "lowercase", "null_value": "NONE"},
    "i": {"type": "integer", "ignore_malformed": true}, "l": {"type": "long"}, "f": {"type": "float"},
    "h": {"type": "half_float"}, "s": {"type": "scaled_float", "scaling_factor": 10}, "d": {"type": "date"},
    "b": {"type": "boolean"}, "ip": {"type": "ip"}, "g": {"type": "geo_point"}, "alias": {"type": "alias", "path": "k"},
    "n": {"type": "nested", "properties": {"x": {"type": "long"}}}, "o.x": {"type": "long"}})";

TEST(Mapping, mappings_and_errors_equal_those_of_opensearch) {
    for (const Json& recorded : read_recorded_cases("analysis/mapping_cases.jsonl")) {
        expect_recorded(recorded, [&] {
            MappingPtr mapping = Mapping::make(recorded.get("mappings"));
            IndexedDocument indexed;
            for (const Json& step : recorded.get("steps").items()) {
                expect_recorded(step, [&] {
                    const Json* update = step.find("update");
                    mapping =
                        update != nullptr ? mapping->merged(*update) : after_writing(mapping, step.get("document"));
                    return "ok";
                });
                EXPECT_NO_THROW(mapping->index(step.get("document"), &indexed));
            }
            EXPECT_EQ(Mapping::restore(mapping->to_json(), nullptr, {})->to_json().dump(), mapping->to_json().dump());
            return mapping->to_json();
        });
    }
}

TEST(Mapping, documents_become_terms_and_columns) {
    const MappingPtr mapping = mapping_with(kEveryType);
    const std::pair<std::string_view, std::string_view> cases[] = {
        {R"({"t": ["Fox and the", "Dog"]})",
         "_field_names(2) t@0 all@0; t(2) fox@0 dog@103; all(4) fox@0 and@1 the@2 dog@103; t.k(1) Dog@0 'Dog"},
        {R"({"k": ["Ab", null]})", "k(2) ab@0 none@0 'ab 'none"},
        {R"({"i": ["7", 5.9, "", "x"], "l": 9007199254740993})",
         "i(0) #7 #5; _field_names(1) _ignored@0; _ignored(1) i@0; l(0) #9007199254740993"},
        {R"({"f": 1.1, "h": 1.234, "s": 1.26})", "f(0) #1.100000023841858; h(0) #1.234375; s(0) #1.3"},
        {R"({"d": 2024, "b": ["", true]})", "d(0) #2024-01-01T00:00:00.000Z; b(0) #false #true"},
        {R"({"ip": ["::ffff:1.2.3.4", "2001:db8:0:0:1:0:0:1"]})", "ip(0) '1.2.3.4 '2001:db8::1:0:0:1"},
        {R"({"g": [1, 2], "n": {"x": 1}, "o": [{"x": 1}], "o.x": 2})", "g(0) #204963819426286432; o.x(0) #1 #2"},
        {R"({"l": "refused", "unmapped": 1, "": 1, "b": true})", "b(0) #true"},
    };
    IndexedDocument indexed;  // Reused, so leftovers would show.
    for (const auto& [source, expected] : cases) {
        mapping->index(Json::parse(source), &indexed);
        EXPECT_EQ(describe_indexed(*mapping, indexed), expected);
    }
}

TEST(Mapping, fetch_converts_source_values) {
    const MappingPtr mapping = mapping_with(kEveryType);
    const Json source = Json::parse(R"({"t": ["long one", "ab"], "k": ["Ab", null], "i": ["5.9", "x"], "h": 1.234,
                                        "d": "2024-05", "g": [1, 2], "o": [{"x": "1"}], "o.x": 2})");
    Json all;
    for (const auto& [name, field] : mapping->fields_matching("*")) {
        Json values = mapping->fetch(*field, source);
        if (!values.items().empty()) all.add(std::string(name), std::move(values));
    }
    EXPECT_EQ(all,
              Json::parse(R"({"alias": ["ab", "none"], "all": ["long one", "ab"], "d": ["2024-05-01T00:00:00.000Z"],
        "g": [{"coordinates": [1.0, 2.0], "type": "Point"}], "h": [1.234], "i": [5], "k": ["ab", "none"],
        "o.x": [1, 2], "t": ["long one", "ab"], "t.k": ["ab"]})"))
        << all.dump();
}

TEST(Mapping, range_bounds_round_towards_the_matching_values) {
    const MappingPtr mapping = mapping_with(kEveryType);
    const auto range = [&](std::string_view name, const RangeBounds& bounds) {
        const Field& field = *mapping->find(name);
        const NumberRange found = field.numbers_in(bounds);
        if (found.is_empty()) return std::string("none");
        return str_cat(field.number_to_json(found.min).text(), " ", field.number_to_json(found.max).text());
    };
    EXPECT_EQ(range("i", {-1.5, 2.5}), "-1 2");
    EXPECT_EQ(range("i", {-1.5, 2.5, false, false}), "-1 2");
    EXPECT_EQ(range("i", {1, "3", false, false}), "2 2");
    EXPECT_EQ(range("i", {5.5, 5.5}), "none");
    EXPECT_EQ(range("l", {INT64_MAX, Json(), false}), "none");
    EXPECT_EQ(range("l", {INT64_MAX - 1, Json()}), "9223372036854775806 9223372036854775807");
    EXPECT_EQ(range("f", {1.1, 1.1}), "1.100000023841858 1.100000023841858");
    EXPECT_EQ(range("b", {false, true, false}), "true true");
    EXPECT_EQ(range("d", {"2024-05-06", "2024-05-07", false}), "2024-05-07T00:00:00.000Z 2024-05-07T23:59:59.999Z");
    EXPECT_EQ(refusal_of([&] { range("i", {1, 1e10}); }), "Value [1.0E10] is out of range for an integer");

    const AddressRange block = mapping->find("ip")->addresses_equal_to("10.1.2.3/15");
    EXPECT_EQ(format_ip_address(block.min) + " " + format_ip_address(block.max), "10.0.0.0 10.1.255.255");
    const AddressRange between = mapping->find("ip")->addresses_in({"1.2.3.255", "1.2.5.0", false, false});
    EXPECT_EQ(format_ip_address(between.min) + " " + format_ip_address(between.max), "1.2.4.0 1.2.4.255");
}

TEST(Mapping, new_fields_of_a_batch_stay_within_the_limit_and_the_first_type_wins) {
    MappingSettings settings;
    settings.total_fields_limit = 3;
    const MappingPtr mapping = mapping_with("{}", settings);
    Json new_fields;
    for (const char* source : {R"({"a": 1})", R"({"a": "x", "b": true})", R"({"c": 1, "d": 1})"}) {
        EXPECT_FALSE(mapping->check(Json::parse(source), &new_fields));
    }
    EXPECT_EQ(refusal_of([&] { mapping->check(Json::parse(R"({"e": "x", "f": "x"})"), &new_fields); }),
              "Limit of total fields [3] has been exceeded");
    EXPECT_EQ(mapping_with(R"({"b": {"type": "ip"}})")->with_new_fields(new_fields)->to_json().dump(),
              R"({"properties":{"a":{"type":"long"},"b":{"type":"ip"}}})");
}

TEST(Mapping, immense_terms_are_refused) {
    const MappingPtr mapping = mapping_with(
        R"({"k": {"type": "keyword"}, "whole": {"type": "text", "analyzer": "keyword"}, "t": {"type": "text"}})");
    const auto write = [&](const char* name, size_t size) {
        return refusal_of([&] {
                   after_writing(mapping, Json::object({{name, std::string(size, 'x')}}));
               })
            .substr(0, 43);
    };
    EXPECT_EQ(write("k", kTermBytesMax), "accepted");
    EXPECT_EQ(write("t", kTermBytesMax + 1), "accepted");
    EXPECT_EQ(write("k", kTermBytesMax + 1), "Document contains at least one immense term");
    EXPECT_EQ(write("whole", kTermBytesMax + 1), "Document contains at least one immense term");
}

TEST(Mapping, huge_and_deep_field_names_are_refused) {
    const auto write = [](const std::string& name) {
        return refusal_of([&] { after_writing(mapping_with("{}"), Json::object({{name, 1}})); }).substr(0, 17);
    };
    std::string dotted;
    for (int level = 0; level < 10000; ++level) dotted += "a.";
    EXPECT_EQ(write(dotted), "Limit of mapping ");
    EXPECT_EQ(write(std::string(10000, 'a')), "the path of field");
}

TEST(Mapping, a_large_template_loads_with_a_raised_limit) {
    Json mappings;
    for (int group = 0; group < 65; ++group) {
        Json fields = Json::parse(kEveryType);
        fields["alias"]["path"] = str_cat("g", group, ".k");
        mappings["properties"][str_cat("g", group)]["properties"] = std::move(fields);
    }
    MappingSettings settings;
    settings.nested_fields_limit = 100;
    EXPECT_EQ(refusal_of([&] { Mapping::make(mappings, nullptr, settings); }),
              "Limit of total fields [1000] has been exceeded");
    settings.total_fields_limit = 10000;
    EXPECT_EQ(Mapping::make(mappings, nullptr, settings)->fields().size(), 65U * 19);
}

TEST(Mapping, later_templates_replace_fields_and_merge_objects) {
    const Json base = Json::parse(R"({"_doc": {"dynamic_templates": [{"a": 1}, {"b": 1}],
        "properties": {"f": {"type": "text", "norms": false}, "o": {"properties": {"x": {"type": "ip"}}}}}})");
    const Json overlay = Json::parse(R"({"dynamic_templates": [{"c": 2}, {"a": 2}],
        "properties": {"f": {"type": "long"}, "o": {"properties": {"y": {"type": "ip"}}}}})");
    EXPECT_EQ(overlay_mappings(base, overlay), Json::parse(R"({"dynamic_templates": [{"a": 2}, {"b": 1}, {"c": 2}],
        "properties": {"f": {"type": "long"}, "o": {"properties": {"x": {"type": "ip"}, "y": {"type": "ip"}}}}})"));
}

TEST(Mapping, empty_and_malformed_ranges_refuse_the_document) {
    const auto mapping = Mapping::make(Json::parse(R"({"properties": {"r": {"type": "integer_range"}}})"));
    for (const char* range : {R"({"gt": 1, "lt": 2})", R"({"gte": 2, "lte": 1})", R"({"from": 1})", R"({"gte": "x"})",
                              R"({"gt": 2147483647})", R"({"gte": [1]})"}) {
        Json new_fields;
        EXPECT_THROW(mapping->check(Json::object({{"r", Json::parse(range)}}), &new_fields), Error) << range;
    }
}

}  // namespace
}  // namespace sandstore::search
