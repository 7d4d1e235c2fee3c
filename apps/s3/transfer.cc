#include "apps/s3/transfer.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "actors/objects/object_keys.h"
#include "apps/common/local_target.h"
#include "apps/s3/cluster_files.h"
#include "apps/s3/multipart_upload.h"
#include "apps/s3/verify.h"
#include "runtime/hex.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/content_types.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kPartBytesMin = 5 << 20;
constexpr uint64_t kPartsOfOneLength = 1000;  // Of a pipe: they grow, since there are only so many.
constexpr uint64_t kMemoryBytes = 256 << 20;  // Of the parts that are under way, unless one is longer.

constexpr uint64_t kServerCopyBytesMax = uint64_t{5} << 30;
// A smaller multipart object is copied part by part, which keeps its ETag and so spares later comparisons a read.
constexpr uint64_t kServerCopyMultipartBytesMin = (64 << 20) + 1;

using Parts = std::vector<std::string>;

void check(int error) {
    if (error != 0) throw std::system_error(error, std::generic_category());
}

std::string type_of(std::string_view path) {
    const std::string_view type = content_type_by_name(path);
    return std::string(type.empty() ? "application/octet-stream" : type);
}

// All that it gives is of one version, or it throws: at the latest before it gives the last part.
class Source {
 public:
    Source(const Place& place, size_t threads) : place_(place), entry_(place.look(&headers_)), threads_(threads) {
        part_bytes_ = part_bytes_for(entry_.size);
        if (!place.is_local()) return;
        file_.reset(place.is_stream() ? fdopen(dup(STDIN_FILENO), "r") : std::fopen(place.path.c_str(), "re"));
        if (!file_) check(errno);
    }

    const Entry& entry() const { return entry_; }
    uint64_t part_bytes() const { return part_bytes_; }
    bool is_in_sandstore() const { return is_from_sandstore(headers_); }
    bool is_done() const { return is_done_; }
    bool was_multipart() const { return HashEtag::parse(entry_.etag).value_or(HashEtag()).parts != 0; }

    void keep_its_parts() {
        if (!was_multipart()) return;
        try {
            const uint64_t first =
                whole_number(place_.call({"HEAD", {{"partNumber", "1"}}}).headers["content-length"]).value_or(0);
            if (first >= kPartBytesMin && first <= kMemoryBytes && first * kPartsMax >= entry_.size)
                part_bytes_ = first;
        } catch (const Refused&) {  // Not every service tells.
        }
    }

    Fields metadata() const {
        if (place_.endpoint == nullptr) return {{"content-type", type_of(place_.path)}};
        Fields kept = copied_headers(headers_);
        if (has_tags_ || headers_.contains("x-amz-tagging-count")) kept["x-amz-tagging"] = tags_header(place_.tags());
        return kept;
    }

    // One part for each thread; at least one, which may be empty.
    Parts next() {
        const size_t count = std::clamp<size_t>(kMemoryBytes / part_bytes_, 1, threads_);
        return file_ ? from_file(count) : place_.files != nullptr ? from_cluster(count) : from_object(count);
    }

 private:
    Parts from_file(size_t count) {
        Parts parts;
        while (parts.size() < count && !is_done_) {
            if (entry_.size == 0 && ++parts_read_ % kPartsOfOneLength == 0)
                part_bytes_ = std::min(2 * part_bytes_, kPartBytesMax);
            // A pipe has no size. An empty file must not cost the memory of a part.
            const bool is_pipe = entry_.size == 0 && std::ungetc(std::fgetc(file_.get()), file_.get()) != EOF;
            std::string& part = parts.emplace_back(is_pipe ? part_bytes_ : std::min(part_bytes_, entry_.size), '\0');
            part.resize(std::fread(part.data(), 1, part.size(), file_.get()));
            if (std::ferror(file_.get()) == 0) is_done_ = std::ungetc(std::fgetc(file_.get()), file_.get()) == EOF;
            if (std::ferror(file_.get()) != 0) check(errno);
        }
        if (place_.has_changed(entry_)) throw std::runtime_error("the source changed while it was being read");
        // Ctrl-C has ended who writes to the pipe, too: that is no end of the content.
        if (is_interrupted()) check(EINTR);
        return parts;
    }

    Parts from_cluster(size_t count) {
        Parts parts;
        while (parts.size() < count && !is_done_) {
            const uint64_t length = std::min(part_bytes_, entry_.size - offset_);
            parts.push_back(read_cluster_file(static_cast<ClusterTree&>(*place_.files), place_.path, offset_, length));
            if (parts.back().size() != length || place_.has_changed(entry_))
                throw std::runtime_error("the source changed while it was being read");
            offset_ += length;
            is_done_ = offset_ == entry_.size;
        }
        return parts;
    }

    Parts from_object(size_t count) {
        Parts parts(std::clamp<size_t>((entry_.size - offset_ + part_bytes_ - 1) / part_bytes_, 1, count));
        in_parallel(parts.size(), threads_, [&](size_t i) {
            const uint64_t from = offset_ + i * part_bytes_;
            const uint64_t length = std::min(part_bytes_, entry_.size - from);
            Ask ask{"GET"};
            if (is_strong_etag(entry_.etag)) ask.headers["if-match"] = entry_.etag;
            if (length != entry_.size) ask.headers["range"] = str_cat("bytes=", from, "-", from + length - 1);
            Reply reply = place_.call(ask);
            if (is_of_other_version(reply)) throw std::runtime_error("the source changed while it was being read");
            if (reply.body.size() != length)
                throw std::runtime_error("the endpoint returned a different range than requested");
            if (from == 0) has_tags_ = reply.headers.contains("x-amz-tagging-count");
            parts[i] = std::move(reply.body);
        });
        const std::optional<HashEtag> etag = HashEtag::parse(entry_.etag);
        const bool is_md5 =
            etag && etag->parts == 0 && !value_in(headers_, "x-amz-server-side-encryption").starts_with("aws:kms");
        for (const std::string& part : parts) {
            offset_ += part.size();
            if (is_md5) md5_.add(part);
        }
        is_done_ = offset_ == entry_.size;
        if (is_done_ && is_md5 && md5_.finish() != etag->md5)
            throw std::runtime_error("the downloaded data does not match its ETag");
        return parts;
    }

    // If-Match cannot be sent without a strong ETag, and some services ignore it.
    bool is_of_other_version(const Reply& reply) const {
        const auto differs = [&](std::string_view name) {
            const std::string_view now = value_in(reply.headers, name);
            const std::string_view before = value_in(headers_, name);
            return !now.empty() && !before.empty() && now != before;
        };
        return differs("etag") || (!HashEtag::parse(entry_.etag) && differs("last-modified"));
    }

    const Place& place_;
    Fields headers_;
    const Entry entry_;
    const size_t threads_;
    std::unique_ptr<FILE, int (*)(FILE*)> file_{nullptr, std::fclose};
    uint64_t part_bytes_ = 0;
    uint64_t offset_ = 0;
    uint64_t parts_read_ = 0;
    bool is_done_ = false;
    bool has_tags_ = false;
    Hash md5_;
};

void write_all(Source& source, int descriptor, const TransferOptions& options) {
    while (!source.is_done()) {
        for (std::string_view rest : source.next()) {
            options.progress(rest.size());
            while (!rest.empty()) {
                const ssize_t count = ::write(descriptor, rest.data(), rest.size());
                if (count < 0) check(errno);
                rest.remove_prefix(static_cast<size_t>(count));
            }
        }
    }
}

void download(Source& source, const std::string& path, const TransferOptions& options) {
    const std::filesystem::path directory = std::filesystem::absolute(path).parent_path();
    std::filesystem::create_directories(directory);
    LocalTarget target(path, options.replaces);
    check(target.open());
    write_all(source, target.descriptor(), options);
    const timespec times[] = {{0, UTIME_OMIT}, {static_cast<time_t>(source.entry().modified_us / kSecondUs), 0}};
    futimens(target.descriptor(), times);
    struct stat old {};
    check(target.commit(::lstat(path.c_str(), &old) == 0 && S_ISREG(old.st_mode) ? old.st_mode : 0666));
}

void download_into_cluster(Source& source, const Place& to, const TransferOptions& options) {
    const auto next = [&] {
        Parts parts = source.is_done() ? Parts() : source.next();
        for (const std::string& part : parts) options.progress(part.size());
        return parts;
    };
    write_cluster_file(static_cast<ClusterTree&>(*to.files), to.path, next, whole_seconds(source.entry().modified_us),
                       options.replaces);
}

using Etags = std::vector<std::string>;

// Returns the ETag of the object whose parts `send` uploads.
std::string upload_in_parts(const Place& to, const Fields& headers,
                            const std::function<Etags(MultipartUpload&)>& send) {
    MultipartUpload upload(to, headers);
    try {
        return upload.complete(send(upload));
    } catch (const std::exception& why) {
        if (upload.abort()) throw;
        throw std::runtime_error(str_cat(why.what(), "; uploaded parts may remain in multipart upload ", upload.id()));
    }
}

std::string upload(Source& source, const Place& to, const TransferOptions& options) {
    source.keep_its_parts();
    Parts parts = source.next();
    Fields headers = options.headers;
    headers.merge(source.metadata());
    if (source.is_done() && parts.size() == 1 && !source.was_multipart()) {
        options.progress(parts[0].size());
        return to.call({"PUT", {}, headers, parts[0]}).headers["etag"];
    }
    return upload_in_parts(to, headers, [&](MultipartUpload& upload) {
        for (Etags etags;; parts = source.next()) {
            const size_t before = etags.size();
            etags.resize(before + parts.size());
            in_parallel(parts.size(), options.threads, [&](size_t i) {
                const std::string part = std::move(parts[i]);
                etags[before + i] = upload.put_part(before + i + 1, part);
                options.progress(part.size());
            });
            if (source.is_done()) return etags;
        }
    });
}

std::string copy_parts_on_server(Source& source, const Fields& source_headers, const Place& to,
                                 const TransferOptions& options) {
    source.keep_its_parts();
    return upload_in_parts(to, source.metadata(), [&](MultipartUpload& upload) {
        const uint64_t size = source.entry().size;
        Etags etags((size + source.part_bytes() - 1) / source.part_bytes());
        in_parallel(etags.size(), options.threads, [&](size_t i) {
            const uint64_t first = i * source.part_bytes();
            const uint64_t end = std::min(size, first + source.part_bytes());
            Fields headers = source_headers;
            headers["x-amz-copy-source-range"] = str_cat("bytes=", first, "-", end - 1);
            etags[i] = upload.copy_part(i + 1, headers);
            options.progress(end - first);
        });
        return etags;
    });
}

// Returns the ETag of the copy, or nothing if the data has to pass through this process.
std::optional<std::string> copy_on_server(Source& source, const Place& from, const Place& to,
                                          const TransferOptions& options) {
    const Entry& entry = source.entry();
    if (from.endpoint != to.endpoint || from.text() == to.text() || !options.headers.empty()) return std::nullopt;
    const bool needs_parts =
        entry.size > kServerCopyBytesMax || (source.was_multipart() && entry.size < kServerCopyMultipartBytesMin);
    // Sandstore shares the chunks, which is worthwhile at any size.
    const bool is_worthwhile = source.is_in_sandstore()
                                   ? entry.size > 0 && is_strong_etag(entry.etag)
                                   : HashEtag::parse(entry.etag) && entry.size > kPartBytes && !needs_parts;
    if (!is_worthwhile) return std::nullopt;
    const Fields headers = {{"x-amz-copy-source", str_cat("/", from.bucket, "/", url_encode(from.path, true))},
                            {"x-amz-copy-source-if-match", entry.etag}};
    try {
        if (needs_parts) return copy_parts_on_server(source, headers, to, options);
        std::string etag = to.call({"PUT", {}, headers}).xml("CopyObjectResult")["ETag"].text;
        options.progress(entry.size);
        return etag;
    } catch (const Refused& refused) {
        // The service may lack CopyObject, or a policy may forbid it. Any other failure will occur again.
        if (refused.code == 0 || refused.code == kPreconditionFailed.http) throw;
        return std::nullopt;
    }
}

}  // namespace

uint64_t part_bytes_for(uint64_t size) {
    return std::max(kPartBytes, size / kPartsMax + 1);
}

Transferred transfer(const Place& from, const Place& to, const TransferOptions& options) {
    Source source(from, options.threads);
    if (const auto etag = copy_on_server(source, from, to, options)) return {source.entry(), *etag};
    if (to.endpoint != nullptr) return {source.entry(), upload(source, to, options)};
    if (!to.is_local()) {
        download_into_cluster(source, to, options);
    } else {
        to.is_stream() ? write_all(source, STDOUT_FILENO, options) : download(source, to.path, options);
    }
    return {source.entry(), ""};
}

bool have_same_bytes(const Place& one, const Place& other, size_t threads) {
    Source first(one, threads);
    Source second(other, threads);
    bool are_same = first.entry().size == second.entry().size;
    while (are_same && !first.is_done()) are_same = first.next() == second.next();
    return are_same;
}

Fields copied_headers(Fields headers) {
    std::erase_if(headers, [](const auto& header) {
        return !header.first.starts_with("x-amz-meta-") && std::ranges::count(kContentHeaders, header.first) == 0;
    });
    return headers;
}

}  // namespace sandstore::s3
