internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// A peer message of a tunnel.
///
///     0xea, direction, tunnel ID, and a segment unless the message closes the tunnel
struct TunnelMessage: PeerMessage, Equatable, Sendable {
    static let kind = PeerMessageKind.tunnel

    /// Whether the sender opened the tunnel, whose ID is unique only among that node's.
    var isFromOrigin: Bool
    var id: UInt64

    /// Nil closes the tunnel.
    var segment: ReliableStream.Segment?

    var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.byte(Self.kind.rawValue)
        writer.byte(isFromOrigin ? 1 : 0)
        writer.varint(id)
        segment?.write(to: &writer)
        return writer.slice
    }
}

extension TunnelMessage {
    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let (kind, direction) = try (reader.byte(), reader.byte())
        guard kind == Self.kind.rawValue, direction <= 1 else {
            throw .malformed("unknown tunnel note")
        }
        self.init(isFromOrigin: direction == 1, id: try reader.varint())
        if !reader.isAtEnd { segment = try ReliableStream.Segment(from: &reader) }
    }
}

/// A tunnel's first message; all later ones are bytes of the Kafka protocol.
///
/// The target trusts the identity, as it trusts everything else from a member.
struct TunnelHeader: Equatable {
    private static let isDelegate: UInt8 = 1
    private static let requiresPassword: UInt8 = 2
    private static let isJob: UInt8 = 4

    var caller: InternalCaller
    var listener: KafkaListener

    var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.byte(
            (caller.identity.isDelegate ? Self.isDelegate : 0)
                | (caller.identity.isJob ? Self.isJob : 0)
                | (listener.requiresPassword ? Self.requiresPassword : 0)
        )
        writer.integer(caller.identity.tenant.number)
        for text in [caller.identity.user ?? "", caller.host, listener.name] {
            writer.lengthPrefixed(ByteSlice(text))
        }
        caller.identity.proof?.write(to: &writer)
        return writer.slice
    }
}

extension TunnelHeader {
    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let flags = try reader.byte()
        // An unknown flag may restrict the caller, so it cannot be ignored.
        guard flags & ~(Self.isDelegate | Self.requiresPassword | Self.isJob) == 0 else {
            throw .malformed("unknown tunnel flags")
        }
        let tenant = TenantID(try reader.integer())
        let user = try reader.lengthPrefixed().text
        var identity = Identity(tenant: tenant, user: user.isEmpty ? nil : user)
        identity.isDelegate = flags & Self.isDelegate != 0
        if flags & Self.isJob != 0 { identity = .job(named: identity.user, in: tenant) }
        let host = try reader.lengthPrefixed().text
        listener = KafkaListener(
            name: try reader.lengthPrefixed().text,
            isEncrypted: true,
            requiresPassword: flags & Self.requiresPassword != 0
        )
        if !reader.isAtEnd { identity.proof = try LoginProof(from: &reader) }
        caller = InternalCaller(identity: identity, host: host)
    }
}
