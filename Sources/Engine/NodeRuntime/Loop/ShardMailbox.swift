public import MartletGroups
public import MartletModel
public import MartletPeerWire
internal import Synchronization

/// A message for a shard from another thread.
public enum ShardInput: Sendable {
    case frame(ByteSlice, from: NodeID, isVerified: Bool)
    case shard(ShardMessage, from: ShardID)
    case peerEvent(PeerEvent)
    case storage(StorageCompletion)
    case records(RecordReadOutcome)

    /// The free space of the data directory's file system, or nil if the measurement failed.
    case diskSpace(availableBytes: UInt64?)
    case appendTiming(AppendTiming)
    case snapshotTiming(nanoseconds: UInt64)

    /// Routed messages or a worker's result.
    case front(FrontWork)

    /// Infrequent work that needs the runtime itself.
    case task(@Sendable (ShardRuntime) -> Void)
}

/// The only way to reach a shard from another thread: a first-in, first-out queue.
///
/// One wake-up serves a batch: the shard is woken when the queue stops being empty, and drains all of it.
/// The queue has no limit of its own, because every sender bounds what it has in flight.
public final class ShardMailbox: FrontMailbox {
    private struct State {
        var inputs: [ShardInput] = []
        var needsTurn = false
        var isClosed = false
    }

    /// This many messages wake the shard even if each of them could wait.
    private static let deferredMax = 1_024

    private let state = Mutex(State())
    private let wake: @Sendable () -> Void

    init(wake: @escaping @Sendable () -> Void) { self.wake = wake }

    /// Whether the queue holds nothing but messages that may wait for the next input.
    public var isEmpty: Bool { state.withLock { !$0.needsTurn } }

    public func post(_ input: ShardInput) {
        let mayWait =
            switch input {
            case .shard(let message, _): message.mayWait
            // The append's completion follows.
            case .appendTiming: true
            default: false
            }
        let isFirst = state.withLock { state in
            guard !state.isClosed else { return false }
            state.inputs.append(input)
            if mayWait, state.inputs.count < Self.deferredMax { return false }
            return !exchange(&state.needsTurn, with: true)
        }
        if isFirst { wake() }
    }

    public func post(_ work: FrontWork) { post(.front(work)) }

    /// Exchanges the queue for `inputs`, which must be empty, so that both buffers are reused.
    func drain(into inputs: inout [ShardInput]) {
        precondition(inputs.isEmpty, "undelivered inputs would be reordered")
        state.withLock {
            swap(&$0.inputs, &inputs)
            $0.needsTurn = false
        }
    }

    func close() { state.withLock { $0.isClosed = true } }
}
