// sandstore s3 rewind.
#include <gflags/gflags.h>

#include "apps/copy/interruption.h"
#include "apps/s3/bucket_rewind.h"
#include "apps/s3/s3_commands.h"
#include "runtime/flags.h"

DECLARE_bool(quiet);
DECLARE_bool(s3_force);
DECLARE_bool(sync_dry_run);
DECLARE_uint32(parallel);
DEFINE_string(rewind_to, "",
              "the time to return to: '2026-01-31 14:00' (local), 2026-01-31T13:00:00Z, or 90m for 90 minutes ago");

namespace sandstore::s3 {

int rewind_command(int argc, char** argv) {
    const CommandSpec spec{
        .name = "s3 rewind",
        .summary =
            "Return a versioned bucket or prefix to a point in time. It only adds versions and delete markers, so "
            "another rewind undoes it. Run it again to resume.",
        .usage = "sandstore s3 rewind s3://BUCKET[/PREFIX] --to=TIME [flags]",
        .groups = {{"Options", {"to=rewind_to", "dry_run=sync_dry_run", "force=s3_force", "quiet", "parallel"}}},
        .required = {"to"},
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "s3://BUCKET"};
    return run_command(spec, argc, argv, [](Endpoint& endpoint, const Arguments& given) {
        stop_transfers_on_signals();
        rewind_bucket(remote_place(given[0], endpoint), {.to = FLAGS_rewind_to,
                                                         .dry_run = FLAGS_sync_dry_run,
                                                         .force = FLAGS_s3_force,
                                                         .quiet = FLAGS_quiet,
                                                         .threads = FLAGS_parallel});
    });
}

}  // namespace sandstore::s3
