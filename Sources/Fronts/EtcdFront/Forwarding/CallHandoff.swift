internal import MartletController
internal import MartletEtcdWire
internal import MartletKeyspace
internal import MartletModel

/// A handler whose long-running calls can continue on another replica.
protocol MovableCallHandler: CallHandler {
    /// Gives up a call, which the caller must then release; nil if it is in the middle of a step.
    func handOver(_ call: Call) -> CallHandoff?

    /// Continues a call from the `state` of its handoff, or ends it.
    func takeOver(_ call: Call, state: ByteSlice)
}

/// What a handler knows about a call that leaves its replica.
struct CallHandoff {
    var state = ByteSlice.empty

    /// A keep-alive stream's unanswered input and its token; a node that forwards one has its own copy.
    var input: [ForwardedRequest.Content] = []
    var token: ByteSlice?
}

/// Marks a forwarded call as the continuation of one that another holder has served.
struct Resumption: Equatable, Sendable {
    /// The login that the call has had, whose token may have expired since; nil to authenticate it again.
    var login: Login?
    var state = ByteSlice.empty

    func principal(of head: CallHead, in access: AccessTable?) -> Authenticator.Principal? {
        guard let login else { return nil }
        let caller = head.caller.identity
        let user = Identity(tenant: caller.tenant, user: access?.user(of: login)?.name)
        return Authenticator.Principal(login: login, identity: login == .server ? caller : user)
    }

    func write(to writer: inout ByteWriter) {
        writer.flag(login != nil)
        if let login { writer.varint(login.number) }
        writer.lengthPrefixed(state)
    }
}

extension Resumption {
    init(from reader: inout ByteReader) throws(DecodeError) {
        login = try reader.flag() ? Login(reader.varint()) : nil
        state = try reader.lengthPrefixed()
    }
}

extension WatchStreamState {
    init(decoding bytes: ByteSlice) throws(DecodeError) {
        self.init()
        var reader = ByteReader(bytes)
        nextID = try reader.integer()
        awaitsProgress = try reader.flag()
        while !reader.isAtEnd {
            let request = try WatchCreateRequest(decoding: try reader.lengthPrefixed())
            watches.append((request, try reader.integer()))
        }
    }

    var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.integer(nextID)
        writer.flag(awaitsProgress)
        for (request, next) in watches {
            writer.lengthPrefixed(request.encoded)
            writer.integer(next)
        }
        return writer.slice
    }
}
