#include "search/shard/shard.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include "runtime/hex.h"

#include "search/shard/replica_files.h"
#include "search/shard/salvage.h"
#include "tests/search/kit/memory_file_system.h"

namespace sandstore::search {
namespace {

class ShardTest : public testing::Test {
 protected:
    ShardTest() { open(); }

    void open(uint32_t group = 1) {
        if (shard) shard->store().abandon();
        shard = std::make_unique<Shard>(files, cache, ReplicaFiles(files, group).path(), StoreOptions::tiny(), *memory);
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
        const ShardResponse response = ShardResponse::decode(decision.responses.at(0));
        if (response.status == ShardResponse::Status::kFailed) return str_cat(Error::decode(response.body).status);
        const WriteReply reply = WriteReply::decode(response.body);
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
    IndexingMemory small_memory{256 << 10};
    IndexingMemory* memory = &IndexingMemory::unlimited();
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

TEST_F(ShardTest, writes_that_need_a_value_forgotten_early_are_refused_even_after_a_restart) {
    const auto id = [](char sender, uint64_t number) {
        return std::string(WriteRequest::kSenderBytes, sender) + big_endian(number);
    };
    const std::string add = R"([{"index":"b","body":{}}])";
    write(R"([{"delete":"a","version":9}, {"delete":"c","version":2}])");
    EXPECT_EQ(write(add, id('x', 5)), "created 1@2");
    Shard::RecentSizes left;
    for (int round = 0; round < 2; ++round) shard->forget_older({}, ++wall_ms, &left);
    shard->flush();
    open();
    EXPECT_EQ(write(add, id('x', 5)), "503");
    EXPECT_EQ(write(add, id('x', 6)), "updated 2@3");
    EXPECT_EQ(write(add, id('y', 1)), "updated 3@4");
    EXPECT_EQ(write(R"([{"delete":"a","version":1}, {"index":"a","body":{},"version":8},
                        {"index":"d","body":{},"version":10}, {"index":"e","body":{}}])"),
              "not_found 1@5, 429, created 10@6, created 1@7");
    wall_ms += 61'000;
    EXPECT_EQ(write(R"([{"index":"a","body":{},"version":8}])"), "created 8@8");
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

class ShardMemoryTest : public ShardTest {
 protected:
    ShardMemoryTest() {
        index = IndexDefinition::create("test", "0123456789012345678901", Json::parse(R"({
            "settings": {"refresh_interval": -1, "max_ngram_diff": 9, "analysis": {
                "tokenizer": {"grams": {"type": "ngram", "min_gram": 3, "max_gram": 12}},
                "analyzer": {"grams": {"tokenizer": "grams"}}}},
            "mappings": {"properties": {"grams": {"type": "text", "analyzer": "grams"},
                                        "words": {"type": "text"}}}})"));
        memory = &small_memory;
        open();
    }

    static std::string documents(int first, int count, const std::string& field, int words) {
        Json items = Json::array();
        for (int id = first; id < first + count; ++id) {
            std::string text;
            for (int word = 0; word < words; ++word) str_append(&text, id * 7919 + word * 104'729, " ");
            items.push(Json::object({{"index", str_cat(id)}, {"body", Json::object({{field, text}})}}));
        }
        return items.dump();
    }
};

TEST_F(ShardMemoryTest, a_batch_spills_to_files_which_are_neither_visible_nor_durable_early) {
    write(documents(0, 100, "grams", 10));
    EXPECT_GT(shard->store().spilled_files().size(), 5U);
    EXPECT_LE(small_memory.used_bytes(), small_memory.bytes_max());
    EXPECT_EQ(source("0", false), "missing");
    open();
    EXPECT_EQ(source("0"), "missing");
    shard->apply(batches.at(0), wall_ms);
    write(R"([{"delete":"1"}, {"index":"2","body":{}}])");
    shard->flush();
    shard->store().remove_unlisted();
    open();
    EXPECT_FALSE(shard->store().has_unlisted());
    EXPECT_EQ(source("1") + source("2"), "missing{}");
    EXPECT_EQ(VerifyReply::decode(serve(ShardRequest::Kind::kVerify)).documents, 99U);
}

TEST_F(ShardMemoryTest, an_idle_shard_gives_up_its_memory_and_keeps_what_searches_see) {
    write(documents(0, 10, "grams", 10));
    shard->store().refresh();
    write(R"([{"delete":"0"}, {"index":"new","body":{}}])");
    std::unique_ptr<Shard> idle = std::move(shard);
    ASSERT_GT(idle->store().spillable_bytes(), 0U);
    IndexingMemory no_room(1);
    IndexingMemory::Account account(no_room, idle->store());
    account.update();
    no_room.make_room();
    EXPECT_EQ(idle->store().spillable_bytes(), 0U);
    EXPECT_TRUE(idle->store().reader()->get("0") && !idle->store().reader()->get("new"));
    EXPECT_TRUE(!idle->store().get("0") && idle->store().get("new"));
}

TEST_F(ShardMemoryTest, a_document_that_cannot_fit_is_refused_before_it_is_logged) {
    EXPECT_EQ(write(documents(0, 1, "grams", 100)), "400");
    EXPECT_EQ(write(documents(0, 1, "words", 5000)), "400");
    EXPECT_TRUE(batches.empty());
    EXPECT_EQ(write(documents(0, 1, "words", 1500)), "created 1@0");
}

TEST_F(ShardMemoryTest, a_logged_document_that_cannot_fit_fails_the_batch_without_damage) {
    memory = &IndexingMemory::unlimited();
    open(2);
    write(documents(0, 1, "grams", 200));
    memory = &small_memory;
    open();
    try {
        shard->apply(batches.at(0), wall_ms);
        FAIL() << "the batch was applied";
    } catch (const Error& error) {
        EXPECT_EQ(error.type, "circuit_breaking_exception");
    }
}

TEST_F(ShardMemoryTest, a_full_disk_stops_writes_before_the_log_outgrows_the_memory) {
    files.changes_until_full = 0;
    int written = 0;
    try {
        for (; written < 100; ++written) write(documents(written, 1, "grams", 10));
    } catch (const Error& error) {
        EXPECT_EQ(error.status, 429);
    }
    EXPECT_LT(written, 100);
    EXPECT_EQ(shard->progress().applied, batches.size());
    files.changes_until_full = -1;
    EXPECT_EQ(write(documents(written, 1, "grams", 10)), str_cat("created 1@", written));
}

// Two replicas have the documents 0 to 29, except 15. Group 1 has them in three segments, and group 2 in one.
class SalvageTest : public ShardTest {
 protected:
    SalvageTest() {
        for (int part = 0; part < 3; ++part) {
            Json items = Json::array();
            for (int id = 10 * part; id < 10 * part + 10; ++id) {
                items.push(Json::object({{"index", str_cat(id)}, {"body", body_of(id)}}));
            }
            if (part == 2) items.push(Json::object({{"delete", "15"}}));
            write(items.dump());
            shard->flush();
        }
        open(2);
        for (const std::string& batch : batches) shard->apply(batch, wall_ms);
        shard->flush();
        request.dropped = request.batches = 3;
    }

    static std::string body_of(int id) {
        std::string text;
        for (uint64_t word = 1; word < 30; ++word) str_append(&text, (id * 31 + word) * 0x9E3779B97F4A7C15);
        return Json::object({{"o", Json::object({{"x", text}})}}).dump();
    }

    std::string& file(const std::string& path) { return files.files.at(path).bytes; }
    void flip(const std::string& path, size_t percent) { file(path)[file(path).size() * percent / 100] ^= 1; }

    // Salvages group 1, with the remains of group 2 if `has_peer`, and opens the result. Returns what is lost.
    std::string salvage_first(bool has_peer) {
        shard->store().abandon();
        ReplicaFiles replica(files, 1);
        replica.discard_copy();
        for (const FileSystem::Entry& entry : files.list(has_peer ? "group-2/index" : "none")) {
            replica.write_copy(entry.name, 0, ReplicaFiles(files, 2).read_remains(entry.name, 0), 1);
        }
        const std::vector<std::string_view> tail(batches.begin() + static_cast<int>(request.dropped), batches.end());
        const std::string definition = index.encode();
        request.definition = definition;
        request.tail = tail;
        const SalvageResult result =
            salvage(files, cache, small_memory, StoreOptions::tiny(), replica, request, {wall_ms, 7, {}});
        set_aside = result.has_copy ? replica.use_copy() : "";
        open();
        return result.loss;
    }

    uint64_t count() { return VerifyReply::decode(serve(ShardRequest::Kind::kVerify)).documents; }

    SalvageRequest request;
    std::string set_aside;
};

TEST_F(SalvageTest, damage_in_different_documents_loses_nothing) {
    const std::string verified = serve(ShardRequest::Kind::kVerify);
    files.files.erase("group-1/index/1.seg");
    flip("group-2/index/1.seg", 70);
    EXPECT_THROW(salvage_first(false), Error);
    EXPECT_EQ(salvage_first(true), "");
    EXPECT_EQ(serve(ShardRequest::Kind::kVerify), verified);
    EXPECT_EQ(shard->progress().durable, 3U);
    EXPECT_EQ(set_aside, "");
}

TEST_F(SalvageTest, a_newer_peer_fills_a_gap_and_the_log_does_the_rest) {
    write(R"([{"delete":"0"}, {"index":"1","body":{}}, {"index":"new","body":{}}])");
    shard->flush();
    const std::string verified = serve(ShardRequest::Kind::kVerify);
    request.batches = 4;
    flip("group-1/index/1.seg", 10);
    EXPECT_EQ(salvage_first(true), "");
    shard->apply(batches.back(), wall_ms);
    EXPECT_EQ(serve(ShardRequest::Kind::kVerify), verified);
}

TEST_F(SalvageTest, only_force_gives_up_damaged_documents_and_it_counts_them) {
    flip("group-1/index/1.seg", 30);
    EXPECT_THROW(salvage_first(false), Error);
    request.is_forced = true;
    const std::string loss = salvage_first(false);
    const uint64_t left = count();
    EXPECT_TRUE(left >= 25 && left < 29) << left;
    EXPECT_EQ(loss, str_cat(29 - left, " documents are damaged on every replica; ", left, " documents remain"));
    EXPECT_EQ(source("15"), "missing");
    EXPECT_TRUE(files.files.contains(set_aside + "/1.seg"));
    ReplicaFiles(files, 1).erase();
    EXPECT_TRUE(files.list(set_aside).empty());
}

TEST_F(SalvageTest, an_older_replica_continues_with_the_tail_after_the_lost_writes) {
    index.merge_mapping(Json::parse(R"({"properties":{"later":{"type":"keyword"}}})"));
    ++index.version;
    write(R"([{"delete":"0"}, {"index":"lost","body":{}}])");
    write(R"([{"index":"0","body":{"later":"x"}}])");
    request = {.dropped = 4, .batches = 5, .is_forced = true, .definition = {}, .tail = {}};
    EXPECT_EQ(salvage_first(false),
              "2 writes between 1970-01-01T00:16:40Z and 1970-01-01T00:16:40Z are lost; 29 documents remain");
    EXPECT_EQ(source("0") + source("lost"), R"({"later":"x"}missing)");
    EXPECT_TRUE(shard->store().reader()->field_stats("later").doc_count == 1);
    EXPECT_GT(shard->progress().durable, 5U);
    EXPECT_GT(ShardStats::decode(serve(ShardRequest::Kind::kStats)).next_seq_no, 34U);
}

TEST_F(SalvageTest, segments_outlive_a_lost_commit_file) {
    files.files.erase("group-1/index/commit");
    open();
    EXPECT_TRUE(shard->store().has_unlisted());
    request.is_forced = true;
    EXPECT_NE(salvage_first(false).find("30 documents are from older files"), std::string::npos);
    EXPECT_EQ(source("29"), body_of(29));
}

TEST_F(SalvageTest, an_interrupted_replacement_keeps_the_old_files_or_the_new_ones) {
    flip("group-1/index/1.seg", 30);
    request.is_forced = true;
    const auto before = files.files;
    for (int64_t changes = 0; set_aside.empty(); ++changes) {
        files.files = before;
        files.changes_until_full = changes;
        try {
            salvage_first(false);
        } catch (const Error&) {
            files.changes_until_full = -1;
            ReplicaFiles(files, 1).discard_copy();
            if (files.files.contains("group-1/index/commit")) continue;
            FAIL() << "no commit after " << changes << " changes";
        }
    }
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
