internal import MartletAPIKit
internal import MartletNodeClient
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletQueryAPI
internal import MartletSystemKeyspaces
internal import MartletTelemetry

/// The services that a node runs as clients of its own fronts.
final class NodeServices: Sendable {
    let authenticator: Authenticator
    let routes: [any APIRoutes]
    private let keyspaces: SystemKeyspaces

    init(_ configuration: NodeConfiguration, node: LocalNode, runtime: NodeRuntime, log: Log) {
        authenticator = Authenticator(
            node: node,
            allowsAnonymous: configuration.adminAPI.mode == .anonymous,
            audit: runtime.audit,
            tokens: runtime.settings.tokens
        )
        keyspaces = SystemKeyspaces(on: node)
        routes = [
            QueryRoutes(concurrency: configuration.adminAPI.concurrentQueries) { _, _ in nil }
        ]
    }

    func stop() async {
        await keyspaces.stop()
    }
}
