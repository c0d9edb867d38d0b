internal import MartletBytes
internal import MartletClient
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletKeyspaceModel

/// The part of a run that uses the etcd port.
struct KeyTraffic: Sendable {
    /// Puts in flight while the keys are preloaded.
    private static let preloadConcurrency = 128

    /// Keys per request of the clean-up, so that no request holds the keyspace for long.
    private static let deletionBatch: Int64 = 5_000

    private let keys: Workload.Keys
    private let prefix: String
    private let recorder: Recorder
    private let timeoutSeconds: Int64
    private let links: [CoordinationClient]

    /// One for each watcher.
    let watchLinks: [CoordinationClient]

    /// `prefix` ends with a slash.
    init(_ workload: Workload, _ target: WorkloadTarget.Etcd, prefix: String, _ recorder: Recorder)
    {
        keys = workload.keys
        self.prefix = prefix
        self.recorder = recorder
        timeoutSeconds = target.access.timeoutSeconds
        links = (0..<workload.connections).map { target.makeClient(number: $0) }
        watchLinks = (0..<workload.keys.watchers).map { target.makeClient(number: $0) }
    }

    private var prefixEnd: ByteSlice { ByteSlice(prefix.dropLast() + "0") }

    private func key(_ number: Int) -> ByteSlice {
        let digits = String(number)
        let zeros = max(0, keys.keyBytes - prefix.utf8.count - digits.utf8.count)
        return ByteSlice(prefix + String(repeating: "0", count: zeros) + digits)
    }

    /// Opens every connection; an unreachable cluster or a rejected login fails at once.
    func connect() async throws {
        for link in links + watchLinks { try await link.connect() }
    }

    /// Reads the keyspace's revision, which also shows whether the prefix may be used.
    func revision() async throws -> Int64 {
        let response: RangeResponse = try await call(
            .range,
            RangeRequest(key: key(0), keysOnly: true)
        )
        return response.header?.revision ?? 0
    }

    /// The keyspace's size as one node counts it for the quota; nil if the node does not tell.
    func keyspaceBytes() async -> Int64? {
        let status: StatusResponse? = try? await links[0].attempt(.status, StatusRequest())
        return status?.dbSize
    }

    func preload(until stop: StopFlag) async throws {
        let value = Recorder.value(bytes: Int(keys.valueBytes.mean), stamp: 0)
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            for first in 0..<min(keys.count, Self.preloadConcurrency) {
                tasks.addTask {
                    for number in stride(from: first, to: keys.count, by: Self.preloadConcurrency) {
                        guard !stop.isSet else { return }
                        let put = PutRequest(key: key(number), value: value)
                        let _: PutResponse = try await call(.put, put, link: first)
                    }
                }
            }
            try await tasks.waitForAll()
        }
    }

    /// Makes one attempt at a request.
    func send(_ request: RequestMix.Request, link: Int, intended: UInt64) async throws {
        let changes = try await send(request, intended, links[link % links.count])
        recorder.expect(changes * keys.watchers, .watch)
    }

    /// Returns the number of keys that changed.
    private func send(
        _ request: RequestMix.Request,
        _ intended: UInt64,
        _ client: CoordinationClient
    ) async throws -> Int {
        let key = key(request.item)
        func put() -> PutRequest {
            PutRequest(key: key, value: Recorder.value(bytes: request.valueBytes, stamp: intended))
        }
        switch request.operation {
        case .put:
            let _: PutResponse = try await client.attempt(.put, put())
            return 1
        case .get:
            let get = RangeRequest(key: key, serializable: keys.isSerializable)
            let _: RangeResponse = try await client.attempt(.range, get)
            return 0
        case .range:
            let first = max(0, min(request.item, keys.count - keys.rangeLimit))
            let range = RangeRequest(
                key: self.key(first),
                rangeEnd: self.key(min(keys.count, first + keys.rangeLimit)),
                serializable: keys.isSerializable
            )
            let _: RangeResponse = try await client.attempt(.range, range)
            return 0
        case .delete:
            let response: DeleteRangeResponse = try await client.attempt(
                .deleteRange,
                DeleteRangeRequest(key: key)
            )
            return Int(response.deleted)
        case .txn:
            // The shape of a compare-and-swap, with a condition that always holds.
            let compare = Compare(
                result: .less,
                target: .mod,
                key: key,
                targetUnion: .modRevision(.max)
            )
            let txn = TxnRequest(
                compare: [compare],
                success: [RequestOp(request: .requestPut(put()))]
            )
            let _: TxnResponse = try await client.attempt(.txn, txn)
            return 1
        case .produce: preconditionFailure("TopicTraffic produces")
        }
    }

    /// Watches the prefix until the task is cancelled.
    func watch(on link: CoordinationClient, after revision: Int64) async {
        let request = WatchCreateRequest(
            key: ByteSlice(prefix),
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
        let start = ByteSlice(prefix)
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
