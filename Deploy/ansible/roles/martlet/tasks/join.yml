- name: Add a learner
  ansible.builtin.command: >-
    {{ martlet_cli }} cluster add --learner {{ martlet_plan.peer | quote }} -o json {{ martlet_as_admin }}
  when: not martlet_host.has_data
  delegate_to: localhost
  become: false
  register: martlet_added
  # An interrupted run may have added it.
  failed_when:
    - martlet_added.rc != 0
    - martlet_added.stderr is not search('Peer URLs already exists') or martlet_plan.unstarted | length != 1
  changed_when: martlet_added.rc == 0

- name: Start the node
  ansible.builtin.script: martlet-node activate next

- name: Promote the learner
  ansible.builtin.command: >-
    {{ martlet_cli }} cluster promote {{ martlet_member }} --wait {{ martlet_wait_seconds | int }} {{ martlet_as_admin }}
  delegate_to: localhost
  become: false
  register: martlet_promoted
  # The error for a member that is already promoted is the first half of the one for a learner that lags.
  failed_when:
    - martlet_promoted.rc != 0
    - martlet_promoted.stderr is not search('can only promote a learner(?!.*in sync with leader)')
  changed_when: martlet_promoted.rc == 0

- name: Wait until the node is ready
  ansible.builtin.script: "{{ martlet_await }} 0"
  changed_when: false

- name: Test the stores
  ansible.builtin.import_tasks: stores.yml

- name: Keep the release and the settings
  ansible.builtin.script: martlet-node commit
