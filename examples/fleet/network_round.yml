# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# One round of qualify.yml's network test. Each host measures the paths to the next hosts of the ring. The hosts of one
# round are promtact_span apart, so no host is part of two measurements at once. Those left over take a round each.
- name: Measure the paths to the next hosts
  ansible.builtin.command:
    chdir: "{{ work.path }}"
    argv: "{{ with_token + ['run', '--network-only'] + peers + profile_arguments + run_arguments }}"
  vars:
    span: "{{ promtact_span | int }}"
    position: "{{ promtact_ring.index(inventory_hostname) }}"
    spaced: "{{ promtact_ring | length // span | int * span | int }}"
    own_round: "{{ position | int % span | int + (0 if position | int < spaced | int else span | int) }}"
    peers: >-
      {{ (promtact_ring * 2)[position | int + 1 : position | int + span | int]
         | map('extract', hostvars, 'promtact_endpoint') | map('regex_replace', '^', '--peer=') | list }}
  when: own_round | int == network_round
  register: network_gate
  failed_when: "'promtact.gates-run/1' not in network_gate.stdout | default('')"
