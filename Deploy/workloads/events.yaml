# Event streaming: two topics with consumer groups, and three times the rate in bursts.
duration: 1m
rate: 300  # batches per second
bursts: {rate: 900, every: 20s, length: 4s}
operations:
  produce: 1
topics:
  - name: clicks
    weight: 4
    partitions: 24
    value-size: 400
    batch-records: 40
    retention: 3d
    groups: 2
    consumers: 3
  - name: orders
    partitions: 12
    distribution: {type: hotspot, hot: 25%, traffic: 50%}
    value-size: {min: 500, max: 4KiB}
    batch-records: 4
    retention: 30d
    groups: 1
