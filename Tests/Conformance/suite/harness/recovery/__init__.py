"""A model test of the tools that protect data.

`workload` writes to a `site` and records each acknowledged write in a `ledger`. The `steps` run the tools
and predict their effect on the ledger, and `model` compares it with what the `observer` reads back.
`standby` does the same for a mirror's target.
"""
