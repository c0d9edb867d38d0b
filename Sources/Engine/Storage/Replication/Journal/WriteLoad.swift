internal import MartletModel
internal import Synchronization

/// Whether the journals of a node, which share a disk, write so much that load explains their delays.
///
/// At saturation some node is always last, and its appends are the largest and longest. Comparing latencies
/// would call that node slow, although it writes as much as the others (docs/design/raft.md).
public final class WriteLoad: Sendable {
    /// How long a disk that has stopped still counts as loaded.
    private static let creditNanosecondsMax: UInt64 = 2_000_000_000

    /// How long load explains nothing after the node has fallen off a leader's log.
    private static let behindNanoseconds: UInt64 = 5_000_000_000

    private let state = Mutex((loadedUntil: Instant.zero, behindUntil: Instant.zero))

    public init() {}

    func explainsDelays(at now: Instant) -> Bool {
        state.withLock { now < $0.loadedUntil && now >= $0.behindUntil }
    }

    /// Whether appends are half a second ahead of the rate of a loaded node, as no short burst makes them.
    func isSustained(at now: Instant) -> Bool {
        state.withLock { now + Self.creditNanosecondsMax / 4 < $0.loadedUntil }
    }

    func beginAppend(byteCount: Int, at now: Instant, _ settings: ReplicationSettings) {
        let credit = UInt64(byteCount * (1_000_000_000 / settings.loadedBytesPerSecond))
        state.withLock {
            $0.loadedUntil = min(max($0.loadedUntil, now) + credit, now + Self.creditNanosecondsMax)
        }
    }

    /// A leader has stopped waiting for this node, so it does not write as much as the others.
    func noteLeftBehind(at now: Instant) {
        state.withLock { $0.behindUntil = now + Self.behindNanoseconds }
    }
}
