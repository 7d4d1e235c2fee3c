// The `sandstore cluster` commands, each in the file of its group: argv[0] is the command's own name.
#pragma once

#include <string>

namespace sandstore {

// What the flags of etcd get wrong together, as a sentence. Else "". Of the module that has them, DISCOVERY=etcd.
std::string etcd_flags_problem();

int cluster_init(int argc, char** argv);     // cluster_init.cc
int cluster_members(int argc, char** argv);  // cluster_members.cc, and the rest
int cluster_add(int argc, char** argv);
int cluster_remove(int argc, char** argv);
int cluster_scale_down(int argc, char** argv);
int cluster_shrink(int argc, char** argv);
int cluster_tolerate(int argc, char** argv);
int cluster_promote(int argc, char** argv);
int cluster_demote(int argc, char** argv);
int cluster_rejoin(int argc, char** argv);
int cluster_replace(int argc, char** argv);
int cluster_transfer(int argc, char** argv);
int cluster_snapshot(int argc, char** argv);
int cluster_allow_deletions(int argc, char** argv);
int cluster_dismiss(int argc, char** argv);
int cluster_raise_features(int argc, char** argv);
int cluster_drain(int argc, char** argv);
int cluster_mounts(int argc, char** argv);  // cluster_mounts.cc, as the next
int cluster_evict(int argc, char** argv);
int cluster_groups(int argc, char** argv);          // cluster_groups.cc
int cluster_recover(int argc, char** argv);         // cluster_recover.cc
int cluster_recover_tables(int argc, char** argv);  // cluster_recover_tables.cc
int cluster_recode(int argc, char** argv);          // cluster_recode.cc
int cluster_rebalance(int argc, char** argv);       // cluster_rebalance.cc

}  // namespace sandstore
