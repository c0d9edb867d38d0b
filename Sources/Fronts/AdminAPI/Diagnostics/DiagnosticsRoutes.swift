internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletMonitoring
internal import MartletOperations
internal import MartletResources

/// What `martlet doctor`, `top` and `debug bundle` show; the etcd front decides who may see it.
enum DiagnosticsRoutes {
    private struct Findings: Codable { let checks: [CheckResult] }

    static func add(to table: inout RouteTable) {
        table.addRead("health") { _, caller in
            let isTenant = caller.identity.tenant != .default && !caller.permissions.isClusterAdmin
            let client = try await caller.client.cluster()
            let facts =
                try await isTenant
                ? ClusterFacts.readTenant(from: client)
                : readFacts(for: caller, from: client, withTraffic: false)
            var summary = HealthSummary(facts)
            summary.checks = await namingPrefixes(in: summary.checks, for: caller)
            return summary
        }
        table.addRead("diagnostics") { _, caller in
            let facts = try await readFacts(for: caller, from: caller.client.cluster())
            return Findings(checks: await namingPrefixes(in: Checks.run(on: facts), for: caller))
        }
        table.addRead("traffic", query: ["limit", "history_ms"]) { request, caller in
            let limit = try request.limit
            let span = try request.integer("history_ms", in: 0...APILimits.integerMax) ?? 0
            let traffic = try await caller.client.cluster().traffic(historyMs: span)
                .limited(to: limit)
            return traffic.resolving(
                await caller.prefixNames(for: traffic.keyspaces.map(\.resource.name))
            )
        }
        table.addRead("events", query: ["limit"]) { request, caller in
            let limit = try request.limit
            let answers = try await caller.client.cluster().reports([.events])
            return Page(items: Array(answers.events.suffix(limit).reversed()))
        }
        table.addRead("slow-requests", query: ["limit"]) { request, caller in
            let limit = try request.limit
            let answers = try await caller.client.cluster().reports([.slowRequests])
            return Page(items: Array(answers.slowRequests.suffix(limit).reversed()))
        }
        table.add(.get, "debug-bundle") { _, caller in try await bundle(for: caller) }
    }

    private static func namingPrefixes(
        in checks: [CheckResult],
        for caller: Caller
    ) async -> [CheckResult] {
        let names = await caller.prefixNames(for: checks.map(\.finding))
        var named = checks
        for index in named.indices { named[index].finding = names.resolving(named[index].finding) }
        return named
    }

    /// Without `health`, the etcd front has not decided on the caller, so only a known admin gets the rest.
    private static func readFacts(
        for caller: Caller,
        from client: any KeyspaceAPI,
        withTraffic: Bool = true
    ) async throws -> ClusterFacts {
        let facts = try await ClusterFacts.read(from: client, withTraffic: withTraffic)
        guard facts.health != nil || caller.permissions.isClusterAdmin else {
            throw APIError(.unavailable, "the node cannot report yet: retry, or use another node")
        }
        return facts
    }

    private static func bundle(for caller: Caller) async throws -> Response {
        let client = try await caller.client.cluster(timeout: .seconds(30))
        var bundle = DebugBundle(try await readFacts(for: caller, from: client))
        await bundle.complete(from: client)
        guard let archive = bundle.archive else {
            throw APIError(.unavailable, "there is not enough memory to compress the bundle")
        }
        var response = Response.bytes(archive.array, type: "application/gzip")
        response.headers[.contentDisposition] = "attachment; filename=\"\(bundle.name).tar.gz\""
        return response
    }
}
