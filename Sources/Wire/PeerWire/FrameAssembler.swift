public import MartletModel

/// Splits a connection's bytes into a hello and frames: four bytes of length, little-endian, then the frame.
///
/// A length of zero is a ping. A frame's bytes are copied once, from the socket's buffer into the array
/// that it keeps. Memory is taken as bytes arrive, not as a length announces them, unless as long a frame
/// has come before.
public struct FrameAssembler: Sendable {
    /// What has come of the hello, or of a frame of `wanted` bytes; none is under way if that is zero.
    private var begun: [UInt8] = []
    private var wanted = 0

    /// What has come of the next length.
    private var length = 0
    private var lengthBytes = 0

    /// The longest frame that has arrived completely.
    private var provenBytes = Limits.announcedBytesMax

    public enum Item: Equatable, Sendable {
        case frame(ByteSlice)
        case ping
    }

    public init() {}

    /// The hello, once all of it has come; a refusal as soon as it cannot become one.
    ///
    /// What follows it stays in `bytes`.
    public mutating func hello<Arrived: Collection<UInt8>>(
        from bytes: inout Arrived
    ) throws(PeerRefusal) -> PeerHello? where Arrived.SubSequence == Arrived {
        fill(to: PeerHello.byteCount, from: &bytes)
        guard PeerHello.canBegin(with: ByteSlice(begun)) else { throw .notAPeer }
        guard begun.count == PeerHello.byteCount else { return nil }
        return try PeerHello(decoding: takeBegun())
    }

    /// The next frame, in an array of its own; nil once `bytes` are used up without one.
    public mutating func next<Arrived: Collection<UInt8>>(
        from bytes: inout Arrived
    ) throws(FrameTooLarge) -> Item? where Arrived.SubSequence == Arrived {
        if wanted == 0 {
            guard let length = readLength(from: &bytes) else { return nil }
            guard length > 0 else { return .ping }
            guard length <= Limits.frameBytesMax else { throw FrameTooLarge(bytes: length) }
            wanted = length
            begun.reserveCapacity(min(length, max(bytes.count, provenBytes)))
        }
        fill(to: wanted, from: &bytes)
        guard begun.count == wanted else { return nil }
        provenBytes = max(provenBytes, wanted)
        wanted = 0
        return .frame(takeBegun())
    }

    private mutating func readLength<Arrived: Collection<UInt8>>(
        from bytes: inout Arrived
    ) -> Int? where Arrived.SubSequence == Arrived {
        while lengthBytes < 4 {
            guard let byte = bytes.popFirst() else { return nil }
            length |= Int(byte) << (8 * lengthBytes)
            lengthBytes += 1
        }
        defer { (length, lengthBytes) = (0, 0) }
        return length
    }

    private mutating func fill<Arrived: Collection<UInt8>>(
        to count: Int,
        from bytes: inout Arrived
    ) where Arrived.SubSequence == Arrived {
        let part = bytes.prefix(count - begun.count)
        begun.append(contentsOf: part)
        bytes = bytes[part.endIndex...]
    }

    private mutating func takeBegun() -> ByteSlice {
        defer { begun = [] }
        return ByteSlice(begun)
    }
}

/// A length above `Limits.frameBytesMax`; what follows on that connection can mean anything.
public struct FrameTooLarge: Error, CustomStringConvertible {
    let bytes: Int

    public var description: String {
        "frame of \(bytes) bytes exceeds the limit of \(Limits.frameBytesMax)"
    }
}
