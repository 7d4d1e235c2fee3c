#include "apps/s3_import/version_transfer.h"

#include <algorithm>
#include <exception>
#include <future>
#include <optional>
#include <stdexcept>
#include <string_view>
#include <utility>
#include <vector>

#include "apps/copy/interruption.h"
#include "apps/s3/transfer.h"
#include "apps/s3/verify.h"
#include "apps/s3_import/part_layout.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {
namespace {

constexpr uint64_t kTransferBlockBytes = 4 << 20;
constexpr uint64_t kSinglePutBytesMax = uint64_t{5} << 30;  // Outside of MinIO's dialect.

class VersionTransfer {
 public:
    VersionTransfer(const SourceBucket& source, const TargetBucket& target, const std::string& key,
                    const Version& version, const TransferTerms& terms)
        : source_(source), target_(target), key_(key), version_(version), terms_(terms) {}

    std::string run(const std::string& after) {
        // One request gives a small object together with its metadata.
        const bool is_small = version_.size <= kTransferBlockBytes;
        s3::Reply first = read_source({is_small ? "GET" : "HEAD", {}, {{"x-amz-checksum-mode", "ENABLED"}}});
        headers_ = std::move(first.headers);
        if (is_small) whole_ = checked(std::move(first.body), version_.size);
        const std::optional<s3::HashEtag> etag = s3::HashEtag::parse(version_.etag);
        const bool needs_parts = etag ? etag->parts != 0 : version_.size > kSinglePutBytesMax;
        const std::string append = target_.append_header(version_, after);
        return std::string(s3::unquoted(needs_parts ? upload_parts(etag, append) : upload_whole(etag, append)));
    }

 private:
    // --- Reading

    s3::Reply read_source(s3::Ask ask) const {
        const std::string etag = str_cat('"', version_.etag, '"');
        const bool is_strong = s3::is_strong_etag(version_.etag);
        if (is_strong) ask.headers["if-match"] = etag;
        try {
            s3::Reply reply = source_.read(key_, version_.id, std::move(ask));
            // Some servers ignore If-Match.
            if (is_strong && s3::unquoted(value_in(reply.headers, "etag")) != version_.etag)
                throw SourceChanged("it was overwritten while it was read");
            return reply;
        } catch (const s3::Refused& refused) {
            if (refused.code != s3::kNoSuchKey.http && refused.code != s3::kPreconditionFailed.http &&
                refused.code != s3::kMethodNotAllowed.http)
                throw;
            throw SourceChanged(str_cat("the listed version ", version_.id, " cannot be read: ", refused.what()));
        }
    }

    static std::string checked(std::string bytes, uint64_t length) {
        if (bytes.size() != length) throw SourceChanged("the source sent another length than it has listed");
        return bytes;
    }

    // The block at `offset`, which ends no later than `part`.
    std::string read_block(const Part& part, uint64_t offset) const {
        throw_if_interrupted();
        const uint64_t length = std::min(kTransferBlockBytes, part.offset + part.size - offset);
        if (whole_ || length == 0) return length == 0 ? "" : whole_->substr(offset, length);
        const std::string range = str_cat("bytes=", offset, "-", offset + length - 1);
        return checked(read_source({"GET", {}, {{"range", range}}}).body, length);
    }

    // Reads the part once more.
    std::string md5_at_source(const Part& part) const {
        s3::Hash md5;
        if (whole_) return md5.add(checked(read_source({}).body, version_.size)).finish();
        for (uint64_t done = 0; done < part.size; done += kTransferBlockBytes)
            md5.add(read_block(part, part.offset + done));
        return md5.finish();
    }

    // --- Writing

    // Sends the part as the body, and reads each block while the one before it is sent.
    s3::Reply send(s3::Ask ask, const Part& part) const {
        ask.method = "PUT";
        ask.headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD";  // The MD5 protects the body.
        std::string block;
        if (part.size <= kTransferBlockBytes) {
            if (!whole_) block = read_block(part, part.offset);
            ask.body = whole_ ? *whole_ : block;
            return object_.call(ask);
        }
        uint64_t block_start = 0;
        std::future<std::string> next;
        std::exception_ptr failure;
        ask.stream.bytes = part.size;
        ask.stream.read = [&](uint64_t at) -> std::string_view {
            try {
                if (at < block_start || at >= block_start + block.size()) {
                    const bool is_next = next.valid() && at == block_start + block.size();
                    std::future<std::string> ahead = std::move(next);
                    block = is_next ? ahead.get() : read_block(part, part.offset + at);
                    block_start = at;
                    if (const uint64_t end = at + block.size(); end < part.size)
                        next =
                            std::async(std::launch::async, &VersionTransfer::read_block, this, part, part.offset + end);
                }
                return std::string_view(block).substr(at - block_start);
            } catch (const std::exception&) {
                failure = std::current_exception();
                return {};
            }
        };
        try {
            return object_.call(ask);
        } catch (const std::runtime_error&) {
            if (failure) std::rethrow_exception(failure);
            throw;
        }
    }

    Fields headers_of_copy() const {
        Fields headers = s3::copied_headers(headers_);
        const auto add = [&headers](const char* name, std::string_view value) {
            if (!value.empty()) headers[name] = value;
        };
        add("x-amz-website-redirect-location", value_in(headers_, "x-amz-website-redirect-location"));
        if (const std::string_view label = value_in(headers_, "x-amz-storage-class"); is_kept_storage_class(label))
            add("x-amz-storage-class", label);
        if (encryption_in(headers_) != Encryption::kNone) {
            if (!terms_.encrypts && !terms_.allows_plaintext)
                throw std::runtime_error("it is encrypted, and the cluster has no encryption at rest (see --accept)");
            if (terms_.encrypts) add("x-amz-server-side-encryption", "AES256");
        }
        const Annotations& notes = version_.annotations;
        if (notes.tags.empty() && s3::whole_number(value_in(headers_, "x-amz-tagging-count")).value_or(0) != 0)
            throw SourceChanged("it has tags that the listing did not show; the key may lack s3:GetObjectTagging");
        add("x-amz-tagging", notes.tags);
        add("x-amz-object-lock-mode", notes.retention_mode);
        add("x-amz-object-lock-retain-until-date", notes.retain_until);
        if (notes.has_legal_hold) add("x-amz-object-lock-legal-hold", "ON");
        return headers;
    }

    const s3::ChecksumNames* source_checksum() const {
        for (const s3::ChecksumNames& names : s3::checksum_kinds()) {
            if (!value_in(headers_, names.header).empty()) return &names;
        }
        return nullptr;
    }

    std::string upload_whole(const std::optional<s3::HashEtag>& etag, const std::string& append) const {
        const Part all{0, 0, version_.size};
        s3::Ask ask{.headers = headers_of_copy()};
        ask.headers[s3::kImportHeader] = append;
        if (const s3::ChecksumNames* names = source_checksum()) {
            // MinIO's copy of a multipart object can keep the checksum of parts that it no longer has.
            const std::string_view value = value_in(headers_, names->header);
            ask.headers["x-amz-checksum-algorithm"] = names->algorithm;
            if (value.find('-') == std::string_view::npos) ask.headers[std::string(names->header)] = value;
        }
        const auto put_with_md5 = [&](const std::string& md5) {
            ask.headers["content-md5"] = base64_encode(md5);
            std::string copied = send(ask, all).headers["etag"];
            terms_.progress(version_.size);
            return copied;
        };
        try {
            if (etag && encryption_in(headers_) != Encryption::kKms) return put_with_md5(etag->md5);
        } catch (const s3::Refused& refused) {
            if (refused.name != s3::kBadDigest.name) throw;  // The ETag only looks like an MD5.
        }
        return put_with_md5(md5_at_source(all));
    }

    bool is_checksum_of_all_bytes(const s3::ChecksumNames& names) const {
        return names.kind == pb::CHECKSUM_CRC64NVME || value_in(headers_, "x-amz-checksum-type") == "FULL_OBJECT";
    }

    std::string upload_parts(const std::optional<s3::HashEtag>& etag, const std::string& append) const {
        const std::vector<Part> parts = find_parts(source_, key_, version_, etag ? etag->parts : 0, terms_.threads);
        Fields headers = headers_of_copy();
        headers[s3::kImportHeader] = target_.step_header();
        if (const s3::ChecksumNames* names = source_checksum()) {
            headers["x-amz-checksum-algorithm"] = names->algorithm;
            headers["x-amz-checksum-type"] = is_checksum_of_all_bytes(*names) ? "FULL_OBJECT" : "COMPOSITE";
        }
        const std::string upload = object_.call({"POST", {{"uploads", ""}}, headers}).xml("").needed("UploadId").text;
        try {
            return finish_upload(upload, parts, etag, append);
        } catch (const std::runtime_error&) {
            try {
                object_.call({"DELETE", {{"uploadId", upload}}});
            } catch (const std::runtime_error&) {  // The next run aborts it.
            }
            throw;
        }
    }

    std::string finish_upload(const std::string& upload, const std::vector<Part>& parts,
                              const std::optional<s3::HashEtag>& etag, const std::string& append) const {
        std::vector<std::string> md5s(parts.size());  // As the target has computed them.
        in_parallel(parts.size(), terms_.threads, [&](size_t i) {
            const s3::Ask ask{.query = {{"uploadId", upload}, {"partNumber", str_cat(parts[i].number)}}};
            md5s[i] = from_hex(s3::unquoted(send(ask, parts[i]).headers["etag"])).value_or("");
            terms_.progress(parts[i].size);
        });
        s3::Hash all;
        s3::XmlWriter xml("CompleteMultipartUpload");
        for (size_t i = 0; i < parts.size(); ++i) {
            all.add(md5s[i]);
            xml.open("Part").add("PartNumber", parts[i].number).add("ETag", to_hex(md5s[i])).close();
        }
        const bool has_same_etag = etag == s3::HashEtag{all.finish(), parts.size()};
        in_parallel(has_same_etag ? 0 : parts.size(), terms_.threads, [&](size_t i) {
            if (md5_at_source(parts[i]) != md5s[i]) throw std::runtime_error("the copy differs from its source");
        });
        Fields headers = {{s3::kImportHeader, append}};
        const s3::ChecksumNames* names = source_checksum();
        if (names != nullptr && (has_same_etag || is_checksum_of_all_bytes(*names)))
            headers[std::string(names->header)] = value_in(headers_, names->header);
        return object_.call({"POST", {{"uploadId", upload}}, headers, xml.finish()}).xml("").needed("ETag").text;
    }

    const SourceBucket& source_;
    const TargetBucket& target_;
    const std::string& key_;
    const Version& version_;
    const TransferTerms& terms_;
    const s3::Place object_ = target_.place().below(key_);
    Fields headers_;                    // Of the source.
    std::optional<std::string> whole_;  // The content, if it is at most one block.
};

}  // namespace

std::string transfer_version(const SourceBucket& source, const TargetBucket& target, const std::string& key,
                             const Version& version, const std::string& after, const TransferTerms& terms) {
    return VersionTransfer(source, target, key, version, terms).run(after);
}

}  // namespace sandstore::s3_import
