internal import HTTPTypes
internal import Hummingbird
internal import MartletAPIKit
internal import MartletClientCore
internal import MartletController
internal import MartletMirroring
internal import MartletNodeClient
internal import MartletSessions

/// The copies in the caller's tenant, as `martlet mirror status` reports them without a source.
enum MirrorRoutes {
    private struct Row: Encodable {
        let kind: String
        let name: String
        let state: String
        let lag: Int64?
        let recordedMs: Int64?
        let problems: [String]

        init(_ copy: MirrorReport.Copy) {
            (kind, name, state) = (copy.kind.rawValue, copy.name, copy.state.rawValue)
            (lag, recordedMs) = (copy.lag, copy.recordedAt)
            problems = [copy.problem].compactMap(\.self) + copy.mismatches
        }
    }

    static func add(to table: inout RouteTable) {
        table.add(.get, "mirrors") { _, caller in
            // Anyone else would get a list that silently leaves out what its ACLs hide.
            guard caller.permissions.isTenantAdmin || caller.permissions.isClusterAdmin else {
                caller.audit("ListMirrors", "tenant \(caller.tenantName)", .denied)
                throw APIError(.forbidden, "only an admin may list mirrors")
            }
            let rows = try await report(for: caller).copies.map(Row.init)
            return try .json(Page(items: rows, total: rows.count))
        }
    }

    private static func report(for caller: Caller) async throws -> MirrorReport {
        try await caller.client.withAccess { node, etcd, kafka in
            let target = ClusterAddress(
                kafka: ClusterAddress.Port(kafka: kafka),
                etcd: ClusterAddress.Port([node]) { etcd }
            )
            let source = ClusterAddress(kafka: nil, etcd: nil)
            do {
                let settings = MirrorSettings(source: source, target: target)
                return try await MirrorReport(settings, depth: .positions)
            } catch let error as MirrorError {
                throw APIError(.conflict, error.description)
            }
        }
    }
}
