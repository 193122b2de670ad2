# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Draws the bug of a seed. The weights estimate how replicated systems fail, and must never be
changed because of a score. README.md explains the names."""

import random
from dataclasses import dataclass

# Restarts and partitions dominate bug reports. Slow or failing parts and clocks are the tail.
FAULTS = {"crash": 22, "power": 14,
          "isolation": 14, "peer_loss": 6, "partial_partition": 7, "one_way": 4,
          "pause": 9, "latency": 4, "reset": 4, "slow_disk": 5, "disk_error": 6,
          "clock_forward": 3, "clock_back": 2}
ROLES = {"leader": 45, "follower": 30, "any": 25}
SYMPTOMS = {"lost_write": 35, "stale_read": 20, "crash": 20, "no_recovery": 25}
# Recovery code mostly breaks between two file calls. Most network bugs need no special timing.
TIMING_OF_KILLS = {"any": 30, "phase": 20, "file": 50}
TIMING_OF_DISKS = {"any": 40, "file": 60}
TIMING_OF_OTHERS = {"any": 70, "phase": 30}
PHASES = {"elected": 40, "restarted": 20, "installed": 20, "idle": 20}
FILE_STEPS = {"vote": 15, "snapshot_write": 20, "snapshot_receive": 15, "snapshot_rename": 25,
              "log_switch": 25}
SECOND_FAULTS = {"crash": 45, "power": 20, "isolation": 25, "pause": 10}
SECOND_SHARE, LASTING_SHARE = 0.25, 0.5
LENGTHS_MS = (100, 1600)  # half an election timeout to 8 of them
JUMPS_MS = (100, 60_000)

# A shorter fault cannot be told from the noise of a busy host.
NOTICED_MS = {"isolation": 200, "peer_loss": 200, "partial_partition": 200, "one_way": 200,
              "latency": 200, "pause": 150, "slow_disk": 150}
# Only an earlier fault brings these about, so they get no second one.
AFTER_A_FAULT = ("elected", "restarted", "installed", "vote", "snapshot_receive")
ROLE_AT = {"restarted": "follower", "installed": "follower", "snapshot_receive": "follower",
           "vote": "any"}


@dataclass(frozen=True)
class Planted:
    fault: str
    role: str
    moment: str
    least_ms: int
    second: str
    second_least_ms: int
    symptom: str


def draw(seed: int) -> Planted:
    chance = random.Random(seed).random  # the only method that is the same in every Python

    def pick(weights: dict[str, int]) -> str:
        lots = [name for name, weight in weights.items() for _ in range(weight)]
        return lots[int(chance() * len(lots))]

    def log_uniform(low: int, high: int) -> int:
        return int(round(low * (high / low) ** chance(), -1))

    fault, role, symptom = pick(FAULTS), pick(ROLES), pick(SYMPTOMS)
    on_disk = fault in ("slow_disk", "disk_error")
    moment = pick(TIMING_OF_KILLS if fault in ("crash", "power") else
                  TIMING_OF_DISKS if on_disk else TIMING_OF_OTHERS)
    if moment == "phase":
        moment = pick(PHASES)
    elif moment == "file":  # a kill during an append leaves no trace in the files
        moment = pick(FILE_STEPS | ({"append": 50} if on_disk else {}))
    least = NOTICED_MS.get(fault, 0)
    if fault in ("clock_forward", "clock_back"):
        least = log_uniform(*JUMPS_MS)
    elif fault not in ("reset", "disk_error") and chance() < LASTING_SHARE:
        least = max(least, log_uniform(*LENGTHS_MS))
    second = "none"
    if fault == "disk_error":  # the node can neither serve nor store anything afterwards
        symptom = "crash"
    elif moment not in AFTER_A_FAULT and chance() < SECOND_SHARE:
        second = pick(SECOND_FAULTS)
    return Planted(fault, ROLE_AT.get(moment, role), moment, least, second,
                   NOTICED_MS.get(second, 0), symptom)
