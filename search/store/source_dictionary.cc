#include "search/store/source_dictionary.h"

#include <zdict.h>
#include <zstd.h>

#include <algorithm>
#include <new>
#include <vector>

#include "search/store/file_cursor.h"
#include "search/store/file_header.h"
#include "search/store/interned_keys.h"

namespace sandstore::search {

namespace {

constexpr int kSourceZstdLevel = 1;
constexpr int kSourceHashLog = 16;  // The level's own table is too small to index a whole dictionary.
constexpr size_t kSourceMatchBytesMin = 6;
constexpr uint64_t kSourceDictionaryHeaderBytes = 13;
constexpr uint64_t kSourceDictionaryCacheKey = UINT64_MAX;

constexpr size_t kSourceDictionaryBytesMax = 128 << 10;
constexpr size_t kSourceEntropyBytesMax = 1024;  // What zstd adds to the content.
constexpr size_t kTrainingBytes = 1 << 20;
constexpr size_t kTrialBytes = 128 << 10;
constexpr size_t kSampleBytesMax = 16 << 10;  // Of one record.
constexpr size_t kSamplesMax = 16'384;
constexpr size_t kSampleWordBytesMax = 64;
constexpr uint32_t kSourceBlockBytesMin = 1024;
constexpr uint32_t kSourceBlockBytesMax = 16 << 10;
constexpr uint64_t kCompressedBlockBytesWanted = 420;  // Keeps the headers of a block at a few percent.
constexpr uint32_t kStaleDictionaryPercent = 115;      // Of the size that the dictionary achieved when it was new.

struct SourceSamples {
    std::string bytes;
    std::vector<size_t> sizes;
};

// Draws records from all over the segment, each at most once.
class SourceSampler {
 public:
    SourceSampler(uint32_t records, const std::function<std::string(uint32_t)>& record_at)
        : records_(records), record_at_(record_at) {}

    // Takes at most a `divisor`th of the records that are left.
    SourceSamples draw(size_t bytes_wanted, uint32_t divisor) {
        constexpr uint64_t kPrime = 2'654'435'761;  // Above every number of records, so the steps visit each once.
        SourceSamples samples;
        const size_t count_max = std::min<size_t>((records_ - drawn_) / divisor, kSamplesMax);
        while (samples.sizes.size() < count_max && samples.bytes.size() < bytes_wanted) {
            const std::string record = record_at_(static_cast<uint32_t>(drawn_++ * kPrime % records_));
            samples.sizes.push_back(std::min(record.size(), kSampleBytesMax));
            samples.bytes.append(record, 0, samples.sizes.back());
        }
        return samples;
    }

 private:
    uint32_t records_;
    const std::function<std::string(uint32_t)>& record_at_;
    uint64_t drawn_ = 0;
};

uint64_t trial_bytes(const SourceSamples& samples, std::string_view dictionary, size_t block_bytes) {
    SourceCompressor compressor(dictionary);
    uint64_t total = 0;
    for (size_t begin = 0, end = 0, at = 0; at < samples.sizes.size(); ++at) {
        end += samples.sizes[at];
        if (end - begin < block_bytes && at + 1 < samples.sizes.size()) continue;
        const size_t size = compressor.compress(std::string_view(samples.bytes).substr(begin, end - begin)).size();
        total += size == 0 ? end - begin : size;
        begin = end;
    }
    return total;
}

// The words of `text`, each with the space before it, that fit in `bytes_max`. The most frequent come last, where
// zstd's offsets are shortest.
std::string frequent_words(std::string_view text, size_t bytes_max) {
    InternedKeys words(0);
    const uint32_t set = words.new_set();
    std::vector<uint64_t> ranks;  // The count in the high half, and the word's number in the low one.
    for (size_t begin = 0, end = 0; begin < text.size(); begin = end) {
        end = std::min(text.find(' ', begin + 1), text.size());
        if (end - begin < kSourceMatchBytesMin - 1 || end - begin > kSampleWordBytesMax) continue;
        const uint32_t number = words.add(set, text.substr(begin, end - begin));
        if (number == ranks.size()) ranks.push_back(number);
        ranks[number] += uint64_t{1} << 32;
    }
    std::sort(ranks.begin(), ranks.end());
    const auto word_at = [&](size_t rank) { return words.key(set, static_cast<uint32_t>(ranks[rank])); };
    size_t first = ranks.size();
    for (size_t bytes = 0; first > 0 && (bytes += word_at(first - 1).size()) <= bytes_max;) --first;
    std::string joined;
    for (; first < ranks.size(); ++first) joined += word_at(first);
    return joined;
}

// Frequent words cover prose, and whole records cover the structure. zstd's own trainer is a hundred times slower.
std::string train_source_dictionary(const SourceSamples& training, const SourceSamples& others) {
    const size_t bytes_max = std::min(kSourceDictionaryBytesMax, training.bytes.size() / 8);
    const std::string words = frequent_words(training.bytes, bytes_max / 8 * 7);
    const std::string content = training.bytes.substr(0, bytes_max - words.size()) + words;
    std::string dictionary(content.size() + kSourceEntropyBytesMax, '\0');
    const size_t size = ZDICT_finalizeDictionary(dictionary.data(), dictionary.size(), content.data(), content.size(),
                                                 others.bytes.data(), others.sizes.data(),
                                                 static_cast<unsigned>(others.sizes.size()), {kSourceZstdLevel, 0, 0});
    dictionary.resize(ZDICT_isError(size) != 0 ? 0 : size);
    return dictionary;
}

// Creating a context costs more than decompressing a block. It carries nothing from one call to the next.
ZSTD_DCtx* decompression_context() {
    thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
    if (context == nullptr) throw std::bad_alloc();
    return context.get();
}

// A ZSTD_DDict.
BlockCache::Object loaded_source_dictionary(const PagedFile& file) {
    BlockCache::Object cached = file.cache().find_object(file.cache_owner(), kSourceDictionaryCacheKey);
    if (cached != nullptr) return cached;
    const std::string content = SourceDictionary::of_segment(file).content;
    ZSTD_DDict* made = content.empty() ? nullptr : ZSTD_createDDict(content.data(), content.size());
    if (made == nullptr) corrupt("cannot load the dictionary of a segment's stored documents");
    cached = std::shared_ptr<ZSTD_DDict>(made, ZSTD_freeDDict);
    file.cache().insert_object(file.cache_owner(), kSourceDictionaryCacheKey, cached, ZSTD_sizeof_DDict(made));
    return cached;
}

}  // namespace

SourceDictionary SourceDictionary::of_segment(const PagedFile& file) {
    FileCursor cursor(&file);
    ByteReader header(cursor.read(kStoreHeaderBytes, kSourceDictionaryHeaderBytes));
    SourceDictionary dictionary;
    if (header.fixed<uint8_t>() != 0) return dictionary;
    dictionary.block_bytes = header.fixed<uint32_t>();
    dictionary.size_percent = header.fixed<uint32_t>();
    const auto length = header.fixed<uint32_t>();
    if (dictionary.block_bytes > kSourceBlockBytesMax || length > kSourceDictionaryBytesMax + kSourceEntropyBytesMax) {
        corrupt("a segment has an invalid dictionary of stored documents");
    }
    dictionary.content = cursor.read(kStoreHeaderBytes + kSourceDictionaryHeaderBytes, length);
    return dictionary;
}

void SourceDictionary::write(PagedWriter* out) const {
    std::string header(1, '\0');
    for (const uint32_t number : {block_bytes, size_percent, static_cast<uint32_t>(content.size())}) {
        ByteWriter(&header).fixed(number);
    }
    out->append(header);
    out->append(content);
}

SourceDictionary SourceDictionary::choose(SourceDictionary inherited, uint32_t records,
                                          const std::function<std::string(uint32_t)>& record_at) {
    SourceSampler sampler(records, record_at);
    const SourceSamples trial = sampler.draw(kTrialBytes, 4);
    if (trial.bytes.empty()) return {};
    const uint64_t plain_bytes = trial_bytes(trial, {}, kSourceBlockBytesMax);
    const auto size_percent = [&](const SourceDictionary& dictionary) {
        return trial_bytes(trial, dictionary.content, dictionary.block_bytes) * 100 / plain_bytes;
    };
    if (!inherited.empty() &&
        size_percent(inherited) * 100 <= uint64_t{inherited.size_percent} * kStaleDictionaryPercent) {
        return inherited;
    }
    SourceDictionary made;
    made.content = train_source_dictionary(sampler.draw(kTrainingBytes, 1), trial);
    made.block_bytes = static_cast<uint32_t>(std::clamp<uint64_t>(
        kCompressedBlockBytesWanted * trial.bytes.size() / plain_bytes, kSourceBlockBytesMin, kSourceBlockBytesMax));
    made.size_percent = static_cast<uint32_t>(size_percent(made));
    return made;
}

void SourceCompressor::FreeContext::operator()(ZSTD_CCtx_s* context) const {
    ZSTD_freeCCtx(context);
}

SourceCompressor::SourceCompressor(std::string_view dictionary) : context_(ZSTD_createCCtx()) {
    if (context_ == nullptr) throw std::bad_alloc();
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, kSourceZstdLevel);
    if (dictionary.empty()) return;
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_hashLog, kSourceHashLog);
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_minMatch, kSourceMatchBytesMin);
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_dictIDFlag, 0);
    ZSTD_CCtx_loadDictionary(context_.get(), dictionary.data(), dictionary.size());
}

std::string_view SourceCompressor::compress(std::string_view bytes) {
    buffer_.resize(std::max(buffer_.size(), ZSTD_compressBound(bytes.size())));
    const size_t size = ZSTD_compress2(context_.get(), buffer_.data(), buffer_.size(), bytes.data(), bytes.size());
    return {buffer_.data(), ZSTD_isError(size) != 0 || size >= bytes.size() ? 0 : size};
}

std::string decompress_sources(const PagedFile& file, std::string_view compressed, size_t size, bool uses_dictionary,
                               const std::function<bool(std::string_view)>& is_enough) {
    if (ZSTD_getFrameContentSize(compressed.data(), compressed.size()) == size) {
        const BlockCache::Object dictionary = uses_dictionary ? loaded_source_dictionary(file) : nullptr;
        ZSTD_DCtx* context = decompression_context();
        ZSTD_DCtx_reset(context, ZSTD_reset_session_only);
        ZSTD_DCtx_refDDict(context, static_cast<const ZSTD_DDict*>(dictionary.get()));
        std::string bytes;
        bytes.reserve(size);
        ZSTD_inBuffer input = {compressed.data(), compressed.size(), 0};
        for (size_t done = 0;; done = bytes.size()) {
            // With room for the whole frame, zstd needs no buffer of its own.
            bytes.resize(is_enough ? std::min<size_t>(size, done + ZSTD_BLOCKSIZE_MAX / 2) : size);
            ZSTD_outBuffer output = {bytes.data(), bytes.size(), done};
            if (ZSTD_isError(ZSTD_decompressStream(context, &output, &input)) != 0 || output.pos < output.size) break;
            if (bytes.size() == size || is_enough(bytes)) return bytes;
        }
    }
    corrupt("cannot decompress a block of a segment's stored documents");
}

}  // namespace sandstore::search
