// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "node.hpp"

int main(int argc, char** argv) {
    namespace sim = promtact::sim;
    using queue::Bug;
    const sim::NodeOptions<queue::Node> options{.answer_within = 75};
    return sim::sim_main(
        argc, argv,
        {sim::model_protocol("queue", options, Bug::none),
         sim::model_protocol("applies-retries", options, Bug::applies_retries),
         sim::model_protocol("forgets-dequeues", options, Bug::forgets_dequeues)});
}
