internal import MartletClientCore
internal import Synchronization

/// Follows a run.
///
/// Its methods are called one at a time.
public protocol WorkloadObserver: Sendable {
    /// Describes the step that begins.
    func step(_ text: String)

    /// The keys, topics and readers are ready, and the first operation is about to start.
    func willMeasure() async

    /// Every operation has ended, and nothing is deleted yet.
    func didMeasure() async

    /// Something of the run could not be deleted; `command` deletes it.
    func leftBehind(_ what: String, reason: String, command: String)
}

/// One run of a workload: it creates its keys and topics, measures, and deletes them.
public struct WorkloadRun: Sendable {
    private let workload: Workload
    private let target: WorkloadTarget
    private let recorder = Recorder()

    /// Every key of the run starts with this.
    public let keyPrefix: String

    /// Every topic and group of the run starts with this.
    public let topicPrefix: String

    /// Whether the keys, topics and groups are left in the cluster.
    public var keepsData = false

    /// Ends the measurement early.
    ///
    /// The run still cleans up, and reports unless it was still being set up.
    public let stop = StopFlag()

    /// A random ID follows `prefix`, so that runs never share data.
    public init(_ workload: Workload, on target: WorkloadTarget, prefix: String) {
        precondition(!workload.usesKeys || target.etcd != nil, "keys need etcd endpoints")
        precondition(workload.topics.isEmpty || target.kafka != nil, "topics need Kafka endpoints")
        self.workload = workload
        self.target = target
        let id = String(UInt32.random(in: 1 << 28...UInt32.max), radix: 16)
        keyPrefix = "\(prefix)/\(id)/"
        topicPrefix = "\(prefix)-\(id)-"
    }

    /// The smallest `key-size` that holds the prefix and a key's number.
    public var keyBytesMin: Int { keyPrefix.utf8.count + String(workload.keys.count).utf8.count }

    private var timeoutSeconds: Int64 {
        (target.etcd?.access ?? target.kafka?.access ?? ClientAccess()).timeoutSeconds
    }

    /// Runs the workload.
    ///
    /// - Throws: `ClientError` or `KafkaClientError` if the run cannot be set up, and
    ///   `CancellationError` if it is stopped meanwhile. Failures during the measurement are counted in
    ///   the report instead.
    public func run(_ observer: some WorkloadObserver) async throws -> WorkloadReport {
        observer.step("connecting")
        let etcd = workload.usesKeys ? await target.etcd?.preferringReachable() : nil
        let keys = etcd.map { KeyTraffic(workload, $0, prefix: keyPrefix, recorder) }
        defer { keys?.close() }
        try await keys?.connect()
        _ = try await keys?.revision()
        let kafka = workload.topics.isEmpty ? nil : await target.kafka?.preferringReachable()
        let topics = kafka.map { TopicTraffic(workload, $0, prefix: topicPrefix, recorder) }
        do {
            try await topics?.connect()
            let report = try await run(keys, topics, observer)
            await topics?.close()
            return report
        } catch {
            await topics?.close()
            throw error
        }
    }

    private func run(
        _ keys: KeyTraffic?,
        _ topics: TopicTraffic?,
        _ observer: some WorkloadObserver
    ) async throws -> WorkloadReport {
        var created: [String] = []
        let outcome: Result<WorkloadReport, any Error>
        do {
            if let topics {
                observer.step("creating topics")
                for (index, name) in topics.names.enumerated() {
                    do {
                        try await topics.create(index)
                        created.append(name)
                    } catch {
                        // After a timeout, the topic may exist.
                        if Failover.isTransient(error) { created.append(name) }
                        throw error
                    }
                }
                try await topics.connectToLeaders()
            }
            if let keys, workload.keys.preloads {
                observer.step("writing every key")
                try await keys.preload(until: stop)
            }
            outcome = .success(try await measureWithReaders(keys, topics, observer))
        } catch {
            outcome = .failure(error)
        }
        if !keepsData { await cleanUp(keys, topics, created, observer) }
        return try outcome.get()
    }

    private func measureWithReaders(
        _ keys: KeyTraffic?,
        _ topics: TopicTraffic?,
        _ observer: some WorkloadObserver
    ) async throws -> WorkloadReport {
        try await withThrowingTaskGroup(of: Void.self) { readers in
            defer { readers.cancelAll() }
            if let keys {
                let revision = try await keys.revision()
                for link in keys.watchLinks {
                    readers.addTask { await keys.watch(on: link, after: revision) }
                }
            }
            if let topics, !topics.groups.isEmpty {
                observer.step("joining consumer groups")
                let (joins, joined) = AsyncStream.makeStream(of: (any Error)?.self)
                let members = topics.groups.flatMap { Array(repeating: $0, count: $0.members) }
                for group in members {
                    readers.addTask { await topics.consume(in: group) { joined.yield($0) } }
                }
                for await case let error? in joins.prefix(members.count) { throw error }
            }
            return try await measure(keys, topics, observer)
        }
    }

    private func measure(
        _ keys: KeyTraffic?,
        _ topics: TopicTraffic?,
        _ observer: some WorkloadObserver
    ) async throws(CancellationError) -> WorkloadReport {
        var report = WorkloadReport()
        let sizeBefore = await keys?.keyspaceBytes()
        await observer.willMeasure()
        guard !stop.isSet else { throw CancellationError() }
        observer.step("running the workload")
        let start = Uptime.now
        let driver = RequestDriver(workload, recorder, stop: stop, timeoutSeconds: timeoutSeconds) {
            if $0.operation == .produce {
                try await topics?.send($0)
            } else {
                try await keys?.send($0)
            }
        }
        report.unsent = await driver.run()
        report.seconds = max(0.001, Double(Uptime.since(start)) / 1e9)
        observer.step("waiting for watchers and consumers")
        await awaitDeliveries()
        await observer.didMeasure()
        let state = recorder.state.withLock { $0 }
        report.operations = state.operations
        report.deliveries = state.deliveries
        report.startDelay = state.startDelay
        for delivery in Delivery.allCases where state.missing(delivery) > 0 {
            report.deliveries[delivery, default: OperationStatistics()]
                .fail("not delivered", count: state.missing(delivery))
        }
        if let sizeBefore, let size = await keys?.keyspaceBytes() {
            report.keyspaceGrowthBytes = size - sizeBefore
        }
        report.topicBytes = await topics?.storedBytes()
        return report
    }

    /// Waits until readers have every acknowledged write, or have stalled for long enough to fail over.
    private func awaitDeliveries() async {
        var fewest = Int.max
        var deadline = ContinuousClock.now
        repeat {
            let missing = recorder.state.withLock { $0.missing(.watch) + $0.missing(.consume) }
            guard missing > 0 else { return }
            if missing < fewest {
                fewest = missing
                deadline = .now + .seconds(2 * timeoutSeconds + 2)
            }
            guard await Failover.pause() else { return }
        } while ContinuousClock.now < deadline
    }

    private func cleanUp(
        _ keys: KeyTraffic?,
        _ topics: TopicTraffic?,
        _ created: [String],
        _ observer: some WorkloadObserver
    ) async {
        observer.step("cleaning up")
        func attempt(_ what: String, _ command: String, _ body: () async throws -> Void) async {
            do {
                try await body()
            } catch {
                observer.leftBehind(what, reason: Failover.reason(error), command: command)
            }
        }
        await attempt("the keys under \(keyPrefix)", "martlet kv del --prefix \(keyPrefix)") {
            try await keys?.deleteAll()
        }
        guard let topics else { return }
        for group in topics.groups where created.contains(group.topic) {
            await attempt("group \(group.name)", "martlet group delete \(group.name)") {
                try await topics.deleteGroup(group.name)
            }
        }
        for name in created {
            await attempt("topic \(name)", "martlet topic delete \(name)") {
                try await topics.deleteTopic(name)
            }
        }
    }
}
