internal import MartletController
internal import MartletNodeRuntime
internal import MartletSystemEnvironment
internal import NIOCore

/// Sizes the buffer into which a client's socket is read, by what has lately arrived.
///
/// NIO keeps a buffer at its largest size until the connection closes. A large one is therefore charged to
/// a budget for that long, and a connection that finds no room reads in smaller pieces.
struct ReceiveBuffer: RecvByteBufferAllocator {
    /// The most that is read from a client at once: a typical 64 KiB produce batch with its framing.
    static let bytesMax = 128 << 10
    static let unchargedBytesMax = 16 << 10

    private let budget: SharedBudget
    private var lease: BudgetLease?
    private var wanted = AdaptiveRecvByteBufferAllocator(upTo: ReceiveBuffer.bytesMax)

    init(chargedTo budget: SharedBudget) { self.budget = budget }

    var byteCount: Int { lease == nil ? min(wantedBytes, Self.unchargedBytesMax) : wantedBytes }

    func nextBufferSize() -> Int? { byteCount }

    func buffer(allocator: ByteBufferAllocator) -> ByteBuffer {
        allocator.buffer(capacity: byteCount)
    }

    mutating func record(actualReadBytes: Int) -> Bool {
        let mayGrow = wanted.record(actualReadBytes: actualReadBytes)
        if lease == nil, wantedBytes > Self.unchargedBytesMax {
            lease = budget.lease(Self.bytesMax, for: .soleTenant)
        }
        return mayGrow
    }

    private var wantedBytes: Int { wanted.nextBufferSize() ?? Self.bytesMax }
}
