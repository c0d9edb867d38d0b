import ArgumentParser
import MartletClientCore
import MartletNodeSettings

/// The connection options of etcd-port commands that never act in a keyspace.
struct AdminOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The etcd endpoints, tried in order. Repeatable. (default: 127.0.0.1:2379)",
            valueName: "host:port,..."
        )
    )
    var endpoints: [String] = []

    @OptionGroup var shared: ConnectionOptions

    /// Connects and runs `body`, converting client errors to messages and exit codes.
    func withClient(_ body: (EtcdClient, EtcdTarget) async throws -> Void) async throws {
        try await target().run(body)
    }

    func target() throws(CLIError) -> EtcdTarget {
        let connection = try Connection(shared.settings(for: .etcd, endpoints: endpoints))
        return EtcdTarget(connection: connection, keyspace: nil)
    }
}
