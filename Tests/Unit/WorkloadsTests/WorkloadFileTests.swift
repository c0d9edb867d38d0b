import MartletNodeSettings
import Testing

@testable import MartletWorkloads

struct WorkloadFileTests {
    @Test func everyFieldIsRead() throws {
        let text = """
            duration: 1m30s
            rate: 2_500
            bursts: {rate: 1e4, every: 10s, length: 500ms}
            connections: 2
            concurrency: 9
            seed: 7
            operations: {put: 1, get: 2, produce: 1}
            keys:
              count: 50
              distribution: {type: hotspot, hot: 10%, traffic: 0.9}
              key-size: 40
              value-size: {min: 10, max: 1 KiB}
              range-limit: 5
              serializable: yes
              preload: False
              watchers: 3
              history: 10m
              replicas: 5
            topics:
              - {name: a, weight: 3, partitions: 4, distribution: Zipfian, replicas: 2}
              - {name: b, retention: 1d12h, value-size: 1kB, batch-records: 8, groups: 2, consumers: 3}
            """
        let expected = Workload(
            seconds: 90,
            rate: 2_500,
            bursts: .init(rate: 10_000, period: 10, length: 0.5),
            connections: 2,
            concurrency: 9,
            seed: 7,
            weights: [.put: 1, .get: 2, .produce: 1],
            keys: .init(
                count: 50,
                distribution: .hotspot(items: 0.1, operations: 0.9),
                keyBytes: 40,
                valueBytes: 10...1_024,
                rangeLimit: 5,
                isSerializable: true,
                preloads: false,
                watchers: 3,
                historySeconds: 600,
                replicas: 5
            ),
            topics: [
                .init(
                    name: "a",
                    weight: 3,
                    partitions: 4,
                    distribution: .zipfian(exponent: 0.99),
                    replicas: 2
                ),
                .init(
                    name: "b",
                    retentionSeconds: 129_600,
                    valueBytes: 1_000...1_000,
                    batchRecords: 8,
                    groups: 2,
                    consumersPerGroup: 3
                ),
            ]
        )
        let workload = try WorkloadFile.parse(text, file: "w.yaml")
        #expect(workload == expected)
        #expect(workload.meanRate == 2_875)
        #expect(workload.share(of: workload.topics[0]) == 0.1875)
    }

    private static let mistakes: [(text: String, failure: String, fix: String)] = [
        ("rat: 5", "w.yaml:2: unknown field 'rat'", "did you mean 'rate'?"),
        ("keys:\n  value_size: 5", "w.yaml:3: unknown field 'keys.value_size'", "'value-size'"),
        ("keys:\ncount: 5", "w.yaml:2: invalid keys", "indent"),
        ("keys:\n\tcount: 5", "w.yaml:3: invalid YAML", "not tabs"),
        ("keys: {distribution: zipfan}", "w.yaml:2: invalid keys.distribution 'zipfan'", "zipfian"),
        (
            "keys: {distribution: {type: uniform, hot: 5%}}",
            "w.yaml:2: unknown field 'keys.distribution.hot'", ""
        ),
        ("keys: {value-size: {min: 9, max: 8}}", "w.yaml:2: invalid keys.value-size.max '8'", ""),
        ("rate: 1,000", "w.yaml:2: invalid rate '1,000'", "commas"),
        ("rate: nan", "w.yaml:2: invalid rate 'nan'", ""),
        ("duration: 30", "w.yaml:2: invalid duration '30'", "unit"),
        ("duration: d", "w.yaml:2: invalid duration 'd'", "unit"),
        ("bursts: {rate: 5, every: 2s, length: 1s}", "w.yaml:2: invalid bursts", "add 'rate'"),
        (
            "rate: 1\nbursts: {rate: 5, every: 2s, length: 2s}",
            "w.yaml:3: invalid bursts.length '2s'", ""
        ),
        ("topics: [{name: a}]", "w.yaml:2: invalid topics", "add produce"),
    ]

    @Test(arguments: mistakes)
    func anErrorNamesTheLineAndTheField(text: String, failure: String, fix: String) {
        let error = #expect(throws: CLIError.self) {
            try WorkloadFile.parse("operations: {put: 1}\n" + text, file: "w.yaml")
        }
        #expect(error?.failure == failure)
        #expect(fix.isEmpty || error?.fix.contains(fix) == true)
    }

    @Test(
        arguments: [
            ("[{name: a}, {name: a}]", "w.yaml:2: invalid topics[1].name 'a'"),
            ("[{name: a/b}]", "w.yaml:2: invalid topics[0].name 'a/b'"),
            ("[{partitions: 1}]", "w.yaml:2: missing field 'topics[0].name'"),
            (
                "[{name: a, batch-records: 2000}]",
                "w.yaml:2: invalid topics[0].batch-records '2000'"
            ),
            ("[]", "w.yaml:2: invalid topics"),
        ]
    )
    func topicsAreValidated(list: String, failure: String) {
        let error = #expect(throws: CLIError.self) {
            try WorkloadFile.parse("operations: {produce: 1}\ntopics: \(list)", file: "w.yaml")
        }
        #expect(error?.failure == failure)
    }
}
