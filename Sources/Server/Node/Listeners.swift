internal import MartletCacheFront
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdFront
internal import MartletGroups
internal import MartletHost
internal import MartletKafkaFront
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletPKI
internal import MartletServices
internal import MartletSystemEnvironment
internal import NIOCore
internal import NIOPosix
internal import NIOSSL
internal import Synchronization

/// Opens the ports that clients connect to, and sets up each accepted connection.
final class Listeners: Sendable {
    private let shards: [ShardLoop]
    private let http: HTTPFront
    private let placements: [ListenerConfiguration.Service: ConnectionPlacement]
    private let gates: ConnectionGates
    private let services: NodeServices
    private let xds: XDSServer?
    private let directory: NodeDirectory
    private let policies: ListenerPolicy
    private let plaintext: PlaintextFallback?
    private let receiveBuffer: ReceiveBuffer
    private let kafkaSocketBytes: Int?

    /// Set once the node stops listening, after which its fronts take no new connection.
    private let isClosed = Atomic(false)

    init(
        shards: [ShardLoop],
        http: HTTPFront,
        gates: ConnectionGates,
        services: NodeServices,
        xds: XDSServer?,
        directory: NodeDirectory,
        policies: ListenerPolicy,
        plaintext: PlaintextFallback?,
        receiveBuffers: SharedBudget,
        kafkaSocketBytes: Int?
    ) {
        self.kafkaSocketBytes = kafkaSocketBytes
        receiveBuffer = ReceiveBuffer(chargedTo: receiveBuffers)
        self.directory = directory
        self.policies = policies
        self.plaintext = plaintext
        self.services = services
        self.xds = xds
        self.gates = gates
        self.http = http
        self.shards = shards
        placements = Dictionary(
            uniqueKeysWithValues: ListenerConfiguration.Service.allCases.map {
                ($0, ConnectionPlacement(for: $0, shardCount: shards.count))
            }
        )
    }

    func open(
        _ listeners: [(configuration: ListenerConfiguration, tls: ServerTLS?)]
    ) async throws(CLIError) -> [any Channel] {
        var channels: [any Channel] = []
        for (listener, tls) in listeners {
            do throws(CLIError) {
                let others = listeners.map(\.configuration).filter {
                    $0.address.port == listener.address.port
                }
                let addresses = ListenAddresses(host: listener.host, besides: others.map(\.host))
                let streams = try await open(listener, on: addresses, tls: tls)
                channels += streams
                for stream in streams where listener.service == .dns {
                    channels.append(try await openDatagrams(beside: stream, at: listener.address))
                }
            } catch {
                await Self.close(channels)
                throw error
            }
        }
        channels.first?.closeFuture.whenComplete { _ in
            self.isClosed.store(true, ordering: .releasing)
        }
        return channels
    }

    static func close(_ channels: [any Channel]) async {
        for channel in channels {
            // It may be closed already.
            _ = try? await channel.close()
        }
    }

    private func open(
        _ listener: ListenerConfiguration,
        on addresses: ListenAddresses,
        tls: ServerTLS?
    ) async throws(CLIError) -> [any Channel] {
        let home = shards[ShardID.home.number]
        let bootstrap = ServerBootstrap.connections(on: home.loop, receiveBuffer: receiveBuffer) {
            try self.place($0, on: listener, tls: tls)
        }
        let address = MartletHost.Address(host: listener.host, port: listener.address.port)
        do {
            let channels = try await addresses.bind(port: address.port) {
                try await bootstrap.bind(to: $0).get()
            }
            for channel in channels where listener.service == .kafka {
                channel.stopPacing(ifLoopback: channel.localAddress)
                guard let kafkaSocketBytes else { continue }
                try await channel.setOption(
                    .socketOption(.so_rcvbuf),
                    value: .init(kafkaSocketBytes)
                )
                .get()
            }
            return channels
        } catch {
            throw .cannotListen(on: address, for: listener.service.rawValue, error)
        }
    }

    /// Opens DNS's UDP socket on the address and port that its TCP listener has.
    private func openDatagrams(
        beside stream: any Channel,
        at address: MartletHost.Address
    ) async throws(CLIError) -> any Channel {
        do {
            guard let bound = stream.localAddress else { throw ChannelError.unknownLocalAddress }
            return try await services.discovery.dns.listen(on: bound, loop: stream.eventLoop)
        } catch {
            var failure = CLIError.cannotListen(on: address, for: "dns", error)
            failure.fix = failure.fix.replacing("ss -ltnp", with: "ss -lunp")
            throw failure
        }
    }

    /// Accepts a connection on the home shard's loop, or moves it to the shard that it is assigned to.
    private func place(
        _ channel: any Channel,
        on listener: ListenerConfiguration,
        tls: ServerTLS?
    ) throws {
        try services.initialAdmin.admit(to: listener)
        let home = shards[ShardID.home.number]
        guard let placement = placements[listener.service], !gates.clients.isFull else {
            return try accept(channel, on: listener, tls: tls, shard: home.runtime)
        }
        let shard = shards[placement.assign().number]
        if shard !== home, shard.isReady,
            let moved = channel.move(
                to: shard.loop,
                receiveBuffer: receiveBuffer,
                { try self.accept($0, on: listener, tls: tls, shard: shard.runtime) }
            )
        {
            moved.flatMap(\.closeFuture).whenComplete { _ in placement.release(shard.id) }
            throw ConnectionMoved()
        }
        channel.closeFuture.whenComplete { _ in placement.release(shard.id) }
        try accept(channel, on: listener, tls: tls, shard: home.runtime)
    }

    /// Adds the handlers that list the connection, serve the directory and check its certificate.
    ///
    /// It returns `session` if its certificate identifies the user.
    private func track(
        _ channel: any Channel,
        on listener: ListenerConfiguration,
        tls session: NIOSSLServerHandler?,
        policy: ConnectionPolicy,
        shard: ShardRuntime
    ) throws -> NIOSSLServerHandler? {
        let pipeline = channel.pipeline.syncOperations
        let directory = services.authenticator.logins.connections
        let tracker = ConnectionTracker(
            channel,
            service: listener.service.rawValue,
            policy: policy,
            tls: session,
            in: directory
        ) {
            shard.shard.metadata
        }
        try pipeline.addHandler(tracker)
        try serveDirectory(to: channel, on: listener, policy.crossSite, shard: shard)
        let identifying = listener.identifiesUserByCertificate ? session : nil
        if identifying != nil {
            let front = shard.front(ConnectionFront.self)
            try pipeline.addHandler(CertificateNameGate(tracker.connection, front))
        }
        return identifying
    }

    private func serveDirectory(
        to channel: any Channel,
        on listener: ListenerConfiguration,
        _ crossSite: CrossSiteGuard,
        shard: ShardRuntime
    ) throws {
        let current = directory.listeners.first {
            $0.service == listener.service.rawValue && $0.name == listener.name
                && $0.tls == (listener.tls != nil)
        }
        guard let current else { return }
        let handler = DirectoryHandler(crossSite) { [directory] in
            var answer = directory
            answer.current = current
            answer.hasQuorum = shard.shard.readiness == .current
            // A joining node replays a forced cluster's former identity before it registers.
            if let image = shard.shard.metadata, image.hasStarted(shard.shard.node) {
                answer.cluster = image.identity ?? ""
            }
            for node in shard.shard.metadata?.nodes ?? [] where node.broker != .none {
                answer.brokers[Int(node.broker.number)] = node.name
            }
            return answer
        }
        try channel.pipeline.syncOperations.addHandler(handler)
    }

    private func allowMoves(
        of handler: EtcdPortHandler,
        on channel: any Channel,
        through gate: ConnectionGate
    ) {
        guard let placement = placements[.etcd] else { return }
        let mover = EtcdConnectionMover(
            shards: shards,
            gate: gate,
            placement: placement,
            receiveBuffer: receiveBuffer
        )
        handler.prepareSession = { mover.allowMoves(of: $0, on: channel) }
    }

    private func accept(
        _ channel: any Channel,
        on listener: ListenerConfiguration,
        tls: ServerTLS?,
        shard: ShardRuntime
    ) throws {
        // A session can pause only between two bursts of reads.
        if listener.service == .kafka, kafkaSocketBytes != nil {
            try channel.syncOptions?.setOption(.maxMessagesPerRead, value: 1)
        }
        let service = listener.service.rawValue
        let gate = gates.gate(for: listener.service)
        try gate.admit(channel, on: service, of: shard)
        guard let tls, let plaintext else {
            return try serve(channel, on: listener, tls: tls, through: gate, shard: shard)
        }
        try plaintext.detect(on: channel, service: service) { [self] usesTLS in
            guard !isClosed.load(ordering: .acquiring) else { throw ChannelError.alreadyClosed }
            let variant = usesTLS ? listener : listener.withoutTLS
            try serve(channel, on: variant, tls: usesTLS ? tls : nil, through: gate, shard: shard)
        }
    }

    /// Adds the handlers of an admitted connection.
    private func serve(
        _ channel: any Channel,
        on listener: ListenerConfiguration,
        tls: ServerTLS?,
        through gate: ConnectionGate,
        shard: ShardRuntime
    ) throws {
        let service = listener.service
        let pipeline = channel.pipeline.syncOperations
        let pacer = shards[shard.shard.id.number].pacer(among: shards)
        let input = PacedInputHandler(pacer, isMultiplexed: service == .etcd || service == .xds)
        try pipeline.addHandler(input)
        let session = try tls.map {
            try gate.secure(channel, on: service.rawValue, with: $0.context, filter: $0.filter)
        }
        let policy = policies.policy(of: channel, on: listener)
        let requiresPassword = listener.requiresPassword
        let identifying = try track(
            channel,
            on: listener,
            tls: session,
            policy: policy,
            shard: shard
        )
        input.tenant = { [tracked = ConnectionTracker.connection(of: channel)] in tracked?.tenant }
        switch service {
        case .etcd:
            let handler = EtcdPortHandler(shard.front(EtcdFront.self)) {
                identifying?.peerCommonName
            }
            // A move closes the channel by which the fallback counts the connection.
            if tls == nil, plaintext == nil { allowMoves(of: handler, on: channel, through: gate) }
            try pipeline.addHandler(handler)
        case .kafka:
            let kafka = KafkaListener(
                name: listener.name,
                isEncrypted: tls != nil,
                requiresPassword: requiresPassword
            )
            let session = KafkaSession(shard.front(KafkaFront.self), listener: kafka)
            session.isFromOwnAddress = channel.isFromOwnAddress
            if let identifying, listener.tls?.verifyingAuthority != nil {
                session.identifyByCertificate { [weak identifying] in
                    identifying?.peerCommonName
                } subject: { [weak identifying] in
                    (try? identifying?.peerCertificate?.toDERBytes()).flatMap(SubjectName.of)
                }
            }
            try pipeline.addHandler(SessionHandler(session))
        case .http:
            try http.accept(
                channel,
                from: HTTPConnection(channel, on: listener),
                usesReserve: gate !== gates.clients
            )
        case .resp:
            let cache = CacheListener(channel, on: listener, requiresPassword: requiresPassword)
            let session = CacheSession(shard.front(CacheFront.self), listener: cache)
            try pipeline.addHandler(
                SessionHandler(
                    session,
                    certificateName: { [weak identifying] in identifying?.peerCommonName }
                )
            )
        case .dns:
            try services.discovery.dns.accept(channel)
        case .xds:
            try xds?.accept(channel, from: HTTPConnection(channel, on: listener))
        }
    }
}

extension CacheListener {
    fileprivate init(
        _ channel: any Channel,
        on listener: ListenerConfiguration,
        requiresPassword: Bool
    ) {
        self.init(isEncrypted: listener.tls != nil, requiresPassword: requiresPassword)
        let ends = [channel.localAddress, channel.remoteAddress].map {
            MartletHost.Address(host: $0?.ipAddress ?? "", port: $0?.port ?? 0)
        }
        (name, localHost) = (listener.name, ends[0].host)
        (localAddress, remoteAddress) = ("\(ends[0])", "\(ends[1])")
    }
}

extension HTTPConnection {
    fileprivate init(_ channel: any Channel, on listener: ListenerConfiguration) {
        self.init(
            host: channel.remoteAddress?.ipAddress ?? "",
            isLoopback: channel.remoteAddress?.isLoopback == true,
            isEncrypted: listener.tls != nil
        )
        tracked = ConnectionTracker.connection(of: channel)
        guard listener.identifiesUserByCertificate, listener.tls?.verifyingAuthority != nil else {
            return
        }
        certificateName = { [weak channel] in
            guard let channel else { return nil }
            return try? await channel.eventLoop.submit {
                try channel.pipeline.syncOperations.handler(type: NIOSSLServerHandler.self)
                    .peerCommonName
            }.get()
        }
    }
}

extension NIOSSLServerHandler {
    /// The common name of the client's verified certificate, once the handshake has completed.
    fileprivate var peerCommonName: String? {
        peerCertificate?.subjectName.first { $0.type == .commonName }?.value
    }
}
