martlet_release: "{{ martlet_sha256 | trim | lower }}"
martlet_certs_path: "{{ martlet_certs | expanduser | realpath }}"
martlet_address_of_host: "{{ martlet_survey.addresses[inventory_hostname] }}"
martlet_host: "{{ martlet_survey.hosts[inventory_hostname] }}"
martlet_failed: "{{ martlet_survey.hosts | difference(ansible_play_hosts) }}"
martlet_retries: "{{ (martlet_wait_seconds | int) // 2 }}"
# The command line on the control machine, without its user's contexts.
martlet_cli: env MARTLET_CONTEXTS=/dev/null MARTLET_CONTEXT= martlet
martlet_as_admin: >-
  --endpoints {{ martlet_survey.endpoints | quote }} --timeout 15
  --cacert {{ martlet_certs_path | quote }}/client-ca.pem
  --cert {{ martlet_certs_path | quote }}/clients/admin.pem
  --key {{ martlet_certs_path | quote }}/clients/admin.key
martlet_await: martlet-node await {{ martlet_address_of_host }} {{ martlet_wait_seconds | int }}
martlet_member: >-
  {{ martlet_host.id or ((martlet_added.stdout | from_json).id if martlet_added.rc == 0 else martlet_plan.unstarted[0]) }}
