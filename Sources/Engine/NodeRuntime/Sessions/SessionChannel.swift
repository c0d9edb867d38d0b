public import MartletEnvironment
public import MartletModel

/// The byte stream beneath a ``ProtocolSession``: a socket in production, memory in tests.
///
/// A channel belongs to one shard and is used only on that shard's thread. Every method does nothing
/// once the channel has closed. `flush`, `resumeReading` and the closing methods may call the session
/// before they return.
public protocol SessionChannel: AnyObject {
    /// The client's address, or nil if it has none.
    var peer: SessionPeer? { get }

    /// The common name of the client's certificate, if the listener identifies users by it.
    ///
    /// It is available once the session has received its first bytes.
    var certificateName: String? { get }

    /// Whether the queued output is below the high-water mark; false once the channel has closed.
    ///
    /// Writes are accepted regardless, so a session bounds its memory by checking this first.
    var isWritable: Bool { get }

    /// Queues the bytes that `fill` stores in an outbound buffer of `capacity` bytes.
    ///
    /// `fill` runs exactly once, even on a closed channel, and returns how many bytes it stored. This
    /// is the only copy between a session's data and the socket.
    func write(capacity: Int, fill: (UnsafeMutableRawBufferPointer) -> Int)

    /// Queues a file region that the kernel sends without a copy, and keeps the file open until then.
    ///
    /// Bytes that were already read from their file are queued like any others.
    func write(_ region: FileBytes)

    /// Hands the queued output to the socket.
    func flush()

    /// Makes the socket send only full packets while `isCorked` is true (`TCP_CORK`).
    func setCorked(_ isCorked: Bool)

    /// Resumes reading if it was paused and the session accepts input again.
    ///
    /// The call is cheap otherwise, so a session can make it after every flush.
    func resumeReading()

    /// Flushes, and shuts down the sending side once all output is sent.
    ///
    /// Closing a socket that still receives data causes a reset, which can overtake the last response.
    /// The session therefore keeps reading and discarding until the client closes or times out.
    func closeOutput()

    /// Flushes, and closes once all output is sent; for a channel whose input has ended.
    func closeWhenFlushed()

    /// Closes at once and drops unsent output.
    func close()
}

extension SessionChannel {
    /// Queues a copy of `bytes`.
    public func write(_ bytes: UnsafeRawBufferPointer) {
        write(capacity: bytes.count) { buffer in
            buffer.copyMemory(from: bytes)
            return bytes.count
        }
    }

    /// Queues a copy of `bytes`.
    public func write(_ bytes: ByteSlice) { bytes.withUnsafeBytes { write($0) } }
}

/// The address that a client connected from.
public struct SessionPeer: Sendable, Equatable {
    /// The IP address in its usual text form.
    public var host: String
    public var isLoopback: Bool

    /// Where a front records the logins of a socket; nil for an in-process client.
    public var tracked: TrackedConnection?

    public init(host: String, isLoopback: Bool) {
        self.host = host
        self.isLoopback = isLoopback
    }
}
