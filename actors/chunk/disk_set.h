// All disks of a node for chunks, as if they were one: the data directory's, or with --chunk-dirs one for each of
// those, and the data directory's for what stands there from before. A plain object that ChunkService owns.
//
// Each disk has its volumes, the index of them, and requests of its own. New chunks are spread by free space. A disk
// that is of no use any more is taken out, and its chunks are forgotten: nobody is told that they are here, so that
// the Repairer gets them from other nodes. The last one is never taken out. It comes back with the next start of the
// node.
// A disk belongs to one node of one cluster (disk_mark.h): what stands on another's is neither served nor touched.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/chunk/chunk_disk.h"
#include "actors/chunk/chunk_index.h"
#include "actors/chunk/chunk_scrubber.h"
#include "actors/chunk/disk_mark.h"
#include "actors/chunk/disk_space.h"
#include "actors/chunk/volume_store.h"
#include "actors/log/scrub_rate.h"

namespace sandstore {

class DiskSet {
 public:
    static constexpr size_t kDisksMax = 16;
    // Of timers, with the disk's number from kTagDiskShift on. Its owner's own are others.
    static constexpr uint32_t kRetryTag = 2;
    static constexpr uint32_t kVacuumTag = 3;
    static constexpr uint32_t kScrubTag = 4;
    static constexpr uint32_t kTagDiskShift = 8;

    using Entry = ChunkIndex::Entry;
    using Then = std::function<void(Context&)>;

    struct Options {
        VolumeStore::Options volumes;
        uint64_t reserve_bytes = 0;  // Of each disk.
        uint64_t chunk_bytes_max = 0;
        uint64_t index_bytes_max = 0;          // For the indexes of all disks. 0: no limit.
        std::vector<std::string> directories;  // Empty: chunks stand in the data directory.
        VolumeStore::OnDamage on_damage;
        Then on_news;  // There are new figures, or a disk was taken out.
    };

    DiskSet();
    void begin(Options options);
    // Fills the indexes. Stops the node when no disk is left.
    void open(Then opened, Context& context);

    void on_reply(Message message, Context& context);
    bool on_failure(uint64_t request_id, const pb::Status& status, Context& context);  // False: no request of these.
    bool on_timer(const pb::TimerFired& fired, Context& context);                      // Likewise.

    // --- Chunks
    std::optional<Entry> find(ChunkKey key) const;  // An intact one, where two disks have it.
    std::optional<Entry> first_after(ChunkKey key) const;
    void set_time(ChunkKey key, uint64_t allocated_at_us);
    uint64_t intact() const;
    uint64_t intact_bytes() const;
    uint64_t damaged() const;
    size_t memory_bytes() const;
    void keep_free(uint64_t bytes);  // In the data directory, for the replicated state.
    pb::ChunkStats garbage_in_data_directory() const;

    // One more chunk might take the indexes over Options::index_bytes_max. Then no disk has room.
    bool is_index_full() const { return options_.index_bytes_max != 0 && !spare_index_bytes(); }
    size_t working_disks() const;  // That take chunks, or will when they are open. At least 1.
    // One page of digests, from the bucket of `after` on. A chunk that is on two disks counts twice.
    void fill_digests(ChunkKey after, DigestLevel level, pb::ChunkDigests* page) const;
    uint64_t holdings_version() const;  // ChunkStats.holdings_version

    bool has_room(uint64_t record_bytes, Context& context);
    // The disk for a new chunk; never one of those whose bit is set in `tried`. Nothing: there is no room.
    std::optional<uint32_t> choose(uint64_t record_bytes, uint32_t tried, Context& context);
    void put(uint32_t disk, ChunkHead head, Payload data, VolumeStore::Removed stored, Context& context);
    // For a chunk that comes in parts, on a disk from choose() (VolumeStore::Room). Nothing: no volume has any now.
    struct Room {
        uint32_t disk = 0;
        VolumeStore::Room place;
    };
    std::optional<Room> make_room(uint32_t disk, uint64_t chunk_length, Context& context);
    void write_in_room(const Room& room, ChunkKey key, uint64_t offset, Payload data, ChunkDisk::Done done,
                       Context& context);
    void put_in_room(const Room& room, ChunkHead head, VolumeStore::Removed stored, Context& context);
    void leave_room(const Room& room, Context& context);
    void remove(const std::vector<ChunkKey>& keys, VolumeStore::Removed removed, Context& context);
    // Of chunks that two disks have, as after the return of one that was away.
    void keep_one_copy(const std::vector<ChunkKey>& keys, Context& context);
    void set_damaged(ChunkKey key, bool damaged, Context& context);
    void forget(ChunkKey key);  // Its file is gone.
    void flush(VolumeStore::Removed done, Context& context);
    void try_again(Context& context);

    // Verifies all chunks in the background, those of each disk by themselves and at this rate. When they are open.
    void start_scrub(ScrubRate rate, ChunkScrubber::Owner owner, Context& context);
    void set_rates(uint64_t vacuum_bytes_per_s, ScrubRate scrub_rate);  // Scrubbing neither starts nor stops.
    std::optional<pb::ScrubState> tell_scrub();  // Of all disks; a pass has ended when the last one's has.

    // Where a chunk is, and reading there.
    VolumeStore::Place place_of(const Entry& entry) const { return at(entry).volumes.place_of(entry); }
    DecodedHead decode_head_of(std::string_view bytes, const Entry& entry) const;
    void ask(const Entry& entry, DiskCall call, ChunkDisk::Done done, Context& context);

    // What is in files of single chunks, as there were before there were volumes: in the data directory only.
    void note_own_file(const Entry& entry, bool set_aside);
    ChunkDisk& data_directory() { return disks_[0]->disk; }

    // --- Figures
    size_t volumes() const;
    uint64_t garbage_bytes() const;
    uint64_t unencrypted_bytes() const;
    uint64_t moved_bytes() const;
    void ask_space(Context& context);
    void describe(pb::ChunkStats* stats) const;
    void show(MetricsRegistry& metrics) const;  // Each of several disks.

 private:
    enum class State { kOpening, kServing, kOut };
    struct Disk {
        Disk(uint32_t number, std::string name, ChunkDisk::OnBroken on_broken);
        const std::string directory;
        ChunkIndex index;
        ChunkDisk disk;
        VolumeStore volumes;
        ChunkScrubber scrubber;
        uint64_t counted_passes = 0;  // The scrubber's count when scrub_passes_ last rose.
        DiskSpace space;
        State state = State::kOpening;
        std::string problem;  // Why it was taken out.
    };

    bool has_several() const { return disks_.size() > 1; }
    bool takes_chunks(const Disk& disk) const;
    Disk& at(const Entry& entry) const { return *disks_[entry.disk]; }
    std::optional<uint64_t> spare_index_bytes() const;
    uint64_t chunk_count_max() const;  // ChunkStats.chunk_count_max
    bool on_broken(uint32_t number, const std::string& why, Context& context);

    // disk_set_open.cc
    void open_volumes(uint32_t number, Context& context);
    void end_open_when_all_are(Context& context);
    void read_identity(Context& context);
    void read_known_disks(Context& context);
    void claim_next(Context& context);
    void read_mark(Context& context);
    void list_disk(Context& context);
    void judge(Context& context);
    void write_mark(Context& context);
    void remember(Context& context);

    Options options_;
    std::vector<std::unique_ptr<Disk>> disks_;  // By number, which is the port's instance. 0: the data directory.
    Then opened_;
    uint64_t scrub_passes_ = 0;  // Over all disks that had chunks at the time. It never decreases.

    // Whose they are, one after the other.
    uint32_t claiming_ = 0;  // 0: none.
    DiskMark us_;
    KnownDisks known_;    // As the file in the data directory has it,
    KnownDisks claimed_;  // and of this start.
    FoundDisk found_;
};

}  // namespace sandstore
