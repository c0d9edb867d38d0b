internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Routes the typed requests of this node's features; only the home shard's instance gets any.
///
/// A link carries one scope's requests to one broker, in order and at most once. If one of them times out,
/// the link ends with all of them, and the scope's next request opens a new one.
final class BrokerLinks: RequestHandler {
    /// The client ID to which quotas and traces refer.
    static let clientID = "martlet"

    private enum Route {
        case local(CallerSession)
        case remote(TunnelOrigin)
    }

    private struct Link {
        let scope: BrokerScope
        let node: NodeID
        let calls: LinkCalls
        let route: Route
    }

    unowned let context: HandlerContext
    private var links: [Link] = []
    private var lastID: Int32 = 0

    init(context: HandlerContext) { self.context = context }

    func submit(_ request: BrokerRequest, on listener: KafkaListener, of front: KafkaFront) {
        lastID &+= 1
        let api = type(of: request.message).api
        let header = KafkaRequestHeader(
            api: api,
            version: min(request.versionLimit ?? api.preferredVersion, api.versions.upperBound),
            correlationID: lastID,
            clientID: ByteSlice(Self.clientID)
        )
        do throws(KafkaClientError) {
            let byteCount = try Self.measure(request.message, header)
            let link = try link(for: request, on: listener, of: front)
            link.calls.add(request, id: lastID)
            switch link.route {
            case .local(let session):
                session.submit(.typed(request.message, header, byteCount: byteCount))
            case .remote(let tunnel): tunnel.send(request, id: lastID)
            }
        } catch {
            request.completion(.failure(error))
        }
    }

    func release(_ scope: BrokerScope) { close(.connectionLost) { $0.scope === scope } }

    func tick() { close(.timedOut) { $0.calls.hasEnded || $0.calls.isOverdue } }

    /// A stopping node would never time these out; its own sessions end with the others.
    func closeRemote() { close(.connectionLost) { $0.node != node } }

    private func close(_ error: KafkaClientError, where isClosing: (Link) -> Bool) {
        for link in exchange(&links, with: []) {
            guard isClosing(link) else {
                links.append(link)
                continue
            }
            link.calls.end(error)
            switch link.route {
            case .local(let session): session.abort()
            case .remote(let tunnel): tunnel.close()
            }
        }
    }

    /// Applies the size limits that handlers otherwise leave to the decoder, and returns the request's size.
    private static func measure(
        _ message: some KafkaMessage,
        _ header: KafkaRequestHeader
    ) throws(KafkaClientError) -> Int {
        var writer = KafkaWriter()
        writer.request(message, header)
        let byteCount = writer.count - MemoryLayout<Int32>.size
        guard !writer.hasTruncatedText else {
            throw .refused(
                .invalidRequest,
                "a name or value is longer than \(MartletKafkaWire.Limits.textBytesMax) bytes"
            )
        }
        let limit = ConnectionLimits.builtIn.requestBytes
        guard !writer.isOverfull, byteCount <= limit else {
            throw .refused(.messageTooLarge, "the request is larger than \(limit) bytes")
        }
        return byteCount
    }

    private func link(
        for request: BrokerRequest,
        on listener: KafkaListener,
        of front: KafkaFront
    ) throws(KafkaClientError) -> Link {
        let (scope, caller) = (request.scope, request.scope.caller)
        guard !scope.hasEnded else { throw .unreachable("the client has shut down") }
        guard !context.isShuttingDown else {
            throw .unreachable("the node is shutting down")
        }
        if caller.identity.isAnonymous, context.requiresLogin(on: listener) { throw .loginRequired }
        let target = try node(ofBroker: request.broker)
        let open = links.last { $0.scope === scope && $0.node == target && !$0.calls.hasEnded }
        if let open { return open }
        let calls = LinkCalls { [clock = context.environment.clock] in clock.now }
        let route: Route?
        if target == node {
            let session = CallerSession(front, listener: listener, internalCaller: caller.identity)
            let isOpen = session.open(answering: .feature(calls), from: caller.peer)
            route = isOpen ? .local(session) : nil
        } else {
            let header = TunnelHeader(caller: caller, listener: listener)
            route = front.tunnels.open(to: target, header, answering: calls).map(Route.remote)
        }
        guard let route else {
            let endpoint = Endpoint(host: "broker", port: Int(brokers.number(of: target)))
            let reason: ConnectionFailure.Reason =
                target == node ? .closed : .network("the node is unreachable")
            throw .connectionFailed([ConnectionFailure(endpoint, reason)])
        }
        let link = Link(scope: scope, node: target, calls: calls, route: route)
        links.append(link)
        return link
    }

    private func node(ofBroker broker: Int32?) throws(KafkaClientError) -> NodeID {
        guard let broker else { return node }
        guard let found = brokers.nodes(of: [broker])?.first else {
            throw .refused(.leaderNotAvailable, "broker \(broker) is not available")
        }
        return found
    }
}
