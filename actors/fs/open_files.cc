#include "actors/fs/open_files.h"

#include <algorithm>

#include "actors/state/state_hasher.h"
#include "runtime/check.h"

namespace sandstore {

using Kind = StateHasher::Kind;

uint64_t OpenFiles::hash_of(uint64_t session, const Client& client) {
    return StateHasher(Kind::kOpenFiles).add(1).add(session).add(client.seen_index).add(client.ends_us).value();
}

uint64_t OpenFiles::hash_of(uint64_t inode, uint64_t index) {
    return StateHasher(Kind::kOpenFiles).add(2).add(inode).add(index).value();
}

uint64_t OpenFiles::hash_of(const Use& use) {
    return StateHasher(Kind::kOpenFiles).add(3).add(use.session).add(use.inode).value();
}

// --- Clients ---------------------------------------------------------------------------------------------------------

template <typename Change>
void OpenFiles::change(uint64_t session, Change apply) {
    Client* client = clients_.edit(session);
    SANDSTORE_CHECK(client != nullptr, "no client ", session);
    hash_ -= hash_of(session, *client);
    apply(client);
    hash_ += hash_of(session, *client);
}

void OpenFiles::renew(uint64_t session, uint64_t ends_us) {
    no_client_ends_before_us_ = std::min(no_client_ends_before_us_, ends_us);
    if (clients_.insert(session, Client())) hash_ += hash_of(session, Client());
    change(session, [ends_us](Client* client) { client->ends_us = ends_us; });
}

void OpenFiles::note_seen(uint64_t session, uint64_t index) {
    change(session, [index](Client* client) { client->seen_index = std::max(client->seen_index, index); });
}

void OpenFiles::leave(uint64_t session) {
    const Client* client = clients_.find(session);
    if (client == nullptr) return;
    hash_ -= hash_of(session, *client);
    clients_.erase(session);
    const auto use = uses_.lower_bound(Use{session, 0});
    if (use.valid() && use.key().session == session) left_.insert(session, {});
}

std::vector<uint64_t> OpenFiles::expire(uint64_t clock_us, size_t clients_max) {
    std::vector<uint64_t> ended;
    if (clients_.empty() || clock_us < no_client_ends_before_us_) return ended;
    uint64_t next_us = UINT64_MAX;
    for (auto at = clients_.begin(); at.valid() && ended.size() < clients_max; at.next()) {
        if (at.value().ends_us <= clock_us) {
            ended.push_back(at.key());
        } else {
            next_us = std::min(next_us, at.value().ends_us);
        }
    }
    no_client_ends_before_us_ = ended.size() < clients_max ? next_us : 0;
    for (const uint64_t session : ended) leave(session);
    return ended;
}

// --- Files -----------------------------------------------------------------------------------------------------------

void OpenFiles::add_removed(uint64_t inode, uint64_t index) {
    const bool added = restore_removed(inode, index);
    SANDSTORE_CHECK(added, "inode ", inode, " was removed before");
}

void OpenFiles::use(uint64_t session, uint64_t inode) {
    Removed* file = removed_.edit(inode);
    SANDSTORE_CHECK(file != nullptr, "inode ", inode, " is not removed");
    if (!uses_.insert({session, inode}, {})) return;
    hash_ += hash_of({session, inode});
    ++file->uses;
    unused_.erase(inode);
}

void OpenFiles::stop_using(uint64_t session, uint64_t inode) {
    if (!uses_.erase(Use{session, inode})) return;
    hash_ -= hash_of({session, inode});
    Removed* file = removed_.edit(inode);
    --file->uses;
    note_unused(inode, *file);
}

void OpenFiles::cancel_removal(uint64_t inode) {
    SANDSTORE_CHECK(is_removed(inode), "inode ", inode, " is not removed");
    for (auto at = clients_.begin(); at.valid(); at.next()) stop_using(at.key(), inode);
    for (auto at = left_.begin(); at.valid(); at.next()) stop_using(at.key(), inode);
    const Removed file = *removed_.find(inode);
    SANDSTORE_CHECK(file.uses == 0, "inode ", inode, " has ", file.uses, " uses by unknown clients");
    unseen_.erase(Removal{file.index, inode});
    unused_.erase(inode);
    removed_.erase(inode);
    hash_ -= hash_of(inode, file.index);
}

void OpenFiles::note_unused(uint64_t inode, const Removed& file) {
    if (file.uses == 0 && file.index == 0) unused_.insert(inode, {});
}

void OpenFiles::note_all_have_seen(size_t files_max) {
    uint64_t seen = UINT64_MAX;
    for (auto at = clients_.begin(); at.valid(); at.next()) seen = std::min(seen, at.value().seen_index);
    for (; files_max > 0 && !unseen_.empty(); --files_max) {
        const Removal first = unseen_.begin().key();
        if (first.index > seen) return;
        unseen_.erase(first);
        Removed* file = removed_.edit(first.inode);
        hash_ += hash_of(first.inode, 0) - hash_of(first.inode, file->index);
        file->index = 0;
        note_unused(first.inode, *file);
    }
}

void OpenFiles::drop_uses_of_those_who_left(size_t uses_max) {
    while (!left_.empty()) {
        const uint64_t session = left_.begin().key();
        for (; uses_max > 0; --uses_max) {
            const auto use = uses_.lower_bound(Use{session, 0});
            if (!use.valid() || use.key().session != session) break;
            stop_using(session, use.key().inode);
        }
        if (uses_max == 0) return;
        left_.erase(session);
    }
}

std::vector<uint64_t> OpenFiles::take_unused(size_t files_max) {
    std::vector<uint64_t> taken;
    if (removed_.empty()) return taken;
    drop_uses_of_those_who_left(files_max);
    note_all_have_seen(files_max);
    while (!unused_.empty() && taken.size() < files_max) {
        const uint64_t inode = unused_.begin().key();
        unused_.erase(inode);
        removed_.erase(inode);
        hash_ -= hash_of(inode, 0);
        taken.push_back(inode);
    }
    return taken;
}

uint64_t OpenFiles::due_us() const {
    if (!left_.empty() || !unused_.empty()) return 1;
    uint64_t seen = UINT64_MAX;
    uint64_t ends_us = UINT64_MAX;
    for (auto at = clients_.begin(); at.valid(); at.next()) {
        seen = std::min(seen, at.value().seen_index);
        ends_us = std::min(ends_us, at.value().ends_us);
    }
    if (!unseen_.empty() && unseen_.begin().key().index <= seen) return 1;
    return clients_.empty() ? 0 : std::max<uint64_t>(1, ends_us);
}

// --- The whole -------------------------------------------------------------------------------------------------------

uint64_t OpenFiles::walk_hash() const {
    uint64_t sum = 0;
    for (auto at = clients_.begin(); at.valid(); at.next()) sum += hash_of(at.key(), at.value());
    for (auto at = removed_.begin(); at.valid(); at.next()) sum += hash_of(at.key(), at.value().index);
    for (auto at = uses_.begin(); at.valid(); at.next()) sum += hash_of(at.key());
    return sum;
}

bool OpenFiles::restore_client(uint64_t session, const Client& client) {
    if (!clients_.insert(session, client)) return false;
    hash_ += hash_of(session, client);
    no_client_ends_before_us_ = 0;
    return true;
}

bool OpenFiles::restore_removed(uint64_t inode, uint64_t index) {
    if (!removed_.insert(inode, {index, 0})) return false;
    hash_ += hash_of(inode, index);
    if (index != 0) {
        unseen_.insert({index, inode}, {});
    } else {
        unused_.insert(inode, {});
    }
    return true;
}

bool OpenFiles::restore_use(uint64_t session, uint64_t inode) {
    if (removed_.find(inode) == nullptr || uses_.find(Use{session, inode}) != nullptr) return false;
    use(session, inode);
    if (!is_client(session)) left_.insert(session, {});
    return true;
}

}  // namespace sandstore
