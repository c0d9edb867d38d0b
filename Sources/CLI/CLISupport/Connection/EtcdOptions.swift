package import ArgumentParser
package import MartletClientCore
import MartletController
package import MartletHost

/// The connection options of commands that use the etcd port.
package struct EtcdOptions: ParsableArguments {
    package init() {}

    /// What a command acts on.
    ///
    /// A context's keyspace does not apply to the whole cluster.
    package enum Scope { case keyspace, cluster }

    @Option(help: Service.etcd.endpointsHelp)
    package var endpoints: [String] = []

    @Option(
        help: "The keyspace to use; see 'martlet keyspace list'. (default: default)",
        completion: .ownKeyspace
    )
    package var keyspace: String?

    @OptionGroup package var shared: ConnectionOptions

    /// Connects and runs `body`, converting client errors to messages and exit codes.
    package func withClient(
        _ scope: Scope,
        _ body: (EtcdClient, EtcdTarget) async throws -> Void
    ) async throws {
        try await target(scope).run(body)
    }

    package func target(
        _ scope: Scope,
        store: ContextStore = ContextStore()
    ) throws(CLIError) -> EtcdTarget {
        let settings = try shared.settings(for: .etcd, endpoints: endpoints, store: store)
        let hosts = try settings.addresses().map { KeyspaceHost($0.host)?.keyspace }
        let named = keyspace ?? (scope == .keyspace ? settings.keyspace : nil)
        let selected = Set(hosts.map { $0 ?? KeyspaceName.ofDefault })
        guard named != nil || selected.count == 1 else {
            throw CLIError(
                failure: "the endpoints select different keyspaces: "
                    + selected.sorted().joined(separator: ", "),
                cause: "the keyspace would depend on which node responds",
                fix: "use host names of one keyspace, or add --keyspace NAME"
            )
        }
        return EtcdTarget(connection: try Connection(settings), keyspace: named ?? hosts[0])
    }
}
