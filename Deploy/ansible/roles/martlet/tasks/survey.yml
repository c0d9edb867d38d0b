# Older versions turn the types of templated values into text.
- name: Refuse an Ansible that is too old
  ansible.builtin.fail:
    msg: This role needs ansible-core 2.19 or later, and this is {{ ansible_version.full }}.
  when: ansible_version.full is version('2.19', '<')

# hostvars lacks the variables of a play or a role.
- name: Record the variables as the play sees them
  ansible.builtin.set_fact:
    martlet_given:
      address: "{{ martlet_address | default(none) }}"
      certs: "{{ martlet_certs_path }}"
      group: "{{ martlet_group }}"
      security: "{{ martlet_security }}"
      settings: "{{ martlet_settings }}"
      canary_seconds: "{{ martlet_canary_seconds }}"
      wait_seconds: "{{ martlet_wait_seconds }}"

- name: Inspect the host
  ansible.builtin.script: martlet-node inspect
  register: martlet_inspection
  changed_when: false
  check_mode: false

- name: Compare the hosts with the inventory
  ansible.builtin.set_fact:
    martlet_survey: "{{ hostvars | martlet_survey(groups[martlet_group], ansible_play_batch, martlet_certs_path) }}"

- name: Refuse a run that could harm the cluster
  ansible.builtin.fail:
    msg: "{{ martlet_survey.problem }}"
  when: martlet_survey.problem != ''

# A node records its address before it listens, so a wrong one could not be corrected afterwards.
- name: Check that a new host has its address
  ansible.builtin.script: martlet-node check_address {{ martlet_address_of_host }}
  when: not martlet_host.has_data
  changed_when: false
  check_mode: false

- name: Check the tarball
  delegate_to: localhost
  become: false
  block:
    - name: Compute the tarball's checksum
      ansible.builtin.stat:
        path: "{{ martlet_tarball | expanduser | realpath }}"
        checksum_algorithm: sha256
        get_mime: false
      register: martlet_tarball_file

    - name: Refuse a wrong checksum
      ansible.builtin.fail:
        msg: >-
          The SHA-256 of {{ martlet_tarball }} is
          {{ martlet_tarball_file.stat.checksum | default('unknown, because that is not a readable file') }},
          but martlet_sha256 is {{ martlet_sha256 }}.
      when: martlet_tarball_file.stat.checksum | default('none') != martlet_release
