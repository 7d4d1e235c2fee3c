#include "actors/mount/mount_listing.h"

#include <algorithm>

#include "actors/mount/mount.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

constexpr uint32_t kEntriesPerPage = 1000;

}  // namespace

// --- Directories -----------------------------------------------------------------------------------------------------

void MountListing::open_listing(uint64_t handle, uint64_t directory) {
    listings_[handle].inode = directory;
    cookies_.open(directory);
}

bool MountListing::close_listing(uint64_t handle) {
    const auto closed = listings_.extract(handle);
    if (closed) cookies_.close(closed.mapped().inode);
    return !closed.empty();
}

uint64_t MountListing::directory_of(uint64_t handle) const {
    const auto found = listings_.find(handle);
    return found == listings_.end() ? 0 : found->second.inode;
}

void MountListing::list(const Call& call, const pb::ListEntries& request, Context& context) {
    const auto found = listings_.find(request.handle());
    if (found == listings_.end()) return mount_.calls.answer(call, make_status(pb::STATUS_EBADF), context);
    Listing& listing = found->second;
    if (request.rewind()) {
        cookies_.rewind(listing.inode);
        return fetch_page(call, request, "", context);
    }
    if (request.after() > DirectoryCookies::kCookieMax) return mount_.calls.answer(call, pb::Status(), context);
    const std::string* named = cookies_.find(listing.inode, request.after());
    // An unknown cookie is searched for. If its name is gone, the listing starts over, so that it misses nothing.
    if (named == nullptr && request.after() != 0) {
        const std::string last = listing.page.empty() ? "" : listing.page.back().name();
        if (!listing.has_page || !listing.is_last_page) return fetch_page(call, request, last, context);
        pb::ListEntries restarted = request;
        restarted.clear_after();
        return fetch_page(call, restarted, "", context);
    }
    const std::string after = named == nullptr ? "" : *named;
    // Below /.buckets, entries are in the order of their keys, which is not that of their names.
    const auto last = std::ranges::find(listing.page, after, &pb::DirectoryEntry::name);
    const size_t first = last == listing.page.end() ? 0 : static_cast<size_t>(last - listing.page.begin()) + 1;
    const bool starts_in_page = listing.has_page && (first != 0 || after == listing.page_after);
    if (!starts_in_page || (first == listing.page.size() && !listing.is_last_page)) {
        return fetch_page(call, request, after, context);
    }
    give_entries(call, request, listing, first, context);
}

void MountListing::fetch_page(const Call& call, const pb::ListEntries& request, const std::string& after,
                              Context& context) {
    pb::Query query;
    pb::ListDirectory& wanted = *query.mutable_list_directory();
    wanted.mutable_at()->set_inode(listings_.at(request.handle()).inode);
    wanted.set_after(after);
    wanted.set_limit(kEntriesPerPage);
    const auto fetched = [this, request, after](const Call& asked, const Message& reply, Context& turn) {
        if (mount_.calls.has_ended(asked)) return;
        Listing& listing = listings_.at(request.handle());
        const pb::Status status = status_of_answer(reply);
        const bool is_removed = status.code() == pb::STATUS_ESTALE;  // Such a directory is empty.
        if (status.code() != pb::STATUS_OK && !is_removed) return mount_.calls.answer(asked, status, turn);
        const pb::QueryResult& result = reply->query_result();
        listing.page.assign(result.entries().begin(), result.entries().end());
        for (const pb::DirectoryEntry& entry : listing.page) cookies_.add(listing.inode, entry.name());
        listing.page_after = after;
        listing.has_page = true;
        listing.is_last_page = !result.more() || listing.page.empty();
        listing.page_known = asked.known;
        listing.page_until_us = turn.now_us() + mount_.settings.remember_ms() * 1000;
        pb::ListEntries again = request;
        again.set_rewind(false);
        list(asked, again, turn);
    };
    mount_.lookups.answer_or_ask(call, std::move(query), fetched, context);
}

void MountListing::give_entries(const Call& call, const pb::ListEntries& request, Listing& listing, size_t first,
                                Context& context) {
    pb::KernelReply reply;
    reply.set_remember_ms((listing.page_until_us - std::min(listing.page_until_us, context.now_us())) / 1000);
    uint64_t bytes = 0;
    for (size_t at = first; at < listing.page.size(); ++at) {
        const pb::DirectoryEntry& entry = listing.page[at];
        bytes += (request.entry_bytes() + entry.name().size() + 7) / 8 * 8;
        if (request.bytes_max() != 0 && bytes > request.bytes_max()) break;
        reply.add_cookies(cookies_.add(listing.inode, entry.name()));
        pb::DirectoryEntry& given = *reply.add_entries() = entry;
        const EntryName name{listing.inode, entry.name()};
        const uint64_t inode = entry.attributes().inode();
        const bool is_current = mount_.changes.is_unchanged(name, listing.page_known) &&
                                mount_.changes.is_unchanged(inode, listing.page_known) &&
                                !mount_.writes.is_dirty(inode);
        if (request.with_attributes() && is_current && reply.remember_ms() > 0 &&
            mount_.kernel_attributes.may_list(entry.attributes(), context) &&
            !mount_.sizes.must_hold(entry.attributes()) &&
            !mount_.sizes.can_grow_with_pages(entry.attributes(), context)) {
            mount_.kernel.add_entry(name, entry.attributes(), true);
            mount_.sizes.note_attributes(entry.attributes());
        } else {
            given.mutable_attributes()->set_links(0);
        }
    }
    mount_.names.offer(call, {listing.inode, ""});
    mount_.calls.answer(call, std::move(reply), context);
}

// --- Holes -----------------------------------------------------------------------------------------------------------

void MountListing::seek(const Call& call, const pb::SeekFile& request, Context& context) {
    const Handle* handle = mount_.files.find_handle(call, request.handle(), context);
    if (handle == nullptr) return;
    const uint64_t inode = handle->inode;
    const auto look = [this, call, inode, request](Context& turn) {
        seek_from(call, inode, request.offset(), request.hole(), turn);
    };
    mount_.writes.after_stored(inode, call, look, context);
}

void MountListing::seek_from(const Call& call, uint64_t inode, uint64_t offset, bool hole, Context& context) {
    pb::Query query;
    query.mutable_read_extents()->mutable_at()->set_inode(inode);
    query.mutable_read_extents()->set_offset(offset);
    query.mutable_read_extents()->set_length(UINT64_MAX - offset);
    const auto found = [this, call, inode, offset, hole](const Message& reply, Context& turn) {
        pb::KernelReply answered;
        *answered.mutable_status() = status_of_answer(reply);
        const pb::QueryResult& result = reply->query_result();
        if (answered.status().code() != pb::STATUS_OK) return mount_.calls.answer(call, std::move(answered), turn);
        if (offset >= result.attributes().size()) return mount_.calls.answer(call, make_status(pb::STATUS_ENXIO), turn);
        uint64_t end = offset;  // Of the data that follows on from the offset.
        for (const pb::Extent& extent : result.extents()) {
            if (!hole) {
                answered.set_offset(std::max(offset, extent.offset()));
                return mount_.calls.answer(call, std::move(answered), turn);
            }
            if (extent.offset() > end) break;
            end = extent.offset() + extent.length();
        }
        if (!hole) return mount_.calls.answer(call, make_status(pb::STATUS_ENXIO), turn);
        const bool goes_on =
            result.more() && end == result.extents().rbegin()->offset() + result.extents().rbegin()->length();
        if (goes_on && end < result.attributes().size()) return seek_from(call, inode, end, true, turn);
        answered.set_offset(std::min(end, result.attributes().size()));
        mount_.calls.answer(call, std::move(answered), turn);
    };
    mount_.requests.ask(message_of(std::move(query)), found, context);
}

// --- Handover --------------------------------------------------------------------------------------------------------

void MountListing::save(SavedState* state) const {
    for (const auto& [handle, listing] : listings_) {
        SavedState::Listing& saved = *state->add_listings();
        saved.set_handle(handle);
        saved.set_directory(listing.inode);
    }
    cookies_.save(state);
}

void MountListing::restore(const SavedState& state) {
    for (const SavedState::Listing& saved : state.listings()) open_listing(saved.handle(), saved.directory());
    cookies_.restore(state);
}

}  // namespace sandstore
