package import MartletClientCore
package import MartletModel

extension EtcdTarget {
    /// How long a watch may be silent before its node is asked whether it still has a quorum.
    private static let watchIdleInterval = Duration.seconds(3)

    /// Passes on a watch's updates until `receive` throws or the watch fails.
    ///
    /// If its node loses the quorum and another has one, the watch continues there without a gap.
    package func watch(
        _ request: WatchCreateRequest,
        _ receive: (EtcdWatch.Update) throws -> Void
    ) async throws {
        var watch = EtcdWatch(request, idleInterval: Self.watchIdleInterval)
        var isCreated = false
        while true {
            try await run { client, _ in
                let node = connection.addresses.first
                while true {
                    switch try await watch.next(on: client) {
                    case .idle: if await connection.located().first != node { return }
                    case .created:
                        if !isCreated { try receive(.created) }
                        isCreated = true
                    case let update: try receive(update)
                    }
                }
            }
            watch.disconnect()
        }
    }
}
