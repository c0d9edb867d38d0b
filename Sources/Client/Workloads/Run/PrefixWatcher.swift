internal import MartletBytes
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import Synchronization

/// One watcher of a run's keys, which resumes on another node when its own fails or falls silent.
final class PrefixWatcher: Sendable {
    private let keys: Range<ByteSlice>
    private let watchers: Int
    private let recorder: Recorder
    private let progress: Mutex<(nextRevision: Int64, events: Int)>

    /// `watchers` is their number in the whole run.
    init(_ keys: Range<ByteSlice>, after revision: Int64, watchers: Int, _ recorder: Recorder) {
        self.keys = keys
        self.watchers = watchers
        self.recorder = recorder
        progress = Mutex((revision + 1, 0))
    }

    /// Returns when the task is cancelled.
    func run(on link: EtcdLink, timeoutSeconds: Int64) async {
        while !Task.isCancelled {
            // A failure that lasts is counted as events that never arrived.
            try? await link.withClient { client in
                try await withThrowingTaskGroup(of: Void.self) { tasks in
                    defer { tasks.cancelAll() }
                    tasks.addTask { try await self.receive(from: client) }
                    tasks.addTask { try await self.throwOnStall(after: timeoutSeconds) }
                    try await tasks.next()
                }
            }
            if await Retry.pause() { recorder.update(.watch) { $0.retries += 1 } }
        }
    }

    private func receive(from client: EtcdClient) async throws {
        let create = WatchCreateRequest(
            key: keys.lowerBound,
            rangeEnd: keys.upperBound,
            startRevision: progress.withLock { $0.nextRevision }
        )
        try await client.stream(.watch, WatchRequest(requestUnion: .createRequest(create))) {
            (response: WatchResponse) in
            recorder.delivered(response.events.map { $0.kv?.value ?? .empty }, .watch)
            let next = (response.events.last?.kv?.modRevision ?? 0) + 1
            progress.withLock {
                $0.nextRevision = max($0.nextRevision, next, response.compactRevision)
                $0.events += response.events.count
            }
            if response.canceled { throw CancellationError() }
        }
    }

    /// Throws once events have been due for `seconds`, and none has arrived.
    private func throwOnStall(after seconds: Int64) async throws {
        var (lastCount, stalledSeconds) = (-1, 0 as Int64)
        while stalledSeconds < seconds {
            try await Task.sleep(for: .seconds(1))
            let count = progress.withLock { $0.events }
            let due = recorder.state.withLock { $0.expected[.watch, default: 0] } / watchers
            stalledSeconds = count == lastCount && count < due ? stalledSeconds + 1 : 0
            lastCount = count
        }
        throw ClientError.timedOut
    }
}
