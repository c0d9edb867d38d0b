internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletRemote
internal import NIOCore

extension CatalogService: ServiceRecord {}

/// One client's stream: the tasks that feed its session, and the one that sends the session's responses.
///
/// Nothing is queued. The session has the latest state, and the sender takes what is due when it can send.
actor DiscoveryStream {
    private let context: StreamContext
    private let login: StreamLogin
    private let memory: StreamMemory
    private let profile: ClientProfile
    private let nodeID: String
    private var caller: Caller
    private var session: DiscoverySession<CatalogService>
    private var logLineCount = 0

    /// The latest catalogue, if it has host names, and how often one has been applied.
    private var named: ViewSnapshot<Catalog>?
    private var applyCount = 0

    /// The revision of the session's catalogue.
    private var revision: Int64 = 0

    /// Wake the sender and the certificate's renewal.
    private let changes = AsyncStream.makeStream(
        of: Void.self,
        bufferingPolicy: .bufferingNewest(1)
    )
    private let secretRequests = AsyncStream.makeStream(
        of: Void.self,
        bufferingPolicy: .bufferingNewest(1)
    )

    /// Serves a stream until the client ends it, or throws why the server does.
    static func serve(
        _ request: GRPCRequest,
        _ response: GRPCResponse,
        from connection: HTTPConnection,
        _ activity: ConnectionActivity,
        _ context: StreamContext
    ) async throws {
        let login = await StreamLogin(request, on: connection)
        let caller = try await login.caller(by: context.authenticator)
        let holder = caller.metadata.tenancy.holder(of: caller.identity.tenant)
        let memory = try StreamMemory(in: context, for: holder)
        guard let message = try await memory.nextMessage(of: request) else { return }
        let first = try ClientRequest(decoding: message)
        let stream = try DiscoveryStream(first, of: caller, login, memory, context)
        guard let admission = try await context.onHomeShard({ $0.admit(caller.identity) }) else {
            throw GRPCStatus(.resourceExhausted, "the quota of connections or watches is used up")
        }
        activity.streamBegan()
        context.metrics.noteOpened()
        defer {
            activity.streamEnded()
            context.metrics.noteClosed()
            context.homeLoop.execute { context.front().release(admission) }
        }
        try await stream.run(from: first, request, response, admission.accessChanges)
    }

    private init(
        _ first: ClientRequest,
        of caller: Caller,
        _ login: StreamLogin,
        _ memory: StreamMemory,
        _ context: StreamContext
    ) throws {
        let profile = try first.profile()
        if let service = profile.service { try caller.require(toActAs: service) }
        var session = DiscoverySession<CatalogService>(
            profile,
            trustDomain: TrustDomain(tenant: caller.tenantName),
            certificateMilliseconds: context.issuer.lifetimeMilliseconds
        )
        session.setAccess(isReadable: caller.serviceReadability)
        self.context = context
        self.login = login
        self.memory = memory
        self.profile = profile
        self.caller = caller
        self.session = session
        nodeID = first.nodeID
    }

    private func run(
        from first: ClientRequest,
        _ request: GRPCRequest,
        _ response: GRPCResponse,
        _ accessChanges: AsyncStream<Void>
    ) async throws {
        try await admitRequest()
        // A linearizable read, so that a client that changes nodes never goes back in time.
        await apply(try await context.catalogs.current(for: caller))
        try receive(first)
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            tasks.addTask { try await self.receive(from: request) }
            tasks.addTask { try await self.send(to: response) }
            tasks.addTask { try await self.followCatalog() }
            tasks.addTask { try await self.followHosts() }
            tasks.addTask { for await _ in accessChanges { try await self.checkAccess() } }
            tasks.addTask { try await self.checkPeriodically() }
            tasks.addTask { try await self.renewCertificate() }
            defer { tasks.cancelAll() }
            try await tasks.next()
        }
    }

    private func receive(from request: GRPCRequest) async throws {
        while let message = try await memory.nextMessage(of: request) {
            try receive(try ClientRequest(decoding: message))
            try await admitRequest()
        }
    }

    private func admitRequest() async throws {
        let identity = caller.identity
        let delay = try await context.onHomeShard { try $0.admitRequest(of: identity) }
        if delay > .zero { try await Task.sleep(for: delay) }
    }

    private func receive(_ request: ClientRequest) throws {
        let receipt = session.receive(request)
        if let (type, reason) = receipt.rejection {
            context.metrics.noteRejection(type)
            let fields: [LogRecord.Field] = [.text("type", type.rawValue), .text("reason", reason)]
            log("an xDS client rejected its configuration", fields)
        }
        for service in receipt.deniedServices where logLineCount < XDSServerLimits.streamLogLinesMax
        {
            caller.audit("Read", "service \(service)", .denied)
            log(
                "an xDS client asked for a service that it may not read",
                [.text("service", service)]
            )
        }
        if session.wantsCertificate {
            try login.connection.requirePrivacyForKeys()
            secretRequests.continuation.yield()
        }
        changes.continuation.yield()
    }

    private func send(to response: GRPCResponse) async throws {
        let identity = caller.identity
        for await _ in changes.stream {
            let oldest = try await context.catalogs.oldestServableRevision(of: identity.tenant)
            // The catalogue can catch up before this stream hears of a changed ACL.
            let version = try await caller.refreshed().metadata.tenancy.version
            if version > caller.metadata.tenancy.version { try await checkAccess() }
            // The update that ends the catch-up wakes the sender again.
            guard revision >= oldest else { continue }
            guard memory.hasRoomForResponses else {
                try await Task.sleep(for: XDSServerLimits.roomInterval)
                changes.continuation.yield()
                continue
            }
            let responses = session.takeResponses()
            guard !responses.isEmpty else { continue }
            let byteCount = responses.reduce(0) { $0 + $1.message.count }
            try await memory.sending(byteCount) { [caller, context] in
                try await caller.confirm()
                for each in responses {
                    context.metrics.noteResponse(each.type)
                    try await response.send(each.message)
                }
            }
            let delay = try await context.onHomeShard {
                $0.chargeResponses(of: identity, byteCount: byteCount)
            }
            if delay > .zero { try await Task.sleep(for: delay) }
        }
    }

    private func followCatalog() async throws {
        for await snapshot in await context.catalogs.updates(of: caller.identity.tenant) {
            await apply(snapshot)
        }
        throw GRPCStatus(.unavailable, "the node is shutting down")
    }

    private func followHosts() async throws {
        while true {
            try await Task.sleep(for: XDSServerLimits.hostInterval)
            if let named { await apply(named) }
        }
    }

    /// Endpoints must be IP addresses, for Envoy and for gRPC.
    private func apply(_ snapshot: ViewSnapshot<Catalog>) async {
        named = snapshot.view.hasHostNames ? snapshot : nil
        applyCount += 1
        let number = applyCount
        let services = await context.hosts.services(of: snapshot.view, tenant: caller.tenantName)
        guard number == applyCount else { return }
        revision = snapshot.revision
        session.setCatalog(services, revision: snapshot.revision)
        changes.continuation.yield()
    }

    /// Throws if the client could no longer open this stream, and otherwise applies its current ACLs.
    private func checkAccess() async throws {
        let current = try await login.caller(by: context.authenticator)
        guard current.identity == caller.identity else {
            throw GRPCStatus(.unauthenticated, "the client's identity has changed: connect again")
        }
        // Two checks can overlap, and the older one must not undo the newer.
        guard current.metadata.tenancy.version > caller.metadata.tenancy.version else { return }
        caller = current
        if let service = profile.service { try current.require(toActAs: service) }
        session.setAccess(isReadable: current.serviceReadability)
        changes.continuation.yield()
    }

    /// Notices what no event announces: a token that has expired, and a node that is cut off.
    private func checkPeriodically() async throws {
        var failures = 0
        while failures < XDSServerLimits.failedChecksMax {
            try await Task.sleep(for: XDSServerLimits.checkInterval)
            try await checkAccess()
            failures = await context.probe.isCurrent(caller.identity.tenant) ? 0 : failures + 1
        }
        throw GRPCStatus(.unavailable, "this node cannot reach a majority of its cluster")
    }

    private func renewCertificate() async throws {
        for await _ in secretRequests.stream {
            guard let service = profile.service else { continue }
            var isFailing = false
            while session.wantsCertificate {
                var pause = XDSServerLimits.certificateRetryInterval
                do {
                    let certificate = try await context.issuer.issue(for: service, to: caller)
                    session.setCertificate(certificate)
                    changes.continuation.yield()
                    (pause, isFailing) = (.milliseconds(certificate.renewAfterMs), false)
                } catch {
                    try Task.checkCancellation()
                    let reason = LogRecord.Field.text("reason", APIError(error).message)
                    if !isFailing { log("cannot issue a service certificate", [reason]) }
                    isFailing = true
                }
                try await Task.sleep(for: pause)
            }
        }
    }

    private func log(_ message: String, _ fields: [LogRecord.Field]) {
        guard logLineCount < XDSServerLimits.streamLogLinesMax else { return }
        logLineCount += 1
        let client: [LogRecord.Field] = [
            .text("tenant", caller.tenantName), .text("client", caller.host),
            .text("client_id", nodeID),
        ]
        context.log.tell(LogRecord(.warn, message, client + fields))
    }
}

extension Caller {
    /// Whether the caller may read a service, under the ACLs that it has now.
    fileprivate var serviceReadability: @Sendable (String) -> Bool {
        { [permissions] in permissions.allows(.read, .service($0)) }
    }
}
