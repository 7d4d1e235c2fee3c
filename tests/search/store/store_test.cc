// SANDSTORE_STORE_RUNS multiplies the number of random cases.
#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <random>
#include <set>
#include <thread>
#include <utility>

#include "runtime/crc32c.h"
#include "search/store/bit_packing.h"
#include "search/store/paged_file.h"
#include "search/store/shard_store.h"
#include "search/store/source_dictionary.h"
#include "tests/search/kit/memory_file_system.h"
#include "tests/search/store/segment_walker.h"

namespace sandstore::search {
namespace {

using Level = IndexedField::Postings;
using Descriptions = std::vector<std::string>;

uint64_t runs(uint64_t count) {
    const char* factor = std::getenv("SANDSTORE_STORE_RUNS");
    return count * (factor == nullptr ? 1 : std::strtoull(factor, nullptr, 10));
}

struct Sample {
    StoredDocument stored;
    IndexedDocument indexed;
};

// The fixture holds these documents, so the function must not change.
Sample sample(const std::string& id, int64_t seq_no) {
    std::mt19937_64 random(seq_no);
    Sample made{{id, seq_no % 5 == 0 ? "route" : "", seq_no % 7 + 1, seq_no, ""}, {}};
    for (uint64_t words = random() % 6; words > 0; --words) made.stored.source += str_cat("source ", random() % 50);
    const auto add_terms = [&](IndexedField& field, uint64_t count, uint64_t distinct) {
        for (uint32_t position = 0; count > 0; --count, position += random() % 3) {
            const uint64_t rank = random() % distinct;
            const uint64_t number = rank * (random() % distinct) / distinct;
            const std::string term = number == 3 ? "" : str_cat(number % 4 == 1 ? "\xff" : "long-prefix", number);
            field.terms.push_back({uint32_t(field.bytes.size()), uint32_t(term.size()), position});
            field.bytes += term;
            if (field.postings == Level::kDocuments) field.strings.push_back(term);
        }
        field.length = field.terms.size();
    };
    for (const char* name : {"body", "dense", "few", "numbers", "rare", "tag"}) {
        IndexedField field;
        field.name = name;
        if (field.name == "body" || field.name == "few") {
            field.postings = field.name == "body" ? Level::kPositions : Level::kFrequencies;
            field.has_norms = true;
            add_terms(field, seq_no % 97 == 0 ? 300 : random() % 7, field.name == "body" ? 12 : 2);
        } else if (field.name == "dense") {
            field.numbers = {(seq_no - 40) * 1000};
        } else if (field.name == "numbers") {
            for (uint64_t count = random() % 3; count > 0; --count) {
                const auto number = static_cast<int64_t>(random());
                field.numbers.push_back(number >> (seq_no / 8 % 64));
            }
        } else {
            if (random() % (field.name == "rare" ? 40 : 2) != 0) continue;
            add_terms(field, 1 + random() % 2, 200);
        }
        made.indexed.fields.push_back(std::move(field));
    }
    return made;
}

// What SegmentWalker must find, computed without the store.
std::string describe(const Sample& made) {
    std::string text = SegmentWalker::describe(made.stored);
    for (const IndexedField& field : made.indexed.fields) {
        text += str_cat("\n", field.name);
        std::map<std::string, std::vector<uint32_t>> terms;
        for (const auto& term : field.terms) terms[std::string(field.term(term))].push_back(term.position);
        for (const auto& [term, positions] : terms) {
            text += str_cat(" ", term, "*", field.postings == Level::kDocuments ? 1 : positions.size(), "/",
                            field.has_norms ? norm_of_length(field.length) : 1);
            for (const uint32_t at : positions) text += field.postings == Level::kPositions ? str_cat("@", at) : "";
        }
        for (const int64_t number : std::multiset(field.numbers.begin(), field.numbers.end())) {
            text += str_cat(" #", number);
        }
        for (const auto& value : std::set(field.strings.begin(), field.strings.end())) text += str_cat(" $", value);
    }
    return text;
}

Descriptions describe(const ShardReader& reader) {
    Descriptions live;
    for (const ShardSegment& segment : reader.segments()) {
        const SegmentWalker walker(*segment.reader);
        EXPECT_EQ(walker.mismatch, "");
        for (DocId doc = 0; doc < walker.documents.size(); ++doc) {
            EXPECT_EQ(reader.address_of(segment.base + doc).doc, doc);
            if (segment.is_live(doc)) live.push_back(walker.documents[doc]);
        }
    }
    EXPECT_EQ(live.size(), reader.live_count());
    return live;
}

template <typename Action>
std::string error_of(const Action& action) {
    try {
        action();
    } catch (const Error& error) {
        return error.type;
    }
    return "";
}

// A store beside a list of its live documents in write order.
struct Model {
    explicit Model(const StoreOptions& chosen = StoreOptions::tiny()) : options(chosen) { open(); }

    void open() {
        store = std::make_unique<ShardStore>(disk, cache, "index", options);
        current = visible = committed;
    }
    auto find(const std::string& id) {
        return std::ranges::find_if(current, [&](const std::string& text) { return text.starts_with(id + " "); });
    }
    void put(const std::string& id) {
        const Sample made = sample(id, seq_no++);
        const auto old = find(id);
        store->put(made.stored, made.indexed, old == current.end() && seq_no % 2 == 0);
        if (old != current.end()) current.erase(old);
        current.push_back(describe(made));
    }
    void put_many(int count) {
        while (count-- > 0) put(str_cat("id", seq_no));
    }
    void remove(const std::string& id) {
        const auto old = find(id);
        ASSERT_EQ(store->remove(id), old != current.end());
        if (old != current.end()) current.erase(old);
    }
    void refresh() {
        store->refresh();
        visible = current;
    }
    void commit() {
        store->commit(str_cat(seq_no));
        committed = current;
        user_data = str_cat(seq_no);
    }
    void crash() {
        store.reset();
        disk.files = disk.after_crash();
        open();
        ASSERT_EQ(store->user_data(), user_data);
        ASSERT_EQ(describe(*store->reader()), committed);
        expect_only_committed_files();
    }
    void expect_only_committed_files() const {
        const std::optional<HeldCommit> held = store->hold_commit();
        EXPECT_EQ(disk.files.size(), held ? held->files.size() + 1 : 0);
    }

    StoreOptions options;
    MemoryFileSystem disk;
    BlockCache cache{4000};
    std::unique_ptr<ShardStore> store;
    Descriptions current, visible, committed;
    std::optional<std::string> user_data;
    int64_t seq_no = 0;
};

void write_randomly(Model& model, std::mt19937_64& random) {
    const std::string id = str_cat("id", random() % 60);
    const uint64_t choice = random() % 100;
    if (choice < 55) return model.put(id);
    if (choice < 70) return model.remove(id);
    if (choice < 80) return model.refresh();
    if (choice < 88) return model.commit();
    const auto expected = model.find(id);
    const std::optional<StoredDocument> found = model.store->get(id);
    ASSERT_EQ(found.has_value(), expected != model.current.end());
    ASSERT_EQ(found.has_value(), model.store->lookup(id).has_value());
    if (!found) return;
    ASSERT_TRUE(expected->starts_with(SegmentWalker::describe(*found) + "\n"));
    ASSERT_EQ(model.store->lookup(id)->seq_no, found->seq_no);
}

void merge_beside_writes(Model& model, std::mt19937_64& random) {
    const auto during_merge = [&] {
        for (uint64_t writes = random() % 12; writes > 0; --writes) write_randomly(model, random);
        return random() % 8 == 0;
    };
    if (random() % 4 == 0) {
        model.store->force_merge(random() % 3, during_merge);
    } else {
        model.store->merge(during_merge);
    }
}

TEST(store, agrees_with_a_list_under_crashes_and_full_disks) {
    for (uint64_t seed = 1; seed <= runs(6) && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        std::mt19937_64 random(seed);
        Model model(seed % 6 == 0 ? StoreOptions() : StoreOptions::tiny());
        std::shared_ptr<const ShardReader> old_reader = model.store->reader();
        Descriptions old_documents;
        for (int step = 0; step < 800 && !HasFailure(); ++step) {
            const uint64_t choice = random() % 100;
            model.disk.changes_until_full = random() % 4 == 0 ? static_cast<int64_t>(random() % 6) : -1;
            const std::string error =
                error_of([&] { choice < 8 ? merge_beside_writes(model, random) : write_randomly(model, random); });
            ASSERT_TRUE(error.empty() || (error == kIoFailure && model.disk.changes_until_full == 0)) << error;
            ASSERT_EQ(model.store->stats().documents, model.current.size());
            ASSERT_EQ(model.store->reader()->live_count(), model.visible.size());
            if (choice < 98) continue;
            EXPECT_EQ(describe(*model.store->realtime_reader()), model.current);
            EXPECT_EQ(describe(*model.store->reader()), model.visible);
            EXPECT_EQ(describe(*old_reader), old_documents);
            old_reader.reset();
            if (choice == 98) model.crash();
            old_reader = model.store->reader();
            old_documents = model.visible;
        }
        old_reader.reset();
        model.disk.changes_until_full = -1;
        model.refresh();
        while (model.store->wants_merge()) model.store->merge();
        model.expect_only_committed_files();
        model.store->verify();
        EXPECT_LE(model.cache.stats().bytes, 4000U);
    }
}

TEST(store, short_of_space_rewrites_few_deletes_unless_a_reader_keeps_the_files) {
    Model model;
    for (int segment = 0; segment < 2; ++segment) {
        model.put_many(20);
        model.remove(str_cat("id", segment * 20));
        model.commit();
        model.remove(str_cat("id", segment * 20 + 1));
    }
    model.commit();
    model.refresh();
    EXPECT_FALSE(model.store->wants_merge());
    const MergeSpace space{.is_short = true};
    std::shared_ptr<const ShardReader> scroll = model.store->reader();
    while (model.store->wants_merge(space)) model.store->merge({}, space);
    EXPECT_EQ(model.store->stats().merges, 1U);
    scroll.reset();
    while (model.store->wants_merge(space)) model.store->merge({}, space);
    EXPECT_EQ(model.store->stats().merges, 2U);
    model.expect_only_committed_files();
    model.crash();
}

TEST(store, merges_long_posting_lists) {
    for (const StoreOptions& options : {StoreOptions::tiny(), StoreOptions()}) {
        Model model(options);
        for (const int count : {128, 1, 512, 700}) {
            model.put_many(count);
            model.commit();
        }
        for (int i = 200; i < 900; i += 3) model.remove(str_cat("id", i));
        model.commit();
        ASSERT_TRUE(model.store->force_merge(1));
        model.crash();
        EXPECT_EQ(model.store->reader()->segments().size(), 1U);
        EXPECT_EQ(model.store->reader()->doc_count(), model.current.size());
    }
}

TEST(store, frequent_refreshes_leave_few_segments_and_no_files) {
    Model model(StoreOptions{});
    EXPECT_LT(model.store->memory_bytes(), 2000U);
    for (int i = 0; i < 600; ++i) {
        model.put_many(1);
        model.refresh();
        ASSERT_LE(model.store->reader()->segments().size(), 24U);
    }
    EXPECT_TRUE(model.disk.files.empty());
    EXPECT_GT(model.store->uncommitted_bytes(), 0U);
    model.commit();
    EXPECT_EQ(model.store->uncommitted_bytes(), 0U);
    EXPECT_EQ(model.disk.files.size(), 2U);
}

TEST(store, gets_and_merges_run_beside_the_writer) {
    Model model;
    model.put_many(10);
    std::atomic<bool> is_done = false;
    std::thread merger([&] {
        for (; !is_done; std::this_thread::yield()) model.store->force_merge(2);
    });
    std::thread getter([&] {
        for (int64_t last = 0; !is_done; std::this_thread::yield()) {
            const std::optional<StoredDocument> found = model.store->get("id3");
            ASSERT_TRUE(found && found->seq_no >= last);
            last = found->seq_no;
        }
    });
    for (uint64_t i = 0; i < runs(500); ++i) {
        model.put(str_cat("id", i * i % 13));
        if (i % 7 == 0) model.refresh();
        if (i % 11 == 0) model.commit();
    }
    is_done = true;
    merger.join();
    getter.join();
    EXPECT_EQ(describe(*model.store->realtime_reader()), model.current);
    model.crash();
}

// Writes two segments, of which the first has deletes.
void fill(Model& model, int documents) {
    model.put_many(documents);
    model.commit();
    model.remove("id2");
    for (const char* id : {"id5", "again", "again"}) model.put(id);
    model.commit();
    model.refresh();
}

TEST(store, installs_a_held_commit_after_checking_it) {
    Model source;
    fill(source, 20);
    std::optional<HeldCommit> held = source.store->hold_commit();
    source.store->force_merge(1);
    Model target;
    for (const auto& file : held->files) {
        target.disk.write("index/" + file.name, 0, source.disk.read("index/" + file.name, 0, file.bytes));
    }
    const auto install = [&] { ShardStore::install(target.disk, "index", held->commit_bytes); };
    target.disk.files.rbegin()->second.bytes.back() ^= 1;
    EXPECT_EQ(error_of(install), kCorruptIndex);
    EXPECT_FALSE(target.disk.files.contains("index/commit"));
    target.disk.files.rbegin()->second.bytes.back() ^= 1;
    install();
    target.committed = source.committed;
    target.user_data = held->user_data;
    target.crash();

    EXPECT_FALSE(source.store->wants_merge());
    held.reset();
    EXPECT_TRUE(source.store->wants_merge());
    source.store->merge();
    source.expect_only_committed_files();
}

TEST(store, an_abandoned_store_leaves_its_successor_alone) {
    Model model;
    fill(model, 20);
    std::shared_ptr<const ShardReader> old_reader = model.store->reader();
    model.store->force_merge(1);
    const std::unique_ptr<ShardStore> old = std::move(model.store);
    old->abandon();
    model.disk.files.clear();
    model.committed.clear();
    model.open();
    model.put_many(20);  // Other documents, in a file of the same name.
    model.commit();
    EXPECT_EQ(error_of([&] { describe(*old_reader); }), "already_closed_exception");
    old_reader.reset();
    EXPECT_EQ(error_of([&] { old->commit("late"); }), "already_closed_exception");
    EXPECT_TRUE(old->merge());
    model.crash();
}

TEST(store, detects_every_flipped_bit_and_truncation) {
    Model model;
    fill(model, 8);
    const auto intact = model.disk.files;
    for (const auto& [path, file] : intact) {
        for (size_t at = 0; at < file.bytes.size(); at += file.bytes.size() / runs(40) + 1) {
            for (const bool truncates : {false, true}) {
                SCOPED_TRACE(str_cat(path, " ", at, " ", truncates));
                model.disk.files = intact;
                model.disk.files[path].bytes[at] ^= static_cast<char>(1 << at % 8);
                if (truncates) model.disk.files[path].bytes.resize(at);
                ASSERT_EQ(error_of([&] { model.store->verify(); }), kCorruptIndex);
                const std::string error = error_of([&] {
                    EXPECT_EQ(describe(*ShardStore(model.disk, model.cache, "index").reader()), model.committed);
                });
                ASSERT_TRUE(error.empty() || error == kCorruptIndex) << error;  // The page may go unread.
            }
        }
    }
}

// Changes a file's content and gives it valid checksums. The commit's digests stay, so deletes files are refused.
void damage_behind_checksums(const std::string& path, std::string& bytes, std::mt19937_64& random) {
    const bool is_commit = path == "index/commit";
    for (uint64_t flips = 1 + random() % 3; flips > 0; --flips) {
        const size_t at = random() % bytes.size();
        bytes[at] = static_cast<char>(random() % 4 == 0 ? 0xFF : bytes[at] ^ 1 << random() % 8);
    }
    if (is_commit && random() % 4 == 0) bytes.resize(4 + random() % (bytes.size() - 4));
    const size_t page_bytes = is_commit ? bytes.size() : StoreOptions::tiny().page_bytes;
    for (size_t at = 0; at < bytes.size(); at += page_bytes) {
        const std::string_view page = std::string_view(bytes).substr(at, std::min(page_bytes, bytes.size() - at) - 4);
        const uint32_t checksum = is_commit ? crc32c(page) : page_checksum(path[6] - '0', at / page_bytes, page);
        std::memcpy(&bytes[at + page.size()], &checksum, sizeof(checksum));
    }
}

TEST(store, survives_damage_behind_valid_checksums) {
    std::mt19937_64 random(1);
    for (const int documents : {12, 400}) {
        Model model;
        fill(model, documents);
        const auto intact = model.disk.files;
        uint64_t refused = 0;
        for (uint64_t run = 0; run < runs(documents == 12 ? 600 : 20); ++run) {
            model.disk.files = intact;
            const std::string path = run % 8 == 0 ? "index/commit" : "index/1.seg";
            damage_behind_checksums(path, model.disk.files.at(path).bytes, random);
            for (const bool merges : {false, true}) {
                const std::string error = error_of([&] {
                    ShardStore store(model.disk, model.cache, "index", model.options);
                    if (merges) store.force_merge(1);
                    for (const auto& segment : store.reader()->segments()) SegmentWalker{*segment.reader};
                });
                ASSERT_TRUE(error.empty() || error == kCorruptIndex || error == "index_format_too_new_exception");
                refused += error.empty() ? 0 : 1;
            }
        }
        EXPECT_GT(refused, 0U);
    }
}

TEST(store, refuses_every_truncated_segment) {
    Model model;
    model.put_many(3);
    const std::string content(model.store->realtime_reader()->segments()[0].reader->file().memory());
    for (size_t size = 0; size < content.size(); ++size) {
        const auto file = std::make_shared<PagedFile>(model.cache, content.substr(0, size));
        ASSERT_EQ(error_of([&] { SegmentReader{file}; }), kCorruptIndex) << size;
    }
}

TEST(store, vector_and_portable_unpacking_agree_with_the_packed_values) {
    std::mt19937_64 random(1);
    for (uint32_t bits = 0; bits <= 32; ++bits) {
        for (const uint32_t count : {1, 7, 8, 9, 63, 127, 128}) {
            std::vector<uint32_t> values(count);
            std::vector<uint32_t> sums(count);
            for (uint32_t i = 0, sum = UINT32_MAX - 5; i < count; ++i) {
                values[i] = static_cast<uint32_t>((i % 5 == 0 ? UINT64_MAX : random()) % (uint64_t{1} << bits));
                sums[i] = sum += values[i] + 1;
            }
            std::string packed;
            pack_bits<uint32_t>(values, bits, &packed);
            packed.append(kReadPaddingBytes, '\xff');
            uint32_t out[4][128];
            unpack_bits(packed.data(), count, bits, out[0]);
            unpack_bits_portably(packed.data(), count, bits, out[1]);
            unpack_sums(packed.data(), count, bits, UINT32_MAX - 5, 1, out[2]);
            unpack_sums_portably(packed.data(), count, bits, UINT32_MAX - 5, 1, out[3]);
            for (int way = 0; way < 4; ++way) {
                const std::vector<uint32_t>& expected = way < 2 ? values : sums;
                ASSERT_TRUE(std::equal(expected.begin(), expected.end(), out[way]))
                    << bits << " " << count << " " << way;
            }
        }
    }
}

TEST(store, the_cache_keeps_its_bound_and_the_blocks_in_use) {
    BlockCache cache(40'000);
    const auto block_of = [](uint64_t key) { return std::make_shared<std::string>(str_cat(key)); };
    for (uint64_t key = 0; key < 3000; ++key) {
        cache.insert(1, key, block_of(key));
        for (const uint64_t wanted : {uint64_t{0}, key}) {
            const BlockCache::Block found = cache.find(1, wanted);
            ASSERT_TRUE(found != nullptr && *found == str_cat(wanted)) << key;
        }
        ASSERT_EQ(cache.find(2, key), nullptr);
        ASSERT_LE(cache.stats().bytes, 40'000U);
    }
    uint64_t kept = 0;
    for (uint64_t key = 0; key < 3000; ++key) kept += cache.find(1, key) != nullptr ? 1 : 0;
    EXPECT_EQ(kept + cache.stats().evictions, 3000U);
}

// Sources that are large enough for a dictionary. A fixture holds some, so the function must not change.
void put_prose(Model& model, int count, const char* language, bool has_objects = false) {
    for (std::mt19937_64 random(model.seq_no); count > 0; --count) {
        Sample made{{str_cat("id", model.seq_no), "", 1, model.seq_no, ""}, {}};
        ++model.seq_no;
        for (int word = 0; word < 60; ++word) str_append(&made.stored.source, " ", language, random() % 40 * 7919);
        if (has_objects) made.indexed.nested.resize(70);
        model.store->put(made.stored, made.indexed, true);
        model.current.push_back(describe(made));
    }
    model.commit();
    model.refresh();
}

std::string dictionary_of(const Model& model, size_t segment) {
    return SourceDictionary::of_segment(model.store->reader()->segments()[segment].reader->file()).content;
}

TEST(store, sources_survive_inherited_replaced_and_missing_dictionaries) {
    Model model;
    put_prose(model, 100, "first", true);
    put_prose(model, 50, "first");
    put_prose(model, 80, "\xd0\xb4\xd1\x80\xd1\x83\xd0\xb3");
    put_prose(model, 3, "first", true);
    EXPECT_NE(dictionary_of(model, 0), "");
    EXPECT_EQ(dictionary_of(model, 1), dictionary_of(model, 0));
    EXPECT_NE(dictionary_of(model, 2), dictionary_of(model, 0));
    EXPECT_EQ(dictionary_of(model, 3), "");
    model.crash();
    model.remove("id7");
    model.commit();
    ASSERT_TRUE(model.store->force_merge(1));
    model.crash();
    EXPECT_NE(dictionary_of(model, 0), "");
    const SegmentReader& objects = *model.store->reader()->segments()[0].reader->nested();
    ASSERT_EQ(objects.doc_count(), 102U * 70);
    EXPECT_EQ(objects.document(objects.doc_count() / 2).id, "-");
}

TEST(store, survives_a_damaged_dictionary) {
    std::mt19937_64 random(1);
    Model model;
    put_prose(model, 40, "first");
    ASSERT_NE(dictionary_of(model, 0), "");
    const auto intact = model.disk.files;
    for (uint64_t run = 0; run < runs(60); ++run) {
        model.disk.files = intact;
        damage_behind_checksums("index/1.seg", model.disk.files.at("index/1.seg").bytes, random);
        const std::string error = error_of([&] {
            const ShardStore store(model.disk, model.cache, "index", model.options);
            SegmentWalker{*store.reader()->segments()[0].reader};
        });
        ASSERT_TRUE(error.empty() || error == kCorruptIndex || error == "index_format_too_new_exception") << error;
    }
}

// Every release must read these files. Never regenerate them; a new format version gets a folder of its own.
void expect_fixture(Model& model, std::string_view folder, const std::vector<const char*>& names) {
    const char* source = std::getenv("SANDSTORE_SOURCE_DIR");
    model.disk.files.clear();
    for (const char* name : names) {
        std::ifstream file(
            str_cat(source == nullptr ? "." : source, "/tests/search/store/fixtures/", folder, "/", name));
        ASSERT_TRUE(file.is_open()) << name;
        model.disk.replace(str_cat("index/", name), std::string(std::istreambuf_iterator<char>(file), {}));
    }
    model.crash();
    model.store->verify();
    model.store->force_merge(1);
    model.crash();
}

TEST(store, opens_format_version_1) {
    Model model;
    fill(model, 400);
    expect_fixture(model, "v1", {"commit", "1.seg", "2.del", "3.seg"});

    Model with_dictionary;
    put_prose(with_dictionary, 40, "first");
    expect_fixture(with_dictionary, "v1-dictionary", {"commit", "1.seg"});
    EXPECT_NE(dictionary_of(with_dictionary, 0), "");
}

}  // namespace
}  // namespace sandstore::search
