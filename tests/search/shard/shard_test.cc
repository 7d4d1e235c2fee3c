#include "search/shard/shard.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

#include "search/shard/replica_files.h"
#include "tests/search/kit/memory_file_system.h"

namespace sandstore::search {
namespace {

class ShardTest : public testing::Test {
 protected:
    ShardTest() { open(); }

    void open(uint32_t group = 1) {
        if (shard) shard->store().abandon();
        shard = std::make_unique<Shard>(files, cache, ReplicaFiles(files, group).path(), StoreOptions::tiny());
    }

    // Each item is {"index"|"create"|"update"|"delete": ID, "body": ..., "version": N, "if_seq_no": N}.
    std::string request_of(const std::string& items, const std::string& request_id) {
        WriteRequest request{request_id, false, {}};
        const Json parsed = Json::parse(items);
        for (const Json& given : parsed.items()) {
            WriteItem& item = request.items.emplace_back();
            const std::string& action = given.members()[0].key;
            item.action = static_cast<WriteItem::Action>(std::string_view("icud").find(action[0]));
            item.id = given.members()[0].value.text();
            if (const Json* body = given.find("body")) item.body = body->is_string() ? body->text() : body->dump();
            if (const Json* seq_no = given.find("if_seq_no")) item.if_seq_no = seq_no->as_int64("");
            item.if_primary_term = kPrimaryTerm;
            if (given.find("version") == nullptr) continue;
            item.versioning = WriteItem::Versioning::kExternal;
            item.version = given.get("version").as_int64("");
        }
        return ShardRequest{ShardRequest::Kind::kWrite, index.version, index.encode(), request.encode()}.encode();
    }

    // Returns the results as "created 1@0, 409, ...": the outcome, the version and the sequence number, or the status.
    std::string write(const std::string& items, const std::string& request_id = "") {
        const std::string request = request_of(items, request_id.empty() ? str_cat(++requests) : request_id);
        const std::string_view view = request;
        const Shard::Decision decision = shard->decide({&view, 1}, {wall_ms, ++requests, {}});
        if (!decision.batch.empty()) shard->apply(batches.emplace_back(decision.batch), wall_ms);
        const WriteReply reply = WriteReply::decode(ShardResponse::decode(decision.responses.at(0)).body);
        constexpr const char* kOutcomes[] = {"created", "updated", "deleted", "not_found", "noop"};
        std::string text;
        for (const WriteResult& result : reply.results) {
            if (!text.empty()) text += ", ";
            text += result.error
                        ? str_cat(result.error->status)
                        : str_cat(kOutcomes[static_cast<int>(result.outcome)], " ", result.version, "@", result.seq_no);
        }
        mapping_update = reply.mapping_update;
        return text;
    }

    std::string serve(ShardRequest::Kind kind, const std::string& body = "") {
        const std::string response = shard->serve(ShardRequest{kind, 0, {}, body}.encode(), {wall_ms, ++requests, {}});
        EXPECT_EQ(ShardResponse::decode(response).status, ShardResponse::Status::kOk) << response;
        return std::string(ShardResponse::decode(response).body);
    }

    std::string source(const std::string& id, bool realtime = true) {
        const auto found =
            GetReply::decode(serve(ShardRequest::Kind::kGet, GetRequest{realtime, {id}}.encode())).documents.at(0);
        return found ? found->source : "missing";
    }

    MemoryFileSystem files;
    BlockCache cache{1 << 20};
    std::unique_ptr<Shard> shard;
    IndexDefinition index = IndexDefinition::create(
        "test", "0123456789012345678901",
        Json::parse(R"({"mappings":{"properties":{"n":{"type":"long"},"o":{"type":"object","enabled":false}}}})"));
    int64_t wall_ms = 1'000'000;
    uint64_t requests = 0;
    std::vector<std::string> batches;
    std::string mapping_update;
};

TEST_F(ShardTest, items_of_one_request_see_each_other_and_fail_alone) {
    EXPECT_EQ(write(R"([{"index":"a","body":{"n":1}}, {"create":"a","body":{}}, {"index":"b","body":{"n":"x"}},
                        {"index":"b","body":"{"}, {"index":"a","body":{},"if_seq_no":7},
                        {"index":"a","body":{},"if_seq_no":0},
                        {"delete":"a"}, {"delete":"a"}, {"create":"a","body":"{ \"n\" : 2 }"}])"),
              "created 1@0, 409, 400, 400, 409, updated 2@1, deleted 3@2, not_found 4@3, created 5@4");
    EXPECT_EQ(source("a"), "{ \"n\" : 2 }");
    EXPECT_EQ(source("b"), "missing");
}

TEST_F(ShardTest, a_source_is_stored_without_comments) {
    write(R"([{"index":"a","body":"{\"n\": 1} // one"}])");
    EXPECT_EQ(source("a"), R"({"n":1})");
}

TEST_F(ShardTest, update_merges_objects_and_replaces_arrays) {
    EXPECT_EQ(write(
                  R"([{"update":"a","body":{"doc":{"n":1}}},
                        {"update":"a","body":{"doc":{},"upsert":{"o":{"x":[1],"y":1.50}}}},
                        {"update":"b","body":{"doc":{"n":1},"doc_as_upsert":true}}])"),
              "404, created 1@0, created 1@1");
    EXPECT_EQ(write(R"([{"update":"a","body":{"doc":{"o":{"x":[2]},"n":3}}}, {"update":"a","body":{"doc":{"n":3}}},
                        {"update":"a","body":{"doc":{"n":3},"detect_noop":false}},
                        {"update":"a","body":{"doc":{"n":"x"}}},
                        {"update":"a","body":{"doc":{"n":3}},"if_seq_no":0},
                        {"update":"a","body":{"doc":1}}])"),
              "updated 2@2, noop 2@2, updated 3@3, 400, 409, 400");
    EXPECT_EQ(source("a"), R"({"o":{"x":[2],"y":1.50},"n":3})");
}

TEST_F(ShardTest, a_deleted_version_counts_for_a_minute_and_across_a_restart) {
    EXPECT_EQ(write(R"([{"delete":"a","version":9}])"), "not_found 9@0");
    shard->flush();
    open();
    EXPECT_EQ(write(R"([{"index":"a","body":{},"version":9}])"), "409");
    wall_ms += 61'000;
    EXPECT_EQ(write(R"([{"index":"a","body":{},"version":3}])"), "created 3@1");
}

TEST_F(ShardTest, a_repeated_request_gets_its_first_results_even_after_a_restart) {
    const std::string items = R"([{"create":"a","body":{}}])";
    EXPECT_EQ(write(items, "first"), "created 1@0");
    shard->flush();
    open();
    EXPECT_EQ(write(items, "first"), "created 1@0");
    EXPECT_EQ(write(items, "second"), "409");
    EXPECT_EQ(batches.size(), 1U);
}

TEST_F(ShardTest, replies_outlive_many_batches_after_a_pause) {
    write(R"([{"index":"before","body":{}}])");
    wall_ms += 3'600'000;
    EXPECT_EQ(write(R"([{"index":"a","body":{}}])", "first"), "created 1@1");
    for (int batch = 0; batch < 50; ++batch) write(R"([{"delete":"a"}])");
    EXPECT_EQ(write(R"([{"index":"a","body":{}}])", "first"), "created 1@1");
    EXPECT_EQ(source("a"), "missing");
}

TEST_F(ShardTest, new_fields_stop_a_request_until_the_mapping_has_them) {
    EXPECT_EQ(write(R"([{"index":"a","body":{"n":1}}, {"index":"b","body":{"x":1}}, {"index":"c","body":{"y":true}}])"),
              "created 1@0");
    index.merge_mapping(Json::parse(mapping_update));
    ++index.version;
    EXPECT_EQ(write(R"([{"index":"b","body":{"x":1}}, {"index":"c","body":{"y":true}}])"), "created 1@1, created 1@2");
}

TEST_F(ShardTest, documents_become_visible_after_the_refresh_interval) {
    write(R"([{"index":"a","body":{}}])");
    wall_ms += 999;
    EXPECT_EQ(source("a", false), "missing");
    wall_ms += 1;
    EXPECT_EQ(source("a", false), "{}");
}

TEST_F(ShardTest, a_batch_of_another_history_is_refused) {
    write(R"([{"index":"a","body":{}}])");
    write(R"([{"index":"b","body":{}}])");
    open(2);
    write(R"([{"index":"c","body":{}}])");
    EXPECT_THROW(shard->apply(batches[1], wall_ms), Error);
    EXPECT_EQ(source("b"), "missing");
}

TEST_F(ShardTest, a_malformed_request_is_not_taken_for_damage) {
    const std::string response = shard->serve(ShardRequest{ShardRequest::Kind::kGet, 0, {}, "\x01\x7f"}.encode(), {});
    EXPECT_EQ(ShardResponse::decode(response).status, ShardResponse::Status::kFailed);
}

TEST_F(ShardTest, an_export_has_the_documents_of_its_first_request) {
    const std::string large = Json::object({{"o", Json::object({{"x", std::string(kShardReplyBytes, 'x')}})}}).dump();
    write(str_cat(R"([{"index":"a","body":)", large, "}]"));
    write(R"([{"index":"b","body":{}}])");
    const ExportReply first = ExportReply::decode(serve(ShardRequest::Kind::kExport));
    write(R"([{"delete":"b"}, {"index":"c","body":{}}])");
    const ExportReply second = ExportReply::decode(serve(ShardRequest::Kind::kExport, first.cursor));
    ASSERT_EQ(first.documents.size() + second.documents.size(), 2U);
    EXPECT_TRUE(first.documents[0].source == large);
    EXPECT_EQ(second.documents[0].id, "b");
    EXPECT_EQ(second.cursor, "");
}

// The fixture holds a replica's files and the batch that follows them. SANDSTORE_RECORD_FIXTURE names a file to write.
TEST_F(ShardTest, files_and_batches_of_format_1_stay_readable) {
    if (const char* path = std::getenv("SANDSTORE_RECORD_FIXTURE")) {
        write(R"([{"index":"a","body":{"n":1}}, {"index":"b","body":{"n":2}}, {"delete":"c","version":5}])", "first");
        shard->flush();
        write(R"([{"update":"a","body":{"doc":{"n":3}}}, {"delete":"b"}])");
        std::string bytes;
        ByteWriter out(&bytes);
        out.string(batches.back());
        for (const auto& [name, file] : files.files) {
            out.string(name);
            out.string(file.bytes);
        }
        std::ofstream(path, std::ios::binary) << bytes;
        files.files.clear();
    }
    const char* sources = std::getenv("SANDSTORE_SOURCE_DIR");
    std::ifstream fixture(str_cat(sources == nullptr ? "." : sources, "/tests/compat/fixtures/shard1.bin"),
                          std::ios::binary);
    const std::string bytes(std::istreambuf_iterator<char>(fixture), {});
    ByteReader in(bytes);
    const std::string_view batch = in.string();
    while (!in.at_end()) {
        const std::string name(in.string());
        files.replace(name, in.string());
    }
    open();
    EXPECT_EQ(source("b"), R"({"n":2})");
    shard->apply(batch, wall_ms);
    EXPECT_EQ(source("a") + source("b"), R"({"n":3}missing)");
    EXPECT_EQ(write("[]", "first"), "created 1@0, created 1@1, not_found 5@2");
    EXPECT_EQ(write(R"([{"index":"c","body":{},"version":5}, {"index":"b","body":{}}])", "third"), "409, created 3@5");
}

}  // namespace
}  // namespace sandstore::search
