- name: Stop unless every founder is prepared
  ansible.builtin.fail:
    msg: Another host has failed, so no node was started.
  when: martlet_failed | length > 0

- name: Start the founder
  ansible.builtin.script: martlet-node activate next

- name: Wait until the founder is ready
  ansible.builtin.script: "{{ martlet_await }} 0"
  changed_when: false

- name: Test the stores
  ansible.builtin.import_tasks: stores.yml

# Once the cluster counts as founded, a founder without data looks like a member that has lost its disk.
- name: Stop unless every founder is ready
  ansible.builtin.fail:
    msg: "{{ martlet_failed | join(', ') }} failed. Correct that, and run again to finish the cluster."
  when: martlet_failed | length > 0

- name: Require authentication
  ansible.builtin.command: "{{ martlet_cli }} cluster secure --admin admin --yes {{ martlet_as_admin }}"
  delegate_to: localhost
  become: false
  run_once: true # noqa: run-once[task]
  register: martlet_secured
  until: martlet_secured.rc == 0
  retries: "{{ martlet_retries }}"
  delay: 2
  changed_when: true

- name: Record that these CAs have a cluster
  ansible.builtin.copy:
    content: "{{ martlet_survey.founders }}\n"
    dest: "{{ martlet_certs_path }}/founded"
    mode: "0644"
  delegate_to: localhost
  become: false
  run_once: true # noqa: run-once[task]

- name: Keep the release and the settings
  ansible.builtin.script: martlet-node commit
