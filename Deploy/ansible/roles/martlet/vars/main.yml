martlet_release: "{{ martlet_sha256 | trim | lower }}"
martlet_certs_path: "{{ martlet_certs | expanduser | realpath }}"
martlet_address_of_host: "{{ martlet_survey.addresses[inventory_hostname] }}"
martlet_host: "{{ martlet_survey.hosts[inventory_hostname] }}"
martlet_failed: "{{ martlet_survey.hosts | difference(ansible_play_hosts) }}"
martlet_retries: "{{ (martlet_wait_seconds | int) // 2 }}"
# The command line on the control machine, without its user's contexts.
martlet_cli: env MARTLET_CONTEXTS=/dev/null MARTLET_CONTEXT= martlet
martlet_dir: "{{ martlet_certs_path | quote }}"
martlet_logins:
  password: --cacert {{ martlet_dir }}/client-ca.pem --user admin --password-file {{ martlet_dir }}/admin.txt
  certificate: >-
    --cacert {{ martlet_dir }}/client-ca.pem
    --cert {{ martlet_dir }}/clients/admin.pem --key {{ martlet_dir }}/clients/admin.key
  none: ""
martlet_as_admin: --endpoints {{ martlet_survey.endpoints | quote }} --timeout 15 {{ martlet_logins[martlet_survey.security] }}
martlet_await: martlet-node await {{ martlet_address_of_host }} {{ martlet_wait_seconds | int }}
martlet_member: >-
  {{ martlet_host.id or ((martlet_added.stdout | from_json).id if martlet_added.rc == 0 else martlet_plan.unstarted[0]) }}
