internal import MartletGroups
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletSystemEnvironment

extension NodeConfiguration {
    /// A new use of the pool for connections.
    func connectionBudget() -> SharedBudget {
        SharedBudget(limit: memory.bufferBytes, in: pools.connections)
    }

    /// Half of a use's cap, because what they hold is copied into the ports' own buffers.
    var receiveBufferBudget: SharedBudget {
        SharedBudget(limit: memory.bufferBytes / 2, in: pools.connections)
    }

    var httpLimits: HTTPLimits {
        var limits = HTTPLimits()
        limits.connections = portConnections
        // The rest of the reserve accepts new connections while the displaced ones close.
        limits.reserveConnections = Descriptors.budget.httpConnections * 3 / 4
        return limits
    }
}
