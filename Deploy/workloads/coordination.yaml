# Service discovery and configuration: mostly reads of a few hot keys, and watchers.
duration: 1m
rate: 2000
operations:
  get: 75
  range: 5
  put: 12
  txn: 6
  delete: 2
keys:
  count: 20000
  distribution: zipfian
  key-size: 64
  value-size: {min: 200, max: 2KiB}
  watchers: 10
  history: 5m
