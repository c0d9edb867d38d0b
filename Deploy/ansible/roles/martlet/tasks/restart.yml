- name: Wait until the cluster can spare the node
  ansible.builtin.command: "{{ martlet_cli }} cluster health --node {{ martlet_host.id }} {{ martlet_as_admin }}"
  delegate_to: localhost
  become: false
  register: martlet_spare
  until: martlet_spare.rc == 0
  retries: "{{ martlet_retries }}"
  delay: 2
  changed_when: false

- name: Try the new release and settings
  block:
    - name: Restart the node
      ansible.builtin.script: martlet-node activate next

    - name: Wait until the node is ready, and watch the canary
      ansible.builtin.script:
        cmd: "{{ martlet_await }} {{ martlet_canary_seconds | int if martlet_turn_number == 0 else 0 }}"
      changed_when: false

    - name: Test the stores
      ansible.builtin.import_tasks: stores.yml

    - name: Wait until the node's replicas are in sync
      ansible.builtin.command: "{{ martlet_cli }} cluster health -o json {{ martlet_as_admin }}"
      delegate_to: localhost
      become: false
      register: martlet_synced
      until: martlet_synced.stdout | martlet_in_sync(inventory_hostname)
      retries: "{{ martlet_retries }}"
      delay: 2
      failed_when: not martlet_synced.stdout | martlet_in_sync(inventory_hostname)
      changed_when: false
  rescue:
    - name: Roll the node back
      ansible.builtin.script: martlet-node activate good

    - name: Wait until the node is ready again
      ansible.builtin.script: "{{ martlet_await }} 0"
      changed_when: false

    - name: Report the rollback
      ansible.builtin.fail:
        msg: "{{ inventory_hostname }} was unhealthy, and is back on its previous release and settings."

- name: Keep the release and the settings
  ansible.builtin.script: martlet-node commit
