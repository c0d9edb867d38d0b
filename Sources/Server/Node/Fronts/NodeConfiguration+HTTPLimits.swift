internal import MartletHTTPFront
internal import MartletNodeSettings
internal import MartletSystemEnvironment

extension NodeConfiguration {
    /// The memory of the HTTP port's bodies and responses; the xDS server has as much again.
    var serviceBufferBytes: Int { memory.etcdResponseBytes }

    var httpLimits: HTTPLimits {
        let descriptors = Descriptors.budget
        var limits = HTTPLimits()
        limits.memoryBytes = serviceBufferBytes
        limits.connections = min(
            descriptors.clientConnections / 2,
            memory.limit.bytes / HTTPLimits.smallResponseBytes
        )
        // The rest of the reserve accepts new connections while the displaced ones close.
        limits.reserveConnections = descriptors.httpConnections * 3 / 4
        return limits
    }
}
