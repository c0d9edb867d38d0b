# A node is ready even if it cannot use its stores.
- name: Test each new or changed store
  ansible.builtin.script:
    cmd: martlet-node check_store {{ item | map('quote') | join(' ') }}
  loop: "{{ martlet_plan.stores }}"
  changed_when: false
