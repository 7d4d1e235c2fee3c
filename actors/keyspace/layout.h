// How the keyspace is stored in the rows of a RowTable (docs/reference/formats.md). Snapshots, state hashes and backups
// therefore treat it like any table.
//
//   'a' LEASE KEY         KEY is attached to the lease          empty
//   'e' DEADLINE LEASE    leases in the order of their expiry   empty
//   'h' REVISION EVENT    the history of changes                Event
//   'k' KEY               a key that exists                     Entry
//   'l' LEASE             a lease                               Lease
//   'm'                   counters                              Meta
//   'v' REVISION EVENT    the value that this event put         the value; no row if it is empty
//
// Numbers are big-endian: 4 bytes for EVENT, 8 for the others. A restore can put arbitrary bytes into the rows, so the
// decoders accept any input and read missing bytes as zeros.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace sandstore::keyspace {

enum class RowKind : char {
    kAttachment = 'a',
    kExpiry = 'e',
    kHistory = 'h',
    kKey = 'k',
    kLease = 'l',
    kMeta = 'm',
    kValue = 'v',
};

// One version of a key, without its value.
struct Entry {
    int64_t create_revision = 0;
    int64_t mod_revision = 0;
    int64_t version = 0;  // 0: the key does not exist.
    int64_t lease = 0;
    uint32_t event = 0;  // With mod_revision, names the row of the value.
    uint32_t value_bytes = 0;

    bool exists() const { return version != 0; }
};

struct Event {
    Entry after;  // Of a delete, only mod_revision and event are set.
    Entry before;
    std::string_view key;  // Points into the row.
};

struct Lease {
    int64_t ttl_s = 0;
    uint64_t deadline_us = 0;  // By the cluster clock.
};

struct Meta {
    int64_t revision = 1;
    int64_t compacted = -1;  // Reads and watches before this revision fail. -1: there was no compaction.
    uint64_t term = 1;
    uint64_t history_events = 0;
    uint64_t history_bytes = 0;      // Of the events and of the overwritten values that they keep.
    uint64_t history_bytes_max = 0;  // From the leader's admission control. 0: the default.
    uint64_t released_events = 0;    // Events of revision `compacted` that no longer keep an overwritten value.
    uint64_t renewed_us = 0;         // Every lease counts as renewed at this time, by the cluster clock.
    bool renewal_due = false;        // The next command sets renewed_us.
};

std::string row_key(RowKind kind, std::string_view rest = {});
std::string row_key(RowKind kind, uint64_t number, std::string_view rest = {});
std::string event_row_key(RowKind kind, int64_t revision, uint32_t event);
std::string row_key_after(RowKind kind);  // The lowest key above all rows of this kind.
inline bool is_kind(std::string_view row, RowKind kind) {
    return row.starts_with(static_cast<char>(kind));
}
// The `index`-th 8-byte number after the kind, from 0.
uint64_t number_in_row_key(std::string_view row, size_t index);

std::string encode(const Entry& entry);
std::string encode(const Event& event);
std::string encode(const Lease& lease);
std::string encode(const Meta& meta);
Entry decode_entry(std::string_view bytes);
Event decode_event(std::string_view bytes);
Lease decode_lease(std::string_view bytes);
Meta decode_meta(std::string_view bytes);
bool is_meta(std::string_view bytes);  // Whether encode() of this format version can have written it.

}  // namespace sandstore::keyspace
