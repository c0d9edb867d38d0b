internal import MartletController
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletModel

// The messages of a link's two streams. Each is the call's number, one byte for the kind and then the
// kind's fields. The origin chooses the number.

/// A message from the origin to the holder.
struct ForwardedRequest: Equatable, Sendable {
    /// The start of a call, with the credentials by which the holder authenticates the caller.
    struct Open: Equatable, Sendable {
        /// The method's gRPC path, because method numbers differ between versions.
        var path: String

        /// The time that is left until the client's deadline.
        var timeoutNanoseconds: UInt64?
        var metadata: StoredCallMetadata

        var caller = Caller()

        /// Sent only for a sampled call.
        var trace: ForwardedTrace?

        /// Present if the call continues one that another holder has served.
        var resumption: Resumption?

        /// False for an origin that runs 0.2.0, which would show the empty detail before a reason.
        var readsReasons = true
    }

    enum Content: Equatable, Sendable {
        case open(Open)
        case message(ByteSlice)
        case halfClose

        /// The client has taken responses of this `CallOutput.cost`.
        case credit(Int)
        case cancel

        /// Answers `moving`: no more input follows, so the holder can send the call's state.
        case handOver

        /// Stops or restarts a watch's events, whatever its credit.
        case pause(Bool)
    }

    var call: UInt64
    var content: Content
}

/// The origin's span of a forwarded call, which is the parent of the holder's.
struct ForwardedTrace: Equatable, Sendable {
    /// The first byte of its encoding, which differs from that of any caller.
    fileprivate static let marker: UInt8 = 0x80

    var parent: TraceParent
    var state: TraceState
}

/// A message from the holder to the origin.
struct ForwardedResponse: Equatable, Sendable {
    enum Content: Equatable, Sendable {
        case output(CallOutput)

        /// The call's token is valid, so the origin may track its use.
        case tokenAccepted

        /// The call was not started, so the origin may send it to another holder.
        case declined

        /// The holder asks the origin to keep a watch's further input for the next holder.
        case moving

        /// The call has ended on this holder, and continues on another.
        case handoff(Resumption)

        /// The caller is this one of the keyspace's own users.
        case user(String)
    }

    var call: UInt64
    var content: Content

    /// Whether an `end` is encoded with its reason.
    var statesReason = true
}

extension ForwardedRequest {
    /// Precedes the caller's proof, which comes last.
    private static let proofMarker: UInt8 = 0x81

    /// The bits of one byte.
    private static let tokenInUseFlag: UInt8 = 1
    private static let largeFlag: UInt8 = 2
    private static let protectedFlag: UInt8 = 4

    /// Marks an unchecked caller that is no service; an earlier release tells neither, and checks no rule.
    private static let clientFlag: UInt8 = 8
    private static let reasonsFlag: UInt8 = 16

    private enum Kind: UInt8 {
        case open = 1
        case message, halfClose, credit, cancel, pause, reopen, handOver
    }

    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        call = try reader.varint()
        let kind = try reader.enumeration(Kind.self)
        switch kind {
        case .open, .reopen:
            let resumption = kind == .reopen ? try Resumption(from: &reader) : nil
            let path = try reader.lengthPrefixed().text
            let timeout: UInt64? = try reader.flag() ? reader.varint() : nil
            var metadata = StoredCallMetadata()
            metadata.authorization = try reader.optionalBytes()
            metadata.certificateName = try reader.optionalBytes()?.text
            metadata.requiresLeader = try reader.flag()
            let flags = try reader.byte()
            metadata.isTokenInUse = flags & Self.tokenInUseFlag != 0
            metadata.isLarge = flags & Self.largeFlag != 0
            var open = Open(path: path, timeoutNanoseconds: timeout, metadata: metadata)
            open.resumption = resumption
            open.readsReasons = flags & Self.reasonsFlag != 0
            if !reader.isAtEnd, !reader.isAtTrace { open.caller = try reader.caller() }
            open.caller.isProtected = flags & Self.protectedFlag != 0
            if !open.caller.isChecked {
                open.caller.identity.isService = flags & Self.clientFlag == 0
            }
            if reader.isAtTrace { open.trace = try reader.trace() }
            if open.caller.isChecked, !reader.isAtEnd, try reader.byte() == Self.proofMarker {
                open.caller.identity.proof = try LoginProof(from: &reader)
            }
            content = .open(open)
        case .message: content = .message(try reader.slice(reader.remaining))
        case .halfClose: content = .halfClose
        case .credit: content = .credit(Int(clamping: try reader.varint()))
        case .handOver: content = .handOver
        case .cancel: content = .cancel
        case .pause: content = .pause(try reader.flag())
        }
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: 64)
        writer.varint(call)
        switch content {
        case .open(let open):
            writer.byte((open.resumption == nil ? Kind.open : .reopen).rawValue)
            open.resumption?.write(to: &writer)
            writer.lengthPrefixed(ByteSlice(open.path))
            writer.flag(open.timeoutNanoseconds != nil)
            if let timeout = open.timeoutNanoseconds { writer.varint(timeout) }
            writer.optionalBytes(open.metadata.authorization)
            writer.optionalBytes(open.metadata.certificateName.map { ByteSlice($0) })
            writer.flag(open.metadata.requiresLeader)
            let tokenFlag = open.metadata.isTokenInUse ? Self.tokenInUseFlag : 0
            var callerFlag = open.caller.isProtected ? Self.protectedFlag : 0
            if !open.caller.isChecked, !open.caller.identity.isService {
                callerFlag |= Self.clientFlag
            }
            if open.readsReasons { callerFlag |= Self.reasonsFlag }
            writer.byte(tokenFlag | callerFlag | (open.metadata.isLarge ? Self.largeFlag : 0))
            writer.caller(open.caller)
            if let trace = open.trace {
                writer.byte(ForwardedTrace.marker)
                writer.lengthPrefixed(trace.parent.encoded)
                writer.lengthPrefixed(ByteSlice(trace.state.text))
            }
            if open.caller.isChecked, let proof = open.caller.identity.proof {
                writer.byte(Self.proofMarker)
                proof.write(to: &writer)
            }
        case .message(let message):
            writer.byte(Kind.message.rawValue)
            writer.slice(message)
        case .halfClose: writer.byte(Kind.halfClose.rawValue)
        case .credit(let count):
            writer.byte(Kind.credit.rawValue)
            writer.varint(UInt64(count))
        case .handOver: writer.byte(Kind.handOver.rawValue)
        case .cancel: writer.byte(Kind.cancel.rawValue)
        case .pause(let isPaused):
            writer.byte(Kind.pause.rawValue)
            writer.flag(isPaused)
        }
        return writer.slice
    }
}

extension ForwardedResponse {
    private enum Kind: UInt8 {
        case headers = 1
        case message, body, reply, end, tokenAccepted, declined, user, moving, handoff
    }

    /// Decodes a response; a stream's message arrives with its tail appended.
    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        call = try reader.varint()
        switch try reader.enumeration(Kind.self) {
        case .headers: content = .output(.headers)
        case .message: content = .output(.message(try reader.slice(reader.remaining), tail: .empty))
        case .body:
            let beginsMessage = try reader.flag()
            let body = try reader.slice(reader.remaining)
            content = .output(.body(body, beginsMessage: beginsMessage))
        case .reply: content = .output(.reply(try reader.slice(reader.remaining)))
        case .end:
            let (code, message) = (Int(try reader.byte()), try reader.lengthPrefixed().text)
            let detail = reader.isAtEnd ? "" : try reader.lengthPrefixed().text
            let reason = reader.isAtEnd ? nil : try reader.lengthPrefixed().text
            let status = EtcdStatus(code: code, message: message, reason: reason)
            content = .output(
                .end(GRPCStatus(received: status, detail: detail.isEmpty ? nil : detail))
            )
        case .tokenAccepted: content = .tokenAccepted
        case .moving: content = .moving
        case .handoff: content = .handoff(try Resumption(from: &reader))
        case .declined: content = .declined
        case .user: content = .user(try reader.lengthPrefixed().text)
        }
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: 64)
        writer.varint(call)
        switch content {
        case .output(.headers): writer.byte(Kind.headers.rawValue)
        case .output(.message(let message, let tail)):
            writer.byte(Kind.message.rawValue)
            writer.slice(message)
            writer.slice(tail)
        case .output(.body(let body, let beginsMessage)):
            writer.byte(Kind.body.rawValue)
            writer.flag(beginsMessage)
            writer.slice(body)
        case .output(.reply(let message)):
            writer.byte(Kind.reply.rawValue)
            writer.slice(message)
        case .output(.value): preconditionFailure("a forwarded call is not direct on its holder")
        case .output(.end(let status)):
            writer.byte(Kind.end.rawValue)
            writer.byte(UInt8(clamping: status.code.rawValue))
            writer.lengthPrefixed(ByteSlice(status.message))
            let reason = statesReason && status.code != .ok ? status.reason.rawValue : nil
            let detail = status.detail ?? reason.map { _ in "" }
            for text in [detail, reason] { if let text { writer.lengthPrefixed(ByteSlice(text)) } }
        case .tokenAccepted: writer.byte(Kind.tokenAccepted.rawValue)
        case .moving: writer.byte(Kind.moving.rawValue)
        case .handoff(let resumption):
            writer.byte(Kind.handoff.rawValue)
            resumption.write(to: &writer)
        case .declined: writer.byte(Kind.declined.rawValue)
        case .user(let name):
            writer.byte(Kind.user.rawValue)
            writer.lengthPrefixed(ByteSlice(name))
        }
        return writer.slice
    }
}

private enum CredentialKind: UInt8 {
    case login = 1
    case keyspaceToken, certificate, password, bearer, backup, service

    /// Needs `FeatureLevel.safeDefaults`.
    case unchecked
}

extension ByteReader {
    fileprivate var isAtTrace: Bool { !isAtEnd && bytes[position] == ForwardedTrace.marker }

    fileprivate mutating func trace() throws(DecodeError) -> ForwardedTrace? {
        try skip(1)
        let parent = TraceParent(parsing: try lengthPrefixed())
        let state = TraceState(parsing: try lengthPrefixed())
        return parent.map { ForwardedTrace(parent: $0, state: state) }
    }

    fileprivate mutating func caller() throws(DecodeError) -> Caller {
        let (kind, value) = (try enumeration(CredentialKind.self), try varint())
        let credential: Caller.Credential =
            switch kind {
            case .unchecked: .unchecked
            case .login: .login(triesKeyspaceUsers: value != 0)
            case .keyspaceToken: .keyspaceToken
            case .certificate: .certificate
            case .password: .password(fingerprint: value)
            case .bearer, .backup, .service: .bearer(expiresAt: Int64(bitPattern: value))
            }
        let tenant = TenantID(try integer())
        var identity = Identity(tenant: tenant, user: try optionalBytes()?.text)
        if kind == .unchecked { identity = .anonymous }
        if kind == .backup { identity = .job(named: identity.user, in: tenant) }
        identity.isService = kind == .service
        return Caller(identity: identity, credential: credential, host: try lengthPrefixed().text)
    }
}

extension ByteWriter {
    /// Writes nothing for an unchecked caller without a host.
    fileprivate mutating func caller(_ caller: Caller) {
        let kind: CredentialKind
        var value: UInt64 = 0
        switch caller.credential {
        case .unchecked where caller.host.isEmpty: return
        case .unchecked: kind = .unchecked
        case .login(let triesKeyspaceUsers): (kind, value) = (.login, triesKeyspaceUsers ? 1 : 0)
        case .keyspaceToken: kind = .keyspaceToken
        case .certificate: kind = .certificate
        case .password(let fingerprint): (kind, value) = (.password, fingerprint)
        case .bearer(let expiry):
            kind =
                caller.identity.isJob ? .backup : caller.identity.isService ? .service : .bearer
            value = UInt64(bitPattern: expiry)
        }
        byte(kind.rawValue)
        varint(value)
        integer(caller.identity.tenant.number)
        optionalBytes(caller.identity.user.map { ByteSlice($0) })
        lengthPrefixed(ByteSlice(caller.host))
    }
}
