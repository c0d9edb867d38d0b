internal import DequeModule
internal import MartletModel

/// Frames that wait for one peer, bounded; filled by any thread, emptied by the link's loop.
struct FrameQueue {
    private var frames = Deque<ByteSlices>()
    private var byteCount = 0
    private(set) var isOpen = false

    /// Whether the loop will look into the queue without being woken.
    private var isAwake = false

    private(set) var droppedCount: UInt64 = 0

    /// Whether to wake the loop.
    ///
    /// A frame beyond the bound is dropped, and so is one for a peer without a connection: by the
    /// time there is one, it would be stale.
    mutating func append(_ frame: ByteSlices) -> Bool {
        let fits = byteCount == 0 || byteCount + frame.count <= TransportLimits.queuedBytesMax
        guard isOpen, fits, !frame.isEmpty else {
            droppedCount += 1
            return false
        }
        byteCount += frame.count
        frames.append(frame)
        defer { isAwake = true }
        return !isAwake
    }

    /// The oldest frames, at least one and up to `limit` bytes; if there are none, the next frame
    /// wakes the loop.
    mutating func take(upTo limit: Int) -> [ByteSlices] {
        var batch: [ByteSlices] = []
        var taken = 0
        while let count = frames.first?.count, batch.isEmpty || taken + count <= limit {
            taken += count
            batch.append(frames.removeFirst())
        }
        byteCount -= taken
        if batch.isEmpty { isAwake = false }
        return batch
    }

    mutating func noteDropped(_ count: UInt64) { droppedCount += count }

    mutating func open() { isOpen = true }

    mutating func close() {
        droppedCount += UInt64(frames.count)
        frames = []
        byteCount = 0
        isOpen = false
        isAwake = false
    }
}
