# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# For 15 s the primary reaches only HAProxy. It takes writes until it notices that etcd is gone.
x-promtact:
  scenario:
    steps: 220
    faults:
      - {type: split, a: "patroni:leader", b: etcd, start: 50, end: 200}
      - {type: split, a: "patroni:leader", b: "patroni:others", start: 50, end: 200}
