internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletMirroring
internal import MartletNodeRuntime
internal import MartletOperations

/// The copies in the caller's tenant, as `martlet mirror status` reports them without a source.
///
/// The node adds this route, so that neither the admin API nor the mirror, which the CLI runs, needs the other.
struct MirrorRoutes: APIRoutes {
    private struct Row: Codable {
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

    func add(to table: inout RouteTable) {
        table.addRead("mirrors") { _, caller in
            // Anyone else would get a list that silently leaves out what its ACLs hide.
            guard caller.permissions.isTenantAdmin || caller.permissions.isClusterAdmin else {
                caller.audit("ListMirrors", "tenant \(caller.tenantName)", .denied)
                throw APIError(.forbidden, "only an admin may list mirrors")
            }
            let rows = try await report(for: caller).copies.map(Row.init)
            return Page(items: rows, total: rows.count)
        }
    }

    private func report(for caller: Caller) async throws -> MirrorReport {
        let client = caller.client
        return try await client.withStreams { kafka in
            let target = ClusterAddress(
                kafka: ClusterAddress.Port(kafka: kafka),
                etcd: ClusterAddress.Port(keyspaces: { try await client.keyspace($0) })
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
