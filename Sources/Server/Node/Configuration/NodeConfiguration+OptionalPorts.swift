internal import MartletNodeSettings
internal import NIOCore
internal import NIOPosix

extension NodeConfiguration {
    /// Leaves out the optional listeners that cannot be opened, as beside a Redis, with a warning for each.
    ///
    /// This precedes the start, because a node's listeners decide what it holds and advertises.
    func omittingUnavailableListeners() async -> NodeConfiguration {
        var node = self
        for listener in listeners where listener.isOptional {
            do {
                try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                    .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                    .bind(host: listener.host, port: listener.address.port).get()
                    .close()
            } catch {
                let service: String = listener.service.rawValue
                let problem = CLIError.cannotListen(on: listener.address, for: service, error)
                let message =
                    "\(problem.failure), so this port is not served: \(problem.cause); \(problem.fix)"
                node.listeners.removeAll { $0 == listener }
                node.warnings.append(SettingWarning(setting: "--\(service)", message: message))
            }
        }
        return node
    }
}
