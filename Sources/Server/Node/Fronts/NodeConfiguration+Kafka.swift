internal import MartletController
internal import MartletGroups
internal import MartletKafkaFront
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletStreams
internal import MartletSystemEnvironment

extension NodeConfiguration {
    /// The kernel's receive buffer of a Kafka connection on a small node; nil lets it grow to megabytes.
    ///
    /// When a producer closes, SwiftNIO reads all of it at once, even if the session has paused.
    var kafkaSocketBytes: Int? {
        memory.totalBytes < 1 << 30 ? memory.totalBytes / 512 : nil
    }

    func kafkaFront(
        tiering: TieringSettings,
        schemas: any SchemaIDVerifier,
        shardCount: Int,
        log: Log
    ) -> FrontFactory {
        var settings = kafkaSettings
        let kafka = listeners(of: .kafka)
        settings.featureListener = kafka.first.map {
            KafkaListener(
                name: $0.name,
                isEncrypted: true,
                requiresPassword: kafka.allSatisfy(\.requiresPassword)
            )
        }
        settings.tenantConnectionsMax = min(settings.tenantConnectionsMax, portConnections)
        settings.groups.stateBytesMax = memory.coordinatorBytes / Controller.coordinatorsMax
        settings.bufferBytesMax = memory.bufferBytes
        settings.responseBytesMax = memory.bufferBytes / 2
        settings.pendingBatchBytesMax = min(settings.pendingBatchBytesMax, memory.bufferBytes)
        settings.fetchSessionBytesMax = min(settings.fetchSessionBytesMax, memory.bufferBytes)
        settings.shareCacheBytesMax = min(
            shardCount * settings.shareCacheBytesMax,
            memory.bufferBytes
        )
        settings.pools = pools
        return KafkaFront.factory(settings: settings, tiering: tiering, schemas: schemas, log: log)
    }

    /// Does not contact the object store.
    func tieringSettings(
        unlocked: UnlockedKeys?,
        shardCount: Int,
        log: Log
    ) throws(CLIError) -> TieringSettings {
        var settings = TieringSettings(store: TieringStore(store: try openObjectStore()))
        settings.isStoreShared = objectStore.isShared
        settings.encrypts = wrappingKey != nil
        settings.cacheBytes = recordMemoryBytes / 2
        settings.limitUploads(to: pools.largeWorkBytes / shardCount)
        settings.warn = { log.tell(LogRecord(.warn, "tiered storage", [.text("problem", $0)])) }
        if let wrappingKey, let unlocked {
            let keys = ManifestKeys(wrappingKey, unlocked, in: dataDirectory, warn: settings.warn)
            settings.manifestKey = { keys.current() }
        }
        return settings
    }
}
