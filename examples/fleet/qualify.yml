# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Qualifies the disks of an inventory's hosts and the network between them. docs/hosts/fleet.md lists the variables.
#   ansible-playbook -i INVENTORY qualify.yml -e promtact_binary=FILE -e promtact_directory=/data
- name: Qualify hosts for a replicated log
  hosts: "{{ promtact_hosts | default('all') }}"
  gather_facts: false
  vars:
    caller_directory: "{{ lookup('env', 'PWD') }}"
    binary: "{{ [caller_directory, promtact_binary | expanduser] | path_join }}"
    summary_binary: "{{ [caller_directory, promtact_summary_binary | default(promtact_binary) | expanduser] | path_join }}"
    gate_arguments: "{{ promtact_arguments | default(['--host-only']) }}"
    # The network test and the summary must apply the same limits as the host gates.
    profile_arguments: >-
      {{ gate_arguments | join(' ') | regex_findall('(?:^| )(--?(?:for|election-timeout|snapshot-size|port))[ =]([^ ]+)')
         | map('join', '=') | list }}
    slug: "{{ (inventory_hostname | lower | regex_replace('[^a-z0-9]+', '-'))[:63] | trim('-') or 'host' }}"
    run_arguments: [--directory, "{{ promtact_directory }}", --out, out, --host, "{{ slug }}", --json]
    # The token stays out of command lines, which every user of a host can read.
    with_token: [sh, -c, 'PROMTACT_TOKEN=$(cat token) exec "$@"', sh, ./promtact, gates]

  tasks:
    - name: Check the variables
      ansible.builtin.assert:
        that:
          - promtact_binary is defined and binary is file
          - promtact_directory is defined
          - promtact_peers | default(4) | int(-1) in range(9)
        fail_msg: Set promtact_binary to the promtact file, promtact_directory to the directory to test, and promtact_peers to at most 8.
        quiet: true

    - name: Choose the host's folder
      ansible.builtin.set_fact:
        # Percent-encoded, so that no name is a path. The summary decodes it.
        promtact_folder: "{{ inventory_hostname | urlencode | replace('/', '%2F') | regex_replace('^[.]', '%2E') }}"
        promtact_profile: "{{ profile_arguments }}"

    - name: Check that one summary can judge all hosts
      ansible.builtin.assert:
        that: promtact_profile == hostvars[ansible_play_hosts[0]].promtact_profile
        fail_msg: The hosts have different profiles in promtact_arguments. Run once for each group, with promtact_hosts.
        quiet: true

    # On Debian and Ubuntu a host's own name maps to 127.0.1.1. The address that SSH reached it on stands in, or else its first.
    - name: Find an address that the other hosts can reach
      ansible.builtin.shell: |
        name={{ promtact_address | default(ansible_host) | default(inventory_hostname) | quote }}
        case $name in *:*) echo "$name"; exit ;; *[!0-9.]*) ;; *) echo "$name"; exit ;; esac
        { getent ahosts "$name" | cut -d' ' -f1; echo "$SSH_CONNECTION" | cut -d' ' -f3; hostname -I | tr ' ' '\n'; echo "$name"; } |
          grep -v -e '^127[.]' -e '^::1$' -e '^fe80:' -e '^$' | head -n 1
      vars:
        ansible_become: false # sudo drops SSH_CONNECTION
      register: reachable
      changed_when: false

    - name: Choose the listener's endpoint
      ansible.builtin.set_fact:
        promtact_endpoint: "{{ '[' ~ address ~ ']' if ':' in address else address }}:{{ promtact_port | default(7420) }}"
      vars:
        address: "{{ reachable.stdout | trim }}"

    - name: Prepare the control node
      run_once: true
      delegate_to: localhost
      vars:
        ansible_become: false
      block:
        # A new folder each time, so that an old result never stands in for a host that is down.
        - name: Choose the results folder and the listeners' token
          ansible.builtin.set_fact:
            promtact_run: >-
              {{ [caller_directory, promtact_results | default('fleet') | expanduser,
                  now(utc=true, fmt='%Y%m%dT%H%M%SZ')] | path_join }}
            promtact_token: "{{ lookup('password', '/dev/null length=32 chars=0123456789abcdef') }}"
          no_log: true

        - name: Create the results folder
          ansible.builtin.file:
            path: "{{ promtact_run }}/hosts"
            state: directory
            mode: "0755"

        - name: List the hosts that must have a result
          ansible.builtin.copy:
            dest: "{{ promtact_run }}/hosts/hosts.txt"
            mode: "0644"
            content: |
              {% for host in ansible_play_hosts_all %}
              {{ hostvars[host].promtact_folder | default(host | urlencode) }} {{ hostvars[host].promtact_endpoint | default('') }}
              {% endfor %}

    - name: Create a private folder on the host
      ansible.builtin.tempfile:
        state: directory
        path: "{{ promtact_temporary | default('/var/tmp') }}"
        prefix: promtact-fleet-
      register: work

    - name: Measure
      block:
        - name: Copy promtact
          ansible.builtin.copy:
            src: "{{ binary }}"
            dest: "{{ work.path }}/promtact"
            mode: "0700"

        - name: Copy the token
          ansible.builtin.copy:
            content: "{{ promtact_token }}"
            dest: "{{ work.path }}/token"
            mode: "0600"
          no_log: true

        # A gate that fails is a result. Only a run without results fails the task.
        - name: Run the host gates
          ansible.builtin.command:
            chdir: "{{ work.path }}"
            argv: "{{ ['./promtact', 'gates', 'run'] + gate_arguments + run_arguments }}"
          register: host_gates
          failed_when: "'promtact.gates-run/1' not in host_gates.stdout | default('')"

        - name: Form a ring of the hosts that have come this far
          ansible.builtin.set_fact:
            promtact_ring: "{{ ring }}"
            promtact_span: "{{ [promtact_peers | default(4) | int, ring | length - 1] | min + 1 }}"
          vars:
            ring: >-
              {{ ansible_play_hosts | map('extract', hostvars) | selectattr('host_gates', 'defined')
                 | rejectattr('host_gates', 'failed') | map(attribute='inventory_hostname') | list }}
          run_once: true

        # A host whose listener does not start stays in the ring, so that the summary shows its paths as errors.
        - name: Start the listener
          ansible.builtin.shell:
            chdir: "{{ work.path }}"
            cmd: |
              : >listener.log
              PROMTACT_TOKEN=$(cat token) setsid ./promtact gates listen --address {{ promtact_endpoint | quote }} \
                --lifetime {{ [10 + promtact_ring | length * promtact_span | int, 1440] | min }}m \
                </dev/null >listener.log 2>&1 &
              echo $! >listener.pid
              until grep -q '^listening' listener.log; do
                kill -0 $! 2>/dev/null || { cat listener.log >&2; exit 1; }
                sleep 1
              done
          when: promtact_span | int > 1
          ignore_errors: true

        - name: Measure the network
          ansible.builtin.include_tasks: network_round.yml
          loop: "{{ range(promtact_span | int + promtact_ring | length % promtact_span | int) | list }}"
          loop_control:
            loop_var: network_round
          when: promtact_span | int > 1

      always:
        - name: Collect the results
          when: host_gates is defined and host_gates is not failed
          ignore_errors: true # the host is then missing in the summary, and is still cleaned up
          block:
            - name: Pack the results
              ansible.builtin.command:
                chdir: "{{ work.path }}"
                argv: [tar, -cf, results.tar, -C, "out/{{ slug }}", .]

            - name: Fetch them
              ansible.builtin.fetch:
                src: "{{ work.path }}/results.tar"
                dest: "{{ promtact_run }}/hosts/{{ promtact_folder }}/.results.tar"
                flat: true

            - name: Unpack them under the inventory's name
              ansible.builtin.shell:
                chdir: "{{ promtact_run }}/hosts/{{ promtact_folder }}"
                cmd: tar --no-same-owner -xf .results.tar && rm .results.tar
              delegate_to: localhost
              vars:
                ansible_become: false

        - name: Stop the listener and remove the folder
          ansible.builtin.shell:
            cmd: |
              work={{ work.path | quote }}
              listener=$(cat "$work/listener.pid" 2>/dev/null)
              if [ "/proc/$listener/exe" -ef "$work/promtact" ]; then kill "$listener"; fi
              while [ "/proc/$listener/exe" -ef "$work/promtact" ]; do sleep 1; done
              rm -rf "$work"

    - name: Report
      run_once: true
      delegate_to: localhost
      vars:
        ansible_become: false
      block:
        - name: Summarise
          ansible.builtin.command:
            chdir: "{{ promtact_run }}"
            argv: "{{ [summary_binary, 'gates', 'summary', 'hosts'] + outputs + profile_arguments }}"
          vars:
            outputs: [--html, fleet.html, --json-file, fleet.json, --csv, hosts.csv, --paths-csv, paths.csv,
                      --prometheus, fleet.prom]
          register: summary
          failed_when: summary.rc not in [0, 1, 77]

        - name: Show the summary
          ansible.builtin.debug:
            var: summary.stdout_lines

        - name: Require every host to be qualified
          ansible.builtin.assert:
            that: summary.rc == 0
            success_msg: "See {{ promtact_run }}/fleet.html"
            fail_msg: "{{ summary.stdout_lines | last }}. See {{ promtact_run }}/fleet.html"
