- name: Stop unless every founder is prepared
  ansible.builtin.fail:
    msg: Another host has failed, so no node was started.
  when: martlet_failed | length > 0

- name: Generate the admin's password, and give it to the founder
  ansible.builtin.copy:
    content: "{{ lookup('ansible.builtin.password', martlet_certs_path ~ '/admin.txt', length=32, chars=['hexdigits']) }}"
    dest: /etc/martlet/initial-admin.txt
    group: martlet
    mode: "0640"
  when: martlet_survey.security != 'none'
  no_log: true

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

- name: Record that these CAs have a cluster
  ansible.builtin.copy:
    content: "{{ martlet_survey.founders }}\n# security: {{ martlet_survey.security }}\n"
    dest: "{{ martlet_certs_path }}/founded"
    mode: "0644"
  delegate_to: localhost
  become: false
  run_once: true # noqa: run-once[task]

- name: Keep the release and the settings
  ansible.builtin.script: martlet-node commit
