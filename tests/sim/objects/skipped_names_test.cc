// A gateway's listing of the names in a directory bucket that cannot be objects.
#include <gtest/gtest.h>

#include "runtime/text.h"
#include "services/objects/object_store.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::s3 {
namespace {

TEST(SimSkippedNames, pages_are_bounded_and_have_each_name_once) {
    SimCluster cluster(1, 1, SimOptions());
    SimGateways worlds(cluster, 1);
    cluster.start_all();
    cluster.runtime().run_for(5'000'000);
    ObjectStore store(worlds.world(cluster.ids().front()), StoreOptions());
    std::vector<std::string> names;
    for (int i = 1000; i < 2100; ++i) {
        Message request;
        pb::MakeDirectory& make = *request->mutable_mutation()->mutable_make_directory();
        make.mutable_at()->set_path("/top/" + names.emplace_back(str_cat(i, "\xff")));
        make.set_parents(true);
        worlds.finish(store.router().ask_root(std::move(request)));
    }
    pb::Bucket settings;
    settings.set_name("main");
    *settings.mutable_directory() = worlds.finish(store.directories().bind("/top"));
    worlds.finish(store.buckets().create(settings));
    const BucketPointer bucket = worlds.finish(store.buckets().find("main"));

    ObjectStore::List list;
    list.set_limit(10);
    list.set_with_skipped(true);
    std::vector<std::string> skipped;
    pb::ObjectsRead page;
    for (const bool is_last : {false, true}) {
        page = worlds.finish(store.list(bucket, page.next(), list));
        EXPECT_EQ(page.next().empty(), is_last);
        for (const pb::ObjectsRead::Skipped& each : page.skipped()) skipped.push_back(each.path());
    }
    EXPECT_EQ(skipped, names);
}

}  // namespace
}  // namespace sandstore::s3
