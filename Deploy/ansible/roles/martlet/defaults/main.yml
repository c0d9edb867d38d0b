# See docs/operations/ansible.md. martlet_tarball and martlet_sha256 have no default.
martlet_group: martlet
martlet_certs: "{{ inventory_dir }}/certs"
martlet_security: ""
martlet_settings: {}
martlet_canary_seconds: 60
martlet_wait_seconds: 600
