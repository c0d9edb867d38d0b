public import MartletClientCore

/// Keeps a demo cluster supplied with the records and keys of an imaginary web shop.
///
/// It writes about 30 records and 3 keys per second. Topics are bounded by their retention, and keys
/// are a fixed set; the nodes must compact key history themselves.
public struct SampleLoad: Sendable {
    /// Consecutive failures of one activity, a second apart, before `warn` is called.
    private static let failuresBeforeWarning = 30

    private let etcd: [Endpoint]
    private let kafka: [Endpoint]
    private let warn: @Sendable (String) -> Void

    public init(etcd: [Endpoint], kafka: [Endpoint], warn: @escaping @Sendable (String) -> Void) {
        self.etcd = etcd
        self.kafka = kafka
        self.warn = warn
    }

    /// Runs until the task is cancelled.
    public func run() async {
        await withDiscardingTaskGroup { tasks in
            for topic in SampleTopic.all {
                tasks.addTask {
                    await supervise("topic \(topic.name)") { _ in
                        try await KafkaClient.withConnection(to: kafka) {
                            try await topic.produce(with: $0)
                        }
                    }
                }
            }
            for consumer in SampleConsumer.all {
                tasks.addTask {
                    await supervise("group \(consumer.group)") { _ in
                        try await KafkaClient.withConnection(to: kafka) {
                            try await consumer.consume(with: $0)
                        }
                    }
                }
            }
            for keys in SampleKeys.allCases {
                tasks.addTask {
                    await supervise("\(keys) keys") { attempt in
                        let first = attempt % etcd.count
                        try await keys.write(to: Array(etcd[first...] + etcd[..<first]))
                    }
                }
            }
        }
    }

    /// Restarts `activity` whenever it fails, as it does during elections and at startup.
    private func supervise(_ name: String, _ activity: (_ attempt: Int) async throws -> Void) async
    {
        var failures = 0
        for attempt in 0... {
            let start = ContinuousClock.now
            do {
                try await activity(attempt)
            } catch {
                failures = start.duration(to: .now) > .seconds(60) ? 1 : failures + 1
                if failures == Self.failuresBeforeWarning {
                    warn("the sample load for \(name) keeps failing: \(error)")
                }
            }
            guard (try? await Task.sleep(for: .seconds(1))) != nil else { return }
        }
    }
}
