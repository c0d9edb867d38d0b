internal import MartletClient
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// The part of a run that uses the etcd port.
struct KeyTraffic: Sendable {
    /// Puts in flight while the keys are preloaded.
    private static let preloadConcurrency = 128

    /// Keys per request of the clean-up, so that no request holds the keyspace for long.
    private static let deletionBatch: Int64 = 5_000

    private let requests: KeyRequests
    private let recorder: Recorder
    private let timeoutSeconds: Int64
    private let links: [CoordinationClient]

    /// One for each watcher.
    let watchLinks: [CoordinationClient]

    /// `prefix` ends with a slash.
    init(_ workload: Workload, _ target: WorkloadTarget.Etcd, prefix: String, _ recorder: Recorder)
    {
        requests = KeyRequests(keys: workload.keys, prefix: prefix)
        self.recorder = recorder
        timeoutSeconds = target.access.timeoutSeconds
        links = (0..<workload.connections).map { target.makeClient(number: $0) }
        watchLinks = (0..<workload.keys.watchers).map { target.makeClient(number: $0) }
    }

    private var keys: Workload.Keys { requests.keys }
    private var prefixEnd: ByteSlice { ByteSlice(requests.prefix.dropLast() + "0") }

    /// Opens every connection; an unreachable cluster or a rejected login fails at once.
    func connect() async throws {
        for link in links + watchLinks { try await link.connect() }
    }

    /// Reads the keyspace's revision, which also shows whether the prefix may be used.
    func revision() async throws -> Int64 {
        let response: RangeResponse = try await call(
            .range,
            RangeRequest(key: requests.key(0), keysOnly: true)
        )
        return response.header?.revision ?? 0
    }

    /// The keyspace's size as one node counts it for the quota; nil if the node does not tell.
    func keyspaceBytes() async -> Int64? {
        let status: StatusResponse? = try? await links[0].attempt(.status, StatusRequest())
        return status?.dbSize
    }

    func preload(until stop: StopFlag) async throws {
        let value = Recorder.value(bytes: Int(keys.valueBytes.mean))
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            for first in 0..<min(keys.count, Self.preloadConcurrency) {
                tasks.addTask {
                    for number in stride(from: first, to: keys.count, by: Self.preloadConcurrency) {
                        guard !stop.isSet else { return }
                        let put = PutRequest(key: requests.key(number), value: value)
                        let _: PutResponse = try await call(.put, put, link: first)
                    }
                }
            }
            try await tasks.waitForAll()
        }
    }

    /// Makes one attempt at a request.
    func send(_ request: RequestMix.Request) async throws {
        let (method, message) = requests.request(
            request.operation,
            key: request.item,
            value: Recorder.value(bytes: request.valueBytes, stamp: request.intended)
        )
        let client = links[request.number % links.count]
        var changes = method == .range ? 0 : 1
        if method == .deleteRange {
            let response: DeleteRangeResponse = try await client.attempt(method, message)
            changes = Int(response.deleted)
        } else {
            let _: IgnoredResponse = try await client.attempt(method, message)
        }
        recorder.expect(changes * keys.watchers, .watch)
    }

    /// Watches the prefix until the task is cancelled.
    func watch(on link: CoordinationClient, after revision: Int64) async {
        let request = WatchCreateRequest(
            key: ByteSlice(requests.prefix),
            rangeEnd: prefixEnd,
            startRevision: revision + 1
        )
        func countRetry() { recorder.update(.watch) { $0.retries += 1 } }
        // A failure that lasts is counted as events that never arrived.
        try? await link.follow(request, onDisconnect: countRetry) { events in
            recorder.delivered(events.map { $0.kv?.value ?? .empty }, .watch)
        }
    }

    func deleteAll() async throws {
        let start = ByteSlice(requests.prefix)
        while true {
            let page: RangeResponse = try await call(
                .range,
                RangeRequest(
                    key: start,
                    rangeEnd: prefixEnd,
                    limit: Self.deletionBatch,
                    keysOnly: true
                )
            )
            guard let last = page.kvs.last else { return }
            let deletion = DeleteRangeRequest(key: start, rangeEnd: ByteSlice(last.key.array + [0]))
            let _: DeleteRangeResponse = try await call(.deleteRange, deletion)
        }
    }

    func close() {
        for link in links + watchLinks { link.shutdown() }
    }

    private func call<Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: some WireMessage,
        link: Int = 0
    ) async throws -> Response {
        // Twice the timeout, so that a request to a silent node is repeated on another.
        try await Failover.retry(for: 2 * timeoutSeconds) {
            try await links[link % links.count].attempt(method, request)
        }
    }
}

/// A response that is not decoded.
private struct IgnoredResponse: WireMessage {
    init(decoding bytes: ByteSlice) {}

    var encodedLength: Int { 0 }

    func encode(into writer: inout ByteWriter) {}
}
