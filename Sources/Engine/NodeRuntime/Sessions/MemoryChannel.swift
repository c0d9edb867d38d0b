public import MartletEnvironment
internal import MartletHost
internal import MartletModel

/// A ``SessionChannel`` without a socket, for tunnels, tests and the simulator.
///
/// The session uses the protocol's methods. The client uses `send`, `takeOutput`, `shutDownInput` and
/// `disconnect`, which call the session synchronously, as a socket event would.
public final class MemoryChannel: SessionChannel {
    public let peer: SessionPeer?
    public let certificateName: String?

    /// The channel is unwritable while the client has this many written bytes left to take.
    public var highWaterBytes = Int.max {
        didSet { reportWritability() }
    }

    /// Called when output is flushed or the channel closes; it must not call the channel.
    public var onActivity: () -> Void = {}

    /// Whether the session has shut down its sending side; flushed output can still be taken.
    public private(set) var isOutputClosed = false

    /// Whether the session has paused reading, so that `send` only buffers.
    public private(set) var isReadPaused = false
    public private(set) var isCorked = false

    /// The total size of all writes, and of the file regions among them.
    public private(set) var writtenByteCount = 0
    public private(set) var fileByteCount = 0

    /// Nil once the channel has closed.
    private var session: (any ProtocolSession)?
    private var input: [UInt8] = []
    private var isReading = false
    private var isInputClosed = false
    private var isWritabilityOwed = false
    private var unflushed: [UInt8] = []
    private var output: ArraySlice<UInt8> = []

    /// Opens `session` on a new channel.
    public init(
        _ session: any ProtocolSession,
        peer: SessionPeer? = nil,
        certificateName: String? = nil
    ) {
        self.session = session
        self.peer = peer
        self.certificateName = certificateName
        session.channelOpened(self)
    }

    public var isOpen: Bool { session != nil }

    /// The flushed bytes that the client has not taken.
    public var outputByteCount: Int { output.count }

    /// Sends bytes to the session, or buffers them while it has paused reading.
    public func send(_ bytes: [UInt8]) {
        guard isOpen, !isInputClosed else { return }
        input += bytes
        read()
    }

    /// Removes and returns up to `limit` flushed bytes, also after the channel has closed.
    public func takeOutput(upTo limit: Int = .max) -> [UInt8] {
        let taken = Array(output.prefix(limit))
        output = taken.count == output.count ? [] : output.dropFirst(taken.count)
        reportWritability()
        return taken
    }

    /// Shuts down the client's sending side, which closes a session without half-closure.
    public func shutDownInput() {
        guard !isInputClosed else { return }
        isInputClosed = true
        deliverInput()
        guard let session, session.allowsHalfClosure, !isOutputClosed else { return close() }
        session.inputClosed()
    }

    /// Closes from the client's side; buffered input is delivered first, even if reading is paused.
    public func disconnect() {
        isInputClosed = true
        deliverInput()
        close()
    }

    public var isWritable: Bool { isOpen && unflushed.count + output.count < highWaterBytes }

    public func write(capacity: Int, fill: (UnsafeMutableRawBufferPointer) -> Int) {
        var bytes = [UInt8](repeating: 0, count: capacity)
        let count = bytes.withUnsafeMutableBytes(fill)
        precondition(count <= capacity, "\(count) bytes were stored in a buffer of \(capacity)")
        guard isOpen, !isOutputClosed else { return }
        unflushed += bytes.prefix(count)
        writtenByteCount += count
        if !isWritable { isWritabilityOwed = true }
    }

    public func write(_ region: FileBytes) {
        guard let file = region.file else { return write(region.bytes) }
        fileByteCount += region.bytes.count
        let handle = OpenFile(borrowing: file.descriptor, name: "a segment")
        let bytes = try? handle.read(at: region.position, count: region.bytes.count)
        // The frame's length is already written, so the stream cannot continue without these bytes.
        guard let bytes, bytes.count == region.bytes.count else { return closeOutput() }
        write(ByteSlice(bytes))
    }

    public func flush() {
        guard !unflushed.isEmpty else { return }
        output += unflushed
        unflushed = []
        onActivity()
    }

    public func setCorked(_ isCorked: Bool) { self.isCorked = isCorked }

    /// Buffered input arrives with the next `send` or ``poll()``, as it would with the next socket event.
    public func resumeReading() {
        guard isReadPaused, session?.acceptsInput == true else { return }
        isReadPaused = false
        if !input.isEmpty { onActivity() }
    }

    /// Delivers the input that was buffered during a pause, and returns whether there was any.
    @discardableResult
    public func poll() -> Bool { read() }

    public func closeOutput() {
        guard isOpen, !isOutputClosed else { return }
        flush()
        isOutputClosed = true
        onActivity()
        if isInputClosed { close() }
    }

    public func closeWhenFlushed() {
        flush()
        close()
    }

    public func close() {
        guard let session else { return }
        self.session = nil
        unflushed = []
        input = []
        session.channelClosed()
        onActivity()
    }

    /// Reads once and then asks whether to go on, in the same order as NIO.
    @discardableResult
    private func read() -> Bool {
        guard !isReadPaused, deliverInput() else { return false }
        isReadPaused = session?.acceptsInput == false
        return true
    }

    @discardableResult
    private func deliverInput() -> Bool {
        guard !input.isEmpty, !isReading else { return false }
        isReading = true
        defer { isReading = false }
        let bytes = input
        input = []
        bytes.withUnsafeBytes { session?.receive($0) }
        session?.readCompleted()
        return true
    }

    private func reportWritability() {
        guard isWritable else { return isWritabilityOwed = true }
        guard isWritabilityOwed else { return }
        isWritabilityOwed = false
        session?.channelBecameWritable()
    }
}
