// Lets a program keep the addresses that its clients have learned from the cluster. Internal to Sandstore's programs.
#pragma once

#include <string>
#include <vector>

namespace sandstore {

// Receives a Client's ClientOptions::servers and the voters' addresses, on the thread that destroys that Client.
using VotersObserver = void (*)(const std::vector<std::string>& servers, const std::vector<std::string>& voters);

// Null by default. Set it before the first Client exists.
inline VotersObserver& voters_observer() {
    static VotersObserver observer = nullptr;
    return observer;
}

}  // namespace sandstore
