#include "apps/fs/sparse_source.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "client/paced_transfer.h"

namespace sandstore {

namespace {

constexpr uint64_t kSourceWindowBytes = uint64_t{8} << 20;
constexpr uint64_t kSourceWindowBytesMin = 64 << 10;
constexpr unsigned kSourceTimeoutsMax = 8;  // In a row.

ClientStatus source_changed() {
    return ClientStatus(pb::STATUS_ESTALE, "the file changed while it was being copied");
}

}  // namespace

LocalSparseSource::LocalSparseSource(int descriptor, ByteSource bytes)
    : descriptor_(descriptor), bytes_(std::move(bytes)) {
    struct stat facts {};
    if (::fstat(descriptor_, &facts) != 0 || !S_ISREG(facts.st_mode) || facts.st_blocks * 512 >= facts.st_size) return;
    const off_t position = ::lseek(descriptor_, 0, SEEK_CUR);
    if (position >= 0) position_ = data_end_ = position;
}

int64_t LocalSparseSource::read(char* buffer, size_t size) {
    if (position_ == data_end_ && !is_at_end_) {
        if (const int error = find_data(); error != 0) return -error;
    }
    if (hole_bytes_ > 0 || is_at_end_) return 0;
    const int64_t count = bytes_(buffer, std::min(size, static_cast<size_t>(data_end_ - position_)));
    if (count > 0) position_ += count;
    return count;
}

// Moves to the next range of data, or to the end. Returns 0 or errno.
int LocalSparseSource::find_data() {
    off_t data = ::lseek(descriptor_, position_, SEEK_DATA);
    if (data < 0 && errno != ENXIO) {  // The file system cannot tell.
        data_end_ = INT64_MAX;
        return 0;
    }
    is_at_end_ = data < 0;
    if (is_at_end_) {
        data = ::lseek(descriptor_, 0, SEEK_END);
        if (data < 0) return errno;
    } else {
        data_end_ = ::lseek(descriptor_, data, SEEK_HOLE);
        if (data_end_ <= data) data_end_ = INT64_MAX;  // The file has just changed.
        if (::lseek(descriptor_, data, SEEK_SET) < 0) return errno;
    }
    hole_bytes_ = std::max<off_t>(0, data - position_);
    position_ = data;
    return 0;
}

RemoteSparseSource::RemoteSparseSource(Client& client, std::string path, pb::Attributes attributes)
    : client_(client), path_(std::move(path)), attributes_(std::move(attributes)) {
    if (attributes_.type() == pb::FILE_TYPE_REGULAR && attributes_.stored_bytes() >= attributes_.size()) {
        if (attributes_.size() > 0) ranges_.emplace_back().set_length(attributes_.size());
        return;
    }
    Result<std::vector<pb::FileRange>> found = client_.data_ranges(path_);
    status_ = found.status();
    if (found.ok()) ranges_ = std::move(found).take();
}

int64_t RemoteSparseSource::read(char* buffer, size_t size) {
    if (!status_.ok()) return -EIO;
    if (next_range_ == ranges_.size() || position_ < ranges_[next_range_].offset()) return 0;
    if (position_ >= window_offset_ + window_.size()) {
        const uint64_t wanted = std::max(kSourceWindowBytes >> (2 * slowdowns_), kSourceWindowBytesMin);
        Result<Payload> bytes = client_.read(path_, position_, wanted);
        // Under a byte limit a smaller window fits into the timeout.
        if (!bytes.ok() && PacedTransfer::can_help(bytes.status(), UINT64_MAX) && ++timeouts_ < kSourceTimeoutsMax) {
            slowdowns_ = std::max(slowdowns_, timeouts_);
            return -EAGAIN;
        }
        timeouts_ = 0;
        status_ = bytes.ok() && bytes->empty() ? source_changed() : bytes.status();
        if (!status_.ok()) return -EIO;
        window_ = std::move(bytes).take();
        window_offset_ = position_;
        may_be_unpaid_ = true;
    }
    // Under a byte limit a window can arrive before it is paid off. Until it is, the limit refuses every request of
    // this user, including those that create the copy. So a harmless request does the waiting.
    if (may_be_unpaid_) {
        const bool is_unpaid = PacedTransfer::can_help(client_.stat(path_).status(), UINT64_MAX);
        if (is_unpaid && ++timeouts_ < kSourceTimeoutsMax) return -EAGAIN;
        timeouts_ = 0;
        may_be_unpaid_ = false;
    }
    const uint64_t range_end = ranges_[next_range_].offset() + ranges_[next_range_].length();
    const size_t count = std::min<uint64_t>(size, std::min(range_end, window_offset_ + window_.size()) - position_);
    window_.slice(position_ - window_offset_, count).copy_to(0, {buffer, count});
    position_ += count;
    if (position_ == range_end) ++next_range_;
    return static_cast<int64_t>(count);
}

int64_t RemoteSparseSource::skip_hole() {
    const uint64_t begin = position_;
    position_ = next_range_ < ranges_.size() ? ranges_[next_range_].offset() : std::max(begin, attributes_.size());
    if (position_ > begin) return static_cast<int64_t>(position_ - begin);
    status_ = check_unchanged();
    return status_.ok() ? 0 : -EIO;
}

ClientStatus RemoteSparseSource::check_unchanged() {
    const Result<pb::Attributes> now = client_.stat(path_);
    if (!now.ok()) return now.status();
    const bool is_same = now->inode() == attributes_.inode() && now->size() == attributes_.size() &&
                         now->change_time_us() == attributes_.change_time_us();
    return is_same ? ClientStatus() : source_changed();
}

}  // namespace sandstore
