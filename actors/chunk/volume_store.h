// VolumeStore: the chunks of one disk, in volumes (volume_format.h). A plain object that ChunkService owns.
//
// Chunks are appended to one volume, the open one: what waits is written in groups, each with one write and one sync. A
// chunk is in the index, and its `stored` called, when it is durable. A volume that is full is sealed, and the next
// one begun. Its index file follows without haste: what it lacks is read from the volume itself at the next start.
// A chunk that is removed is in the index no more; that it is gone is written to its volume's index file and synced,
// and a large one's room is given back at once. Volumes with much garbage are rewritten (volume_vacuum.cc): what is
// left of them is appended like anything new, and when all of it is durable there, the old one goes. A kill at any step
// leaves each chunk at one place at least; of two, the newer one counts.
// Files of single chunks, from before there were volumes, are read where they are, and moved into volumes like that.
// Where the disk has a key, new volumes are encrypted, and those that are not are rewritten like that, too.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/chunk/chunk_disk.h"
#include "actors/chunk/chunk_index.h"
#include "actors/chunk/record_place.h"
#include "actors/chunk/volume_format.h"
#include "actors/chunk/volume_loader.h"
#include "actors/log/space_pressure.h"

namespace sandstore {

class VolumeStore {
 public:
    // Groups in flight. Small chunks that arrive during a write share the next one, with its sync and wake-ups.
    static constexpr uint32_t kSmallWritesMax = 1;
    static constexpr uint32_t kBulkWritesMax = 2;
    static constexpr size_t kGroupChunksMax = 256;           // Chunks in a group,
    static constexpr uint64_t kGroupBytesMax = 1024 * 1024;  // and their bytes; a larger chunk goes alone.
    // Chunks of this size bypass the page cache, and have a lane of their own, so that smaller ones never queue behind.
    static constexpr uint64_t kBulkChunkBytes = 256 * 1024;
    // Small groups are written into room that was filled with zeros before: a sync that has no new blocks to tell of
    // takes a fraction of the time.
    static constexpr uint64_t kSmallGroupBytes = 256 * 1024;
    static constexpr uint64_t kZeroedAheadBytes = 4 << 20;
    // Concurrent chunks of this size are bound by bandwidth, which zeros would halve.
    static constexpr uint64_t kStreamedChunkBytes = 32 << 10;
    static constexpr uint64_t kIndexEveryBytes = 32 << 20;  // Of a volume, at most, are not covered by its index.
    static constexpr size_t kIndexEveryEntries = 4096;
    static constexpr uint64_t kIndexRoomBytes = 16 * 1024;      // At first, and as much as what may go needs,
    static constexpr uint64_t kIndexRoomBytesMax = 256 * 1024;  // but no more than this.
    // A start reads and syncs this many volumes at once. One that is ahead of its turn pauses at this many entries.
    static constexpr size_t kLoadsMax = 4;
    static constexpr size_t kLoadAheadEntries = 16'384;
    static constexpr size_t kLoadEntriesPerTurn = 8'192;  // Of those that were read ahead.
    static constexpr size_t kOwnFilesPerVacuum = 1024;
    static constexpr size_t kOwnRemovalsPerRequest = 64;
    static constexpr uint64_t kPunchBytes = 64 * 1024;  // A longer record's room is given back soon.
    static constexpr uint64_t kPageBytes = 4096;
    static constexpr uint64_t kVacuumPieceBytes = 1 << 20;  // Read at once; or one record.
    static constexpr size_t kVacuumPieceRecords = 256;
    static constexpr uint64_t kPatience = 10;             // Of so much time, vacuum takes one part while others write.
    static constexpr uint64_t kSealedAtBytes = 16 << 20;  // With much garbage, the open volume is sealed from here on.
    // Where space is short, a volume is rewritten for this much garbage.
    static constexpr uint64_t kScarcePercent = 2;
    static constexpr uint64_t kScarceGarbageBytesMin = 64 << 10;

    struct Options {
        uint64_t volume_bytes = kVolumeBytesDefault;
        uint32_t vacuum_percent = 30;     // 0: no volume is rewritten.
        uint64_t vacuum_bytes_per_s = 0;  // 0: as fast as it goes.
        // Asked when a new chunk is durable, since others may have filled the index while it was written.
        std::function<bool()> is_index_full = [] { return false; };
    };
    // `error`: the disk's, 0 when there was none or no answer.
    using Stored = std::function<void(const pb::Status&, int error, Context&)>;
    using Removed = std::function<void(const pb::Status&, Context&)>;
    using Opened = std::function<void(Context&)>;
    using OnDamage = std::function<void(ChunkKey, const std::string& why, Context&)>;

    // `vacuum_tag`: of the timer that its owner hands back to on_vacuum_timer().
    VolumeStore(ChunkDisk& disk, ChunkIndex& index, uint32_t vacuum_tag)
        : disk_(disk), index_(index), vacuum_loader_(disk), vacuum_tag_(vacuum_tag) {}

    // Fills the index. Stops the node when that is impossible. `on_damage`: what vacuum found; the owner marks it.
    void open(const Options& options, Opened opened, OnDamage on_damage, Context& context);
    void set_vacuum_rate(uint64_t bytes_per_s) { options_.vacuum_bytes_per_s = bytes_per_s; }  // From the next piece.

    void put(ChunkHead head, Payload data, Stored stored, Context& context);
    // Out of the index at once; `removed` when that is durable, or cannot be made so now: then it is tried again with
    // the next ones.
    void remove(const std::vector<ChunkKey>& keys, Removed removed, Context& context);
    void set_damaged(ChunkKey key, bool damaged, Context& context);
    void forget(ChunkKey key);                         // Its file is gone.
    void note_own_file(ChunkKey key, bool set_aside);  // Before open().
    // `done` when the index files are complete, or cannot be made so now.
    void flush(Removed done, Context& context);
    void on_vacuum_timer(Context& context);
    void try_again(Context& context);  // From time to time.
    // The disk's free space, and the part of it that is not for chunks. Takes effect with the next try_again().
    void note_space(uint64_t free_bytes, uint64_t reserve_bytes, uint64_t now_us);

    // --- A chunk that comes in parts (volume_room.cc)
    // Room for one record in a volume, that of a chunk which is not here yet. Whoever has made it ends it: with
    // put_in_room() or leave_room(), when nothing is being written there any more.
    struct Room {
        uint32_t volume = 0;
        uint64_t begin = 0;
        uint64_t chunk_length = 0;
        bool encrypted = false;  // Then only whole blocks are written there.
    };
    // Nothing: no volume has any just now; soon one will.
    std::optional<Room> make_room(uint64_t chunk_length, Context& context);
    // Not synced, so it does not count before put_in_room() has ended well.
    void write_in_room(const Room& room, ChunkKey key, uint64_t offset, Payload data, ChunkDisk::Done done,
                       Context& context);
    void put_in_room(const Room& room, ChunkHead head, Stored stored, Context& context);
    void leave_room(const Room& room, Context& context);

    // --- Where a chunk is
    using Place = RecordPlace;
    Place place_of(const ChunkIndex::Entry& entry) const;
    DecodedHead decode_head_of(std::string_view bytes, const ChunkIndex::Entry& entry) const;

    size_t volumes() const { return volumes_.size(); }
    uint64_t garbage_bytes() const;
    uint64_t garbage_bytes_max() const;  // What compaction may leave while the disk has space.
    uint64_t unencrypted_bytes() const;  // That are yet to be: of volumes that are not, with their garbage.
    uint64_t moved_bytes() const { return moved_bytes_; }  // By vacuum.
    bool idle() const { return small_.idle() && bulk_.idle(); }

 private:
    struct Volume : VolumeHeader {
        uint64_t bytes_of(uint64_t chunk_length) const { return record_bytes(chunk_length, encrypted); }

        bool begun = false;                 // Its header is durable.
        bool sealed = false;                // Nothing is appended any more.
        uint64_t end = kVolumeHeaderBytes;  // The next record goes here.
        uint64_t zeroed_to = 0;
        uint64_t busy_to = 0;                      // Groups that end before this offset write no zeros.
        uint64_t emptied_to = kVolumeHeaderBytes;  // Compaction has punched what it can before this offset.
        uint64_t live_bytes = 0;                   // Of records that the index has,
        uint64_t live = 0;                         // and their number.
        uint64_t returned_bytes = 0;               // Of garbage: where there are holes now.
        std::set<uint64_t> in_flight;              // Where groups begin that are being written.
        bool vacuum_in_vain = false;               // What is left cannot be moved; until something of it goes.
        bool vacuum_later = false;                 // Something was short: tried again after a while.
        bool dropping = false;                     // Its files are being removed.
        // Its files stay until the next start: not all that is in them is known, or the disk may still write to them.
        bool kept = false;
        bool unreadable = false;  // And its index must not say that it knows more of it.
        bool lost = false;        // Its file is gone: nothing is written any more.

        bool index_begun = false;
        bool index_busy = false;
        uint64_t index_end = 0;
        uint64_t index_room_to = 0;  // Up to here the file has room on the disk.
        uint64_t covered_to = kVolumeHeaderBytes;
        std::vector<VolumeIndexEntry> pending;             // For the index file,
        bool gone_pending = false;                         // and some of them say that a record is gone;
        bool gone_in_flight = false;                       // or some of those that are just being written.
        std::vector<std::pair<uint64_t, uint64_t>> holes;  // Of deleted records: made from time to time, together.
        uint64_t holes_bytes = 0;                          // Of those, and of the ones being punched.
        std::vector<std::function<void(const pb::Status&, Context&)>> waiting;  // For a flush after the one under way.
    };

    uint64_t garbage_of(const Volume& volume) const;
    static uint64_t settled_to(const Volume& volume);

    struct Put {
        bool is_bulk() const { return head.length >= kBulkChunkBytes; }

        ChunkHead head;
        Payload data;
        Stored stored;
        std::optional<uint64_t> moved_from;  // The place that the index must still have. Nothing: it is new.
        bool alone = false;                  // Its group failed: written by itself, so that only the guilty one fails.
        bool is_refused = false;             // It was written, but the index had no memory for it.
        std::optional<Room> room;            // Where its data stands already: only what goes around it is written.
    };
    struct WriteLane {
        bool idle() const { return queue.empty() && in_flight == 0; }

        uint32_t in_flight_max = 0;
        uint32_t in_flight = 0;  // Disk requests.
        std::deque<Put> queue;
    };
    struct Group {
        uint32_t volume = 0;
        uint64_t begin = 0;
        uint64_t end = 0;
        uint64_t zeroed_to = 0;
        bool apart = false;     // No other one is written beside it.
        uint32_t write_at = 0;  // Which operation of its request writes the records.
        std::vector<Put> puts;
    };

    // A volume that is being loaded. Volumes enter the index in the order of their numbers, so that the newer of two
    // records wins.
    struct Load {
        Load(ChunkDisk& disk, const VolumeLoader::Files& found) : files(found), loader(disk) {}

        VolumeLoader::Files files;
        VolumeLoader loader;
        std::deque<std::pair<VolumeIndexEntry, bool>> ahead;  // Not in the index yet; with the sink's `scanned`.
        std::optional<VolumeLoader::Result> result;           // Once it is read and synced.
    };

    // --- volume_open.cc
    void on_listed(DiskOutcome& outcome, Context& context);
    void advance_loads(Context& context);
    void begin_load(Context& context);
    void continue_loads_later(Context& context);
    void on_loaded(Load& load, const VolumeLoader::Result& result, Context& context);
    void settle_loaded(const VolumeLoader::Files& files, const VolumeLoader::Result& result, Context& context);
    void on_unreadable(uint32_t number, const VolumeLoader::Result& result, Context& context);
    void take_entry(const Load& load, const VolumeIndexEntry& entry, bool scanned);
    void end_open(Context& context);

    // --- volume_store.cc
    void start_writes(Context& context);
    WriteLane& lane_for(const Put& put);
    Group next_group(std::deque<Put>& queue, Context& context);
    Volume& volume_for(uint64_t chunk_length, Context& context);
    void write_group(Group group, Context& context);
    void end_group(Group& group, DiskOutcome& outcome, Context& context);
    void fail_group(Group& group, DiskOutcome& outcome, Context& context);
    void take_stored(Volume& volume, uint64_t offset, Put& put, Context& context);
    static void end_put(const Put& put, const pb::Status& status, int error, Context& context);
    static void add_record(const Volume& volume, uint64_t offset, const Put& put, DiskCall* call);
    void drop_place(const ChunkIndex::Entry& entry, Context& context);
    void seal(Volume& volume, Context& context);
    void write_index_when_behind(const Volume& volume, Context& context);

    // --- volume_room.cc
    void begin_volume(Volume& volume, Context& context);
    void write_rooms(WriteLane& lane, Context& context);
    void end_rooms(std::vector<Put> puts, DiskOutcome& outcome, Context& context);
    void give_up_room(const Room& room);

    // --- volume_removal.cc
    void remove_own_file(ChunkKey key, Context& context);
    void remove_own_files_on(Context& context);
    void end_own_removal(const std::vector<std::pair<ChunkKey, size_t>>& keys, DiskOutcome& outcome, Context& context);
    void write_index(uint32_t number, bool sync, std::function<void(const pb::Status&, Context&)> done,
                     Context& context);
    void end_index_write(uint32_t number, uint64_t covers_to, uint64_t length, std::vector<VolumeIndexEntry> entries,
                         bool written, DiskOutcome& outcome, Context& context);
    void end_waiting(uint32_t number, Context& context);
    // False: there is nothing to do, and `done` is not called.
    bool punch(uint32_t number, const std::vector<std::pair<uint64_t, uint64_t>>& ranges, ChunkDisk::Done done,
               Context& context);
    void punch_holes_from(uint32_t number, Context& context);
    void drop_when_empty(uint32_t number, Context& context);

    // --- volume_vacuum.cc
    void consider_vacuum(Context& context);
    bool exceeds_garbage_limit(const Volume& volume) const;
    bool is_worth_compacting(const Volume& volume) const;
    bool is_to_be_encrypted(const Volume& volume) const { return encrypts_ && !volume.encrypted; }
    void begin_vacuum(uint32_t number, Context& context);
    void vacuum_on(Context& context);
    void on_vacuum_read(const std::vector<ChunkIndex::Entry>& entries, DiskOutcome& outcome, Context& context);
    void on_vacuum_stored(Context& context);
    void end_vacuum_piece(const pb::Status& status, Context& context);
    void end_vacuum(Context& context);
    void put_off_vacuum(Context& context);  // Something is short, or silent.

    ChunkDisk& disk_;
    ChunkIndex& index_;
    VolumeLoader vacuum_loader_;
    const uint32_t vacuum_tag_;
    Options options_;
    Opened opened_;
    OnDamage on_damage_;

    std::map<uint32_t, Volume> volumes_;
    std::set<ChunkKey> set_aside_;  // Chunks with a file of their own that has the name of a damaged one.
    uint32_t open_volume_ = 0;      // 0: none.
    uint32_t last_number_ = 0;
    std::set<uint32_t> taken_;  // Numbers of files that were found, whatever is in them.
    bool can_punch_ = true;
    bool is_punching_ = false;  // Volume::holes, of one volume after the other.
    bool encrypts_ = false;
    std::deque<ChunkKey> own_files_;     // To be moved,
    bool own_files_later_ = false;       // but not now.
    bool own_files_turn_ = true;         // Volumes have theirs in between.
    std::deque<ChunkKey> own_removals_;  // Files to be removed,
    std::vector<ChunkKey> own_stuck_;    // and those that could not be.
    bool removing_own_ = false;
    std::vector<Removed> own_waiting_;
    pb::Status own_failure_;
    bool garbage_came_ = false;   // Since a volume to be rewritten was looked for last.
    std::set<uint32_t> emptied_;  // Volumes that may have no chunks any more.
    uint64_t moved_bytes_ = 0;
    WriteLane small_{.in_flight_max = kSmallWritesMax};
    WriteLane bulk_{.in_flight_max = kBulkWritesMax};
    bool writing_apart_ = false;  // A group in flight makes room, where nobody may write meanwhile.

    std::deque<VolumeLoader::Files> to_load_;
    std::list<Load> loads_;  // The first is the volume at hand.
    bool are_loads_yielding_ = false;
    // By what was found in the volume at hand; by chunk and place, since one record may be told of twice.
    std::map<std::pair<ChunkKey, uint64_t>, ChunkIndex::Entry> superseded_;
    bool open_ = false;

    struct Vacuum {
        void keep_piece() { stuck_to = std::max(stuck_to, piece_end); }

        uint32_t volume = 0;
        std::vector<ChunkIndex::Entry> left;  // Records that may still be there, the last one first.
        uint64_t piece_bytes = 0;
        uint64_t begun_at_us = 0;
        uint64_t stuck_to = 0;  // The records that cannot be moved end before this offset.
        uint64_t piece_end = 0;
        size_t storing = 0;
        std::vector<ChunkIndex::Entry> failed;   // Of the piece at hand.
        std::set<ChunkKey> moving;               // Likewise,
        std::vector<Removed> removed_meanwhile;  // and who waits for those of them that are to go.
        bool all_known = true;                   // Of what is left in the volume: holes may be made.
    };
    std::optional<Vacuum> vacuum_;
    bool written_meanwhile_ = false;  // By others, since the last piece.
    SpacePressure pressure_;
    bool is_space_short_ = false;
    uint64_t free_bytes_ = 0;
};

}  // namespace sandstore
