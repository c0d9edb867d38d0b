- name: Stop after a failure, before the turn of {{ martlet_turn }}
  ansible.builtin.fail:
    msg: "{{ martlet_failed | join(', ') }} failed, so no further node is restarted or added."
  when: martlet_failed | length > 0

- name: Take the turn of {{ martlet_turn }}
  ansible.builtin.include_tasks: "{{ martlet_plan.action }}.yml"
  when: inventory_hostname == martlet_turn
