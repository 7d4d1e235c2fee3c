// jetcd, unchanged, against the URLs in the arguments. tests/etcd/clients_test.py runs this.
import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Election;
import io.etcd.jetcd.election.LeaderResponse;
import io.etcd.jetcd.election.NoLeaderException;
import io.etcd.jetcd.election.NotLeaderException;
import io.etcd.jetcd.options.WatchOption;

ByteSequence bytes(String text) {
    return ByteSequence.from(text.getBytes());
}

void check(boolean holds) {
    if (!holds) throw new AssertionError();
}

void checkFails(CompletableFuture<?> call, Class<?> expected) {
    Throwable error = call.handle((_, failure) -> failure).join();
    if (!expected.isInstance(error) && !expected.isInstance(error.getCause())) throw new AssertionError(error);
}

void locks(Client client, long first, long second) throws Exception {
    var locks = client.getLockClient();
    var held = locks.lock(bytes("/lock"), first).get();
    var waiter = locks.lock(bytes("/lock"), second);
    var queued = new CompletableFuture<Object>();
    var later = WatchOption.builder().isPrefix(true).withRevision(held.getHeader().getRevision() + 1).build();
    try (var _ = client.getWatchClient().watch(bytes("/lock/"), later, queued::complete)) {
        queued.get();
    }
    long released = locks.unlock(held.getKey()).get().getHeader().getRevision();
    check(waiter.get().getHeader().getRevision() >= released);
    check(client.getKVClient().get(waiter.get().getKey()).get().getKvs().getFirst().getLease() == second);
}

void elections(Client client, long first, long second) throws Exception {
    var election = client.getElectionClient();
    var name = bytes("/election");
    var seen = new LinkedBlockingQueue<Object>();
    checkFails(election.leader(name), NoLeaderException.class);
    election.observe(name, new Election.Listener() {
        public void onNext(LeaderResponse response) { seen.add(response.getKv().getValue()); }
        public void onError(Throwable error) { seen.add(error); }
        public void onCompleted() { seen.add("ended"); }
    });
    var leader = election.campaign(name, first, bytes("a")).get().getLeader();
    var rival = election.campaign(name, second, bytes("c"));
    check(seen.take().equals(bytes("a")));
    election.proclaim(leader, bytes("b")).get();
    check(seen.take().equals(bytes("b")) && !rival.isDone());
    client.getLeaseClient().revoke(first).get();
    check(seen.take().equals(bytes("c")));
    checkFails(election.proclaim(leader, bytes("late")), NotLeaderException.class);
    election.resign(rival.get().getLeader()).get();
    checkFails(election.leader(name), NoLeaderException.class);
}

void main(String[] urls) throws Exception {
    try (Client client = Client.builder().endpoints(urls).build()) {
        long first = client.getLeaseClient().grant(600).get().getID();
        long second = client.getLeaseClient().grant(600).get().getID();
        check(client.getLeaseClient().keepAliveOnce(first).get().getTTL() == 600);
        locks(client, first, second);
        elections(client, first, second);
    }
    System.exit(0);
}
