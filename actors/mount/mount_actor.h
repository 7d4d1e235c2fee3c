// MountActor: a file system that a kernel has mounted, in front of the client library's actor.
//
// In    StartMount (a request)        from the program: answered when this client is registered with the cluster.
//                                     With a SavedState as its payload it restores that instead, and stays paused.
//                                     It resumes a mount that is paused.
//       Flush                         from the program: pauses for a handover (mount_handover.h)
//       KernelCall (a request)        from the FUSE adapter
//       Drain (a request)             from the program: stores what was written, and ends the registration. Fails if
//                                     data was lost and no call has reported that.
//       MutationResult, QueryResult, ClientWriteReply, ClientReadReply, StatusReply, RequestFailed    to its requests
//       TimerFired
// Out   Mutation, Query, ClientWrite, ClientRead (requests) to the ClientActor
//       ForgetCached (a request) to the FUSE adapter
//
// Persists nothing. Writes are answered before they are stored, and are retried until the cluster accepts or refuses
// them. A refusal is reported to every open file description, as Linux reports writeback errors. An open or lookup that
// no read lease covers, and every lock grant, first catches up with what other clients have changed, which gives
// close-to-open consistency; other changes arrive through a watch. Removed files stay while the kernel knows them, and
// locks are held, as long as the client renews its registration (KeepFiles). Changes that rely on a lock are refused
// once it has ended.
//
// mount.h lists the parts that do the work.
#pragma once

#include <memory>

#include "actors/mount/mount_handover.h"
#include "runtime/actor.h"

namespace sandstore {

class MountActor final : public Actor {
 public:
    MountActor();
    ~MountActor() override;

    void receive(Message message, Context& context) override;
    const MountHandover& handover() const;

 private:
    void on_start_mount(const Message& message, Context& context);
    void on_drain(const Message& message, Context& context);

    std::unique_ptr<Mount> mount_;
};

}  // namespace sandstore
