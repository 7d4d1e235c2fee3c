#include "runtime/disk/sealed_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <mutex>

#include "runtime/disk/disk_io.h"

namespace sandstore {
namespace {

constexpr uint64_t kHeader = DiskCipher::kHeaderBytes;
constexpr uint64_t kSector = SealedFile::kSectorBytes;

bool is_zero(const char* bytes, size_t size) {
    return size == 0 || (bytes[0] == 0 && std::memcmp(bytes, bytes + 1, size - 1) == 0);
}

// The header has the magic twice: one may be damaged.
bool is_header(std::string_view bytes) {
    return bytes.starts_with(DiskCipher::kMagic) ||
           bytes.substr(std::min(bytes.size(), kHeader / 2)).starts_with(DiskCipher::kMagic);
}

std::shared_mutex& lock_of(int file, FileLocks& locks) {
    struct stat status {};
    fstat(file, &status);
    return locks[status.st_ino % locks.size()];
}

uint64_t up(uint64_t offset) {
    return (offset + kSector - 1) / kSector * kSector;
}

uint64_t down(uint64_t offset) {
    return offset / kSector * kSector;
}

// Of a file that takes so much room on the disk, and back.
uint64_t length_in(uint64_t size_on_disk) {
    const uint64_t sectors = size_on_disk - std::min(size_on_disk, kHeader);
    return sectors % kSector == 0 ? sectors : sectors - std::min(sectors, kSector);
}

uint64_t size_for(uint64_t length) {
    return kHeader + length + (length % kSector == 0 ? 0 : kSector);
}

}  // namespace

// --- Which files

std::string SealedFile::header_of(int file) {
    std::string header(kHeader, '\0');
    const ssize_t size = uninterrupted([&] { return pread(file, header.data(), kHeader, 0); });
    header.resize(static_cast<size_t>(std::max<ssize_t>(size, 0)));
    return is_header(header) ? header : "";
}

int SealedFile::create(int file, DiskCipher& cipher, FileLocks& locks, std::unique_ptr<SealedFile>* sealed) {
    std::string header;
    std::shared_ptr<const FileCipher> made = cipher.create(&header);
    *sealed = std::make_unique<SealedFile>(file, std::move(made), locks);
    return write_all(file, header.data(), header.size(), 0);
}

int SealedFile::recognize(int file, bool claim, DiskCipher& cipher, FileLocks& locks,
                          std::unique_ptr<SealedFile>* sealed) {
    const std::lock_guard lock(lock_of(file, locks));
    std::string header(kHeader, '\0');
    const ssize_t size = uninterrupted([&] { return pread(file, header.data(), kHeader, 0); });
    if (size < 0) return errno;
    header.resize(static_cast<size_t>(size));
    if (is_header(header)) {
        std::shared_ptr<const FileCipher> known = cipher.open(header);
        if (!known) return EIO;
        *sealed = std::make_unique<SealedFile>(file, std::move(known), locks);
        return 0;
    }
    if (!claim) return 0;
    // New, or a crash came before its header was there. Anything else is a plain file.
    struct stat status {};
    if (fstat(file, &status) != 0) return errno;
    if (status.st_size > static_cast<off_t>(kHeader) || !is_zero(header.data(), header.size())) return 0;
    if (const int error = create(file, cipher, locks, sealed)) return error;
    // Whatever is written behind the header must never be there without it.
    return uninterrupted([&] { return fdatasync(file); }) == 0 ? 0 : errno;
}

uint64_t SealedFile::length_of(int file, uint64_t size_on_disk) {
    return size_on_disk < kHeader || header_of(file).empty() ? size_on_disk : length_in(size_on_disk);
}

SealedFile::SealedFile(int file, std::shared_ptr<const FileCipher> cipher, FileLocks& locks)
    : file_(file), cipher_(std::move(cipher)), lock_(lock_of(file, locks)) {}

int SealedFile::length(uint64_t* length) const {
    struct stat status {};
    if (fstat(file_, &status) != 0) return errno;
    *length = length_in(static_cast<uint64_t>(status.st_size));
    return 0;
}

// --- Writing

int SealedFile::write(uint64_t offset, std::span<char> bytes) {
    if (bytes.empty()) return 0;
    const uint64_t end = offset + bytes.size();
    const size_t head = std::min<size_t>(bytes.size(), up(offset) - offset);
    const size_t whole = (bytes.size() - head) / kSector * kSector;
    if (head > 0) {
        const std::lock_guard alone(lock_);
        if (const int error = write_edge(offset, bytes.first(head))) return error;
    }
    uint64_t length = end;
    if (whole > 0) {
        char* from = bytes.data() + head;
        cipher_->encrypt((offset + head) / kSector, from, whole);
        const std::shared_lock shared(lock_);
        if (const int error = write_all(file_, from, whole, kHeader + offset + head)) return error;
        if (const int error = this->length(&length)) return error;
    }
    if (head + whole == bytes.size() && end <= length) return 0;
    const std::lock_guard alone(lock_);
    if (head + whole < bytes.size()) return write_edge(offset + head + whole, bytes.subspan(head + whole));
    if (const int error = this->length(&length)) return error;
    return set_length(std::max(length, end));
}

// A part of one sector, which others may have parts of as well.
int SealedFile::write_edge(uint64_t offset, std::span<const char> bytes) {
    if (bytes.empty()) return 0;
    uint64_t length = 0;
    if (const int error = this->length(&length)) return error;
    const uint64_t place = down(offset);
    char sector[kSector] = {};
    if (place < length) {
        const ssize_t there =
            uninterrupted([&] { return pread(file_, sector, kSector, static_cast<off_t>(kHeader + place)); });
        if (there != static_cast<ssize_t>(kSector)) return there < 0 ? errno : EIO;
        decrypt(place, sector);
    }
    std::memcpy(sector + (offset - place), bytes.data(), bytes.size());
    cipher_->encrypt(place / kSector, sector, kSector);
    if (const int error = write_all(file_, sector, kSector, kHeader + place)) return error;
    return set_length(std::max(length, offset + bytes.size()));
}

int SealedFile::set_length(uint64_t length) {
    struct stat status {};
    if (fstat(file_, &status) != 0) return errno;
    const off_t size = static_cast<off_t>(size_for(length));
    if (status.st_size == size) return 0;
    return uninterrupted([&] { return ftruncate(file_, size); }) == 0 ? 0 : errno;
}

int SealedFile::write_zeros(uint64_t offset, uint64_t length) {
    static constexpr char kZeros[kSector] = {};
    const uint64_t head = std::min(length, up(offset) - offset);
    const uint64_t whole = down(length - head);
    const std::lock_guard alone(lock_);
    if (const int error = write_edge(offset, {kZeros, head})) return error;
    if (whole > 0) {
        uint64_t before = 0;
        if (const int error = this->length(&before)) return error;
        if (const int error = sandstore::write_zeros(file_, kHeader + offset + head, whole)) return error;
        if (const int error = set_length(std::max(before, offset + head + whole))) return error;
    }
    return write_edge(offset + head + whole, {kZeros, length - head - whole});
}

int SealedFile::punch(uint64_t offset, uint64_t length) {
    static constexpr char kZeros[kSector] = {};
    const std::lock_guard alone(lock_);
    uint64_t end = 0;
    if (const int error = this->length(&end)) return error;
    end = std::min(end, offset + length);
    if (offset >= end) return 0;
    const uint64_t from = up(offset);
    const uint64_t to = std::max(from, down(end));
    if (to > from) {
        const int done = uninterrupted([&] {
            return fallocate(file_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(kHeader + from),
                             static_cast<off_t>(to - from));
        });
        if (done != 0) return errno;
    }
    if (const int error = write_edge(offset, {kZeros, std::min(end, from) - offset})) return error;
    return end > to ? write_edge(to, {kZeros, end - to}) : 0;
}

// --- Reading

int SealedFile::read(uint64_t offset, uint64_t length, bool at_once, Payload* out) const {
    std::shared_lock shared(lock_, std::defer_lock);
    if (!at_once) {
        shared.lock();
    } else if (!shared.try_lock()) {
        return EAGAIN;
    }
    uint64_t end = 0;
    if (const int error = this->length(&end)) return error;
    const uint64_t visible = std::min(length, end - std::min(end, offset));
    if (at_once && visible < length) return EAGAIN;  // Somebody who may wait finds out why.
    if (visible == 0) return 0;
    const uint64_t place = down(offset);
    const uint64_t span = up(offset + visible) - place;
    const std::shared_ptr<char[]> buffer = std::make_shared_for_overwrite<char[]>(span);
    for (uint64_t there = 0; there < span;) {
        iovec part{buffer.get() + there, span - there};
        const ssize_t n = uninterrupted([&] {
            return preadv2(file_, &part, 1, static_cast<off_t>(kHeader + place + there), at_once ? RWF_NOWAIT : 0);
        });
        if (n <= 0) return n < 0 ? errno : EIO;
        there += static_cast<uint64_t>(n);
    }
    shared.unlock();
    decrypt(place, {buffer.get(), span});
    out->append(Payload::view_of(buffer, std::string_view(buffer.get() + (offset - place), visible)));
    return 0;
}

void SealedFile::decrypt(uint64_t offset, std::span<char> bytes) const {
    size_t begun = 0;
    const auto decrypt_until = [&](size_t end) {
        if (end > begun) cipher_->decrypt((offset + begun) / kSector, bytes.data() + begun, end - begun);
    };
    const size_t sectors = bytes.size() / kSector * kSector;
    for (size_t at = 0; at < sectors; at += kSector) {
        if (!is_zero(bytes.data() + at, kSector)) continue;
        decrypt_until(at);
        begun = at + kSector;
    }
    decrypt_until(sectors);
}

}  // namespace sandstore
