public import MartletModel

/// The head of a command's payload; the request follows as its protocol wrote it.
///
/// Origin and sequence let the node that a client talks to find the client again when it applies
/// the entry, so that the answer is computed there, whichever node leads.
///
///     kind: UInt8 (its highest bit: a login follows) · origin: UInt64 · sequence: UInt64 ·
///     time: Int64 · login: UInt64 (`max - 1`: the server's, and prefixes follow) ·
///     their total size: UInt32 · each with its length
public struct CommandHeader: Sendable, Equatable {
    public var kind: CommandKind
    public var origin: NodeID

    /// The origin's count of commands for this group; its upper bits count the origin's starts.
    public var sequence: UInt64

    /// The leader's group time when it proposed the command.
    public var time: GroupTime

    /// For whom it is carried out.
    public var login: Login

    /// The key prefixes of a caller that the server acts for, if it may write no other keys.
    public var prefixes: [ByteSlice]?

    /// Without a login.
    public static let byteCount = 25

    private static let loginSign: UInt8 = 0x80
    private static let prefixesSign = Login(.max - 1)

    public init(
        kind: CommandKind,
        origin: NodeID,
        sequence: UInt64,
        time: GroupTime,
        login: Login = .none
    ) {
        self.kind = kind
        self.origin = origin
        self.sequence = sequence
        self.time = time
        self.login = login
    }

    private var byteCount: Int { login == .none ? Self.byteCount : Self.byteCount + 8 }

    /// The payload of an entry: this header, then the request.
    public func payload(_ body: UnsafeRawBufferPointer) -> ByteSlice {
        precondition(prefixes == nil, "only a slice's payload can have prefixes")
        let byteCount = byteCount
        return ByteSlice(
            [UInt8](unsafeUninitializedCapacity: byteCount + body.count) { buffer, count in
                let bytes = UnsafeMutableRawBufferPointer(buffer)
                bytes[0] = kind.rawValue
                bytes.storeBytes(of: origin.number.littleEndian, toByteOffset: 1, as: UInt64.self)
                bytes.storeBytes(of: sequence.littleEndian, toByteOffset: 9, as: UInt64.self)
                bytes.storeBytes(of: time.number.littleEndian, toByteOffset: 17, as: Int64.self)
                if login != .none {
                    bytes[0] |= Self.loginSign
                    let number = login.number.littleEndian
                    bytes.storeBytes(of: number, toByteOffset: Self.byteCount, as: UInt64.self)
                }
                UnsafeMutableRawBufferPointer(rebasing: bytes[byteCount...]).copyMemory(from: body)
                count = byteCount + body.count
            }
        )
    }

    /// The same for a header that may have prefixes.
    public func payload(_ body: ByteSlice) -> ByteSlice {
        var (header, rest) = (self, body)
        if let prefixes = header.prefixes.take() {
            var list = ByteWriter(capacity: 64)
            for prefix in prefixes { list.lengthPrefixed(prefix) }
            var writer = ByteWriter(capacity: 4 + list.count + body.count)
            writer.integer(UInt32(list.count))
            writer.slice(list.slice)
            writer.slice(body)
            (header.login, rest) = (Self.prefixesSign, writer.slice)
        }
        return rest.withUnsafeBytes { header.payload($0) }
    }

    public init(decoding payload: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(payload)
        let first = try reader.byte()
        kind = Self.kind(first)
        origin = NodeID(try reader.integer())
        sequence = try reader.integer()
        time = GroupTime(try reader.integer())
        guard (0...ReplicationLimits.groupTimeMax).contains(time.number) else {
            throw .malformed("group time \(time) is out of range")
        }
        guard Self.hasLogin(first) else {
            login = .none
            return
        }
        login = Login(try reader.integer())
        guard login != .none else { throw .malformed("invalid login ID") }
        guard login == Self.prefixesSign else { return }
        let size: UInt32 = try reader.integer()
        var list = ByteReader(try reader.slice(Int(size)))
        var prefixes: [ByteSlice] = []
        while !list.isAtEnd { prefixes.append(try list.lengthPrefixed()) }
        (login, self.prefixes) = (.server, prefixes)
    }

    /// The kind in the first byte of a payload.
    public static func kind(_ first: UInt8) -> CommandKind { CommandKind(first & ~loginSign) }

    private static func hasLogin(_ first: UInt8) -> Bool { first & loginSign != 0 }

    /// Whether the header of a payload has prefixes, which only newer nodes can read.
    public static func hasPrefixes(_ payload: ByteSlice) -> Bool {
        prefixesSize(of: payload) != nil
    }

    private static func prefixesSize(of payload: ByteSlice) -> Int? {
        guard payload.count > byteCount, hasLogin(payload[0]) else { return nil }
        var reader = ByteReader(payload[byteCount..<payload.count])
        guard (try? reader.integer()) == prefixesSign.number else { return nil }
        let size: UInt32? = try? reader.integer()
        return 4 + Int(size ?? 0)
    }

    /// The request behind the header; shares the payload's storage.
    public static func body(of payload: ByteSlice) -> ByteSlice {
        let head =
            payload.isEmpty || !hasLogin(payload[0])
            ? byteCount : byteCount + 8 + (prefixesSize(of: payload) ?? 0)
        return payload[min(head, payload.count)..<payload.count]
    }
}
