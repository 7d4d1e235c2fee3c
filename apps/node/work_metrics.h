// Counters of the event loop's work that do not depend on the machine's speed.
#pragma once

namespace sandstore {

class MetricsRegistry;

// The registry must be rendered on the loop's thread.
void export_work_metrics(MetricsRegistry& metrics);

}  // namespace sandstore
