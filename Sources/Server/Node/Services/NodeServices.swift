internal import MartletAPIKit
internal import MartletFeatureFlags
internal import MartletNodeClient
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletSystemKeyspaces
internal import MartletTelemetry

/// The services that a node runs as clients of its own fronts.
final class NodeServices: Sendable {
    let authenticator: Authenticator
    let routes: [any APIRoutes]
    let flags: FlagService
    private let keyspaces: SystemKeyspaces

    init(_ configuration: NodeConfiguration, node: LocalNode, runtime: NodeRuntime, log: Log) {
        authenticator = Authenticator(
            node: node,
            allowsAnonymous: configuration.adminAPI.mode == .anonymous,
            audit: runtime.audit,
            tokens: runtime.settings.tokens
        )
        keyspaces = SystemKeyspaces(on: node)
        flags = FlagService(keyspaces)
        routes = [flags]
    }

    func stop() async {
        await keyspaces.stop()
    }
}
