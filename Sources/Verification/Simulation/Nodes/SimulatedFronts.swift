internal import MartletCacheFront
internal import MartletEtcdFront
internal import MartletEtcdWire
internal import MartletKafkaFront
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletStreams

/// The real etcd and Kafka fronts, with timeouts and buffers scaled down to the size of a run.
enum SimulatedFronts {
    /// How long a member of the consumer protocol may be silent.
    static let consumerSessionMilliseconds: Int32 = 1_500

    /// The fronts that a node serves.
    ///
    /// Runs without Kafka clients have no Kafka listener.
    static func factories(_ options: SimulationOptions, store: StoreRequests) -> [FrontFactory] {
        var factories = [etcd(options)]
        if options.servesKafka { factories.append(kafka(options, store)) }
        if !options.features.isEmpty { factories.append { AdministrationFront($0) } }
        return factories
    }

    static func makeSession(
        on port: ClientNetwork.Port,
        of runtime: ShardRuntime,
        options: SimulationOptions
    ) -> any ProtocolSession {
        switch port {
        case .etcd: return EtcdSession(runtime.front(EtcdFront.self))
        case .resp:
            let listener = CacheListener(isEncrypted: true, requiresPassword: false)
            return CacheSession(runtime.front(CacheFront.self), listener: listener)
        case .kafka:
            return KafkaSession(runtime.front(KafkaFront.self), listener: listener(options))
        }
    }

    private static func listener(_ options: SimulationOptions) -> KafkaListener {
        KafkaListener(
            name: "default",
            isEncrypted: true,
            requiresPassword: options.streams.requiresLogin || options.hasTenants
        )
    }

    /// Drops the sessions of a crashed process, which retain their front.
    static func discardSessions(of runtime: ShardRuntime, options: SimulationOptions) {
        if options.servesKafka { runtime.front(KafkaFront.self).abortSessions() }
        if !options.features.isEmpty { runtime.front(EtcdFront.self).close() }
        if options.hasCache { runtime.front(CacheFront.self).finishShutdown() }
    }

    private static func etcd(_ options: SimulationOptions) -> FrontFactory {
        var settings = EtcdFrontSettings()
        settings.passwordIterations = 1
        // A watcher that stops reading fills these buffers within a few events.
        settings.http2.streamWritableBytes = 500
        settings.http2.outputBytesMax = 2_000
        // A spare already has its ID, which its peer URL names.
        settings.chooseMemberID = { urls in
            NodeID(UInt64(urls[0].drop { !$0.isNumber }.prefix(while: \.isNumber)) ?? 0)
        }
        return EtcdFront.factory(settings)
    }

    private static func kafka(_ options: SimulationOptions, _ store: StoreRequests) -> FrontFactory
    {
        var settings = KafkaFrontSettings()
        settings.featureListener = listener(options)
        settings.groups.initialRebalanceDelay = 200
        settings.groups.sessionTimeoutMin = 500
        settings.groups.consumerSessionTimeout = consumerSessionMilliseconds
        settings.transactions.timeoutCheckInterval = 300
        settings.retentionCheckNanoseconds = 300_000_000
        return KafkaFront.factory(
            settings: settings,
            tiering: options.tieringSettings(store: store)
        )
    }
}
