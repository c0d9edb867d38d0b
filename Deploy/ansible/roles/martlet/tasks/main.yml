- name: Check the hosts, the variables and the tarball
  ansible.builtin.import_tasks: survey.yml

- name: Create the CAs
  when: martlet_survey.founding
  delegate_to: localhost
  become: false
  run_once: true # noqa: run-once[task]
  block:
    - name: Create the CAs
      ansible.builtin.command:
        cmd: "{{ martlet_cli }} certs init --dir {{ martlet_dir }}"
        creates: "{{ martlet_certs_path }}/client-ca.pem"

    - name: Issue the admin's certificate
      ansible.builtin.command:
        cmd: "{{ martlet_cli }} certs issue --dir {{ martlet_dir }} --client admin"
        creates: "{{ martlet_certs_path }}/clients/admin.pem"
      when: martlet_survey.security == 'certificate'

- name: Put the release beside the running one
  when: martlet_release not in martlet_host.releases
  block:
    - name: Copy the tarball
      ansible.builtin.copy:
        src: "{{ martlet_tarball | expanduser | realpath }}"
        dest: /opt/martlet/.releases/
        directory_mode: "0755"
        mode: "0644"

    - name: Unpack the tarball
      ansible.builtin.script: >-
        martlet-node unpack {{ martlet_tarball | expanduser | realpath | basename | quote }} {{ martlet_release }}

- name: Start a node that has stopped
  ansible.builtin.systemd_service:
    name: martlet
    state: started
    no_block: true
  when: martlet_host.has_data and not martlet_host.running

- name: Ask the cluster for its members
  ansible.builtin.command: "{{ martlet_cli }} cluster health -o json {{ martlet_as_admin }}"
  delegate_to: localhost
  become: false
  run_once: true # noqa: run-once[task]
  when: not martlet_survey.founding
  register: martlet_health
  until: martlet_health.stdout is search('"nodes"')
  retries: 5
  delay: 2
  failed_when: martlet_health.stdout is not search('"nodes"')
  changed_when: false
  check_mode: false

- name: Decide what the node needs
  ansible.builtin.set_fact:
    martlet_plan: >-
      {{ martlet_survey | martlet_plan(inventory_hostname, martlet_health.stdout | default(''),
                                       martlet_release, martlet_settings) }}

- name: Refuse a node that cannot take part
  ansible.builtin.fail:
    msg: "{{ martlet_plan.problem }}"
  when: martlet_plan.problem != ''

- name: Copy the CAs, with which the node issues its certificates
  ansible.builtin.copy:
    src: "{{ martlet_certs_path }}/{{ item }}"
    dest: "{{ martlet_plan.ca_dir }}/"
    group: martlet
    directory_mode: "0750"
    mode: "0640"
  loop: [peer-ca.pem, peer-ca.key, client-ca.pem, client-ca.key]
  when: martlet_plan.ca_dir != '' and martlet_plan.action != 'keep' and not ansible_check_mode
  # --diff would print the keys.
  diff: false

- name: Write the next settings
  ansible.builtin.copy:
    content: "{{ martlet_plan.settings }}"
    dest: /etc/martlet/martlet.yaml.next
    group: martlet
    mode: "0640"
    validate: /opt/martlet/.releases/{{ martlet_release }}/bin/martlet config show --config %s

- name: Show the plan
  ansible.builtin.debug:
    msg: "{{ martlet_plan.action }}"
  when: martlet_plan.action != 'keep'
  changed_when: true

- name: Change the cluster
  when: not ansible_check_mode
  block:
    - name: Found the cluster
      ansible.builtin.include_tasks: found.yml
      when: martlet_survey.founding

    - name: Restart or add one node at a time
      ansible.builtin.include_tasks: turn.yml
      loop: "{{ hostvars | martlet_turns(ansible_play_hosts) }}"
      loop_control:
        loop_var: martlet_turn
        index_var: martlet_turn_number

    - name: Wait until the node is ready
      ansible.builtin.script: "{{ martlet_await }} 0"
      when: martlet_plan.action == 'keep'
      changed_when: false
