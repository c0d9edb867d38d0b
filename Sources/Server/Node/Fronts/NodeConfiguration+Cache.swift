internal import MartletCacheFront
internal import MartletCacheStore
internal import MartletGroups
internal import MartletNodeSettings
internal import MartletSystemEnvironment

extension NodeConfiguration {
    /// The largest request and the largest reply fit while their buffers grow, unless the node is small.
    private static let cacheBufferBytesMin = 192 << 20

    /// On all interfaces, a listener is advertised by a name that the node's certificate has for other ports.
    private func cacheListener(_ listener: ListenerConfiguration) -> CacheListener {
        let others =
            clientURLs.map { Address(Address.authority($0[...])) } + [peerAdvertised ?? peer]
        let own = listener.advertisedAddress
        let named = others.compactMap(\.self).first { !$0.isWildcard && !$0.isLoopback }
        var cache = CacheListener(
            isEncrypted: listener.tls != nil,
            requiresPassword: listener.requiresPassword
        )
        (cache.name, cache.port) = (listener.name, own.port)
        cache.host = own.isWildcard ? named?.host ?? "" : own.host
        return cache
    }

    func cacheNode(shardCount: Int, longRounds: WorkerPool? = nil) -> CacheNode {
        var settings = CacheNode.Settings()
        settings.holdsPartitions = !listeners(of: .resp).isEmpty
        settings.listeners = listeners(of: .resp).flatMap(variants).map(cacheListener)
        settings.shardCount = shardCount
        settings.memoryBytes = cache.memoryBytes
        settings.nodeBytes = memory.limit.bytes
        settings.eviction = EvictionPolicy.Kind(rawValue: cache.eviction.rawValue) ?? .expiring
        settings.bufferBytes = max(
            memory.etcdRequestBytes,
            min(Self.cacheBufferBytesMin, memory.limit.bytes / 4)
        )
        settings.tenantConnectionsMax = portConnections
        settings.bufferPool = pools.connections
        settings.scriptPool = pools.requests
        settings.transactionOperationsMax = txnOperationsMax
        settings.transactionBytesMax = requestBytesMax
        settings.version = Version.number
        let (clock, wallClock) = (SystemClock(), SystemWallClock())
        let seed = SystemRandomSource().next()
        return CacheNode(settings, id: id, seed: seed, longRounds: longRounds) {
            Moment(clock.now, milliseconds: wallClock.milliseconds)
        }
    }
}
