internal import MartletController
internal import MartletModel
internal import MartletMonitoring
public import MartletNodeRuntime
public import MartletNodeSettings
internal import MartletOperations
internal import MartletServices

extension NodeConfiguration {
    public var runtimeSettings: RuntimeSettings {
        let scheme = peerTLS == nil ? "http" : "https"
        let initialMembers = members.map { member in
            ClusterMember(
                id: member.id,
                name: member.name,
                peerURLs: member.peer.map { ["\(scheme)://\($0)"] } ?? [],
                clientURLs: []
            )
        }
        var settings = RuntimeSettings(
            cluster: cluster,
            record: record,
            initialMembers: initialMembers,
            foundsCluster: admission == nil
        )
        settings.region = region
        settings.holdsFeatureLevel = holdsFeatureLevel
        settings.metrics = metricsSettings
        return settings
    }

    /// The settings of a real node, which verifies tokens, traces and logs slow requests.
    func runtimeSettings(
        verifying tokens: (any TokenVerifier)?,
        _ tracing: NodeTracing?,
        log: Log
    ) -> RuntimeSettings {
        var settings = runtimeSettings
        (settings.tokens, settings.tracing) = (tokens, tracing)
        settings.slowRequests = SlowRequestLog(
            thresholdNanoseconds: slowRequestNanoseconds,
            log: log
        )
        return settings
    }

    private var metricsSettings: MetricsSettings {
        var settings = MetricsSettings()
        if let metricsNamesMax { settings.namesMax = metricsNamesMax }
        settings.hasPublicNames = hasPublicMetricNames
        settings.hasSecuredListener = listeners.contains {
            $0.requiresPassword || $0.tls?.clientAuthority != nil
        }
        settings.dataDirectory = dataDirectory
        return settings
    }

    /// The protocols that the node serves.
    func fronts(
        _ diagnostics: DiagnosticsService,
        _ meter: ServiceMeter,
        tiering: TieringSettings,
        schemas: any SchemaIDVerifier,
        shardCount: Int,
        log: Log
    ) -> [FrontFactory] {
        [
            { ConnectionFront($0) },
            etcdFront(diagnostics),
            kafkaFront(tiering: tiering, schemas: schemas, shardCount: shardCount, log: log),
            meteringFront(meter, log: log),
            diagnostics.front,
            { AdministrationFront($0) },
            { CutFront($0) },
        ]
    }

    private var record: NodeRecord {
        let endpoints = listeners(of: .kafka).map {
            KafkaEndpoint(name: $0.name, address: "\($0.advertisedAddress)")
        }
        var record = NodeRecord(
            id: id,
            name: name,
            peerAddress: peer.map { "\($0)" } ?? "",
            clientURLs: clientURLs,
            kafkaAddress: endpoints.first?.address ?? "",
            rack: rack
        )
        // `kafkaAddress` alone describes a single default listener, in a form that every version reads.
        if record.advertisedKafkaEndpoints != endpoints { record.kafkaEndpoints = endpoints }
        record.replicaCapacity = memory.replicaCapacity
        return record
    }
}
