package import ArgumentParser
package import MartletClientCore
package import MartletHost

/// The connection options of etcd-port commands that never act in a keyspace.
package struct AdminOptions: ParsableArguments {
    package init() {}

    @Option(help: Service.etcd.endpointsHelp)
    package var endpoints: [String] = []

    @OptionGroup package var shared: ConnectionOptions

    /// Connects and runs `body`, converting client errors to messages and exit codes.
    package func withClient(_ body: (EtcdClient, EtcdTarget) async throws -> Void) async throws {
        try await target().run(body)
    }

    package func target() throws(CLIError) -> EtcdTarget {
        let connection = try Connection(shared.settings(for: .etcd, endpoints: endpoints))
        return EtcdTarget(connection: connection, keyspace: nil)
    }
}
