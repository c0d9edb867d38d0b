# Keys and a topic in one cluster.
duration: 1m
rate: 1000
bursts: {rate: 2000, every: 15s, length: 3s}
operations: {get: 55, put: 20, range: 2, txn: 2, delete: 1, produce: 20}
keys:
  count: 10000
  distribution: zipfian
  value-size: 512
  watchers: 2
  history: 10m
topics:
  - name: orders
    partitions: 12
    value-size: 1KiB
    batch-records: 8
    retention: 3d
    groups: 2
