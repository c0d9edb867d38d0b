internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletSystemEnvironment

/// What `martlet debug profile` asks for: this node's memory by subsystem, and samples of its CPU time.
struct ProfileRoutes: APIRoutes {
    private static let action = "Profile"

    /// The subsystems that have a metric instead of a `MemoryUse`.
    private static let metrics: [Substring: String] = [
        "martlet_key_memory_bytes": "keys",
        "martlet_value_cache_bytes": "the value cache",
        "martlet_record_memory_bytes": "recent records",
        "martlet_tiered_cache_bytes": "the cache of tiered blocks",
        "martlet_cache_memory_bytes": "cache keys and values",
    ]

    let nodeName: String

    func add(to table: inout RouteTable) {
        table.add(.post, "debug-profile", query: ["seconds"], returns: NodeProfile.self) {
            request,
            caller in
            guard caller.permissions.isClusterAdmin else {
                caller.audit(Self.action, "node \(nodeName)", .denied)
                throw APIError(.forbidden, "only a cluster admin may profile a node")
            }
            let seconds = try request.integer("seconds", in: 0...NodeProfile.secondsMax) ?? 10
            try caller.requireAuditRoom()
            var outcome = AuditEvent.Outcome.failed
            defer { caller.audit(Self.action, "node \(nodeName)", outcome) }
            let profile = try await request.whileConnected {
                var profile = try await memory(for: caller)
                try await sample(for: .seconds(seconds), into: &profile)
                return profile
            }
            try await caller.confirmUnchanged()
            let response = try await caller.compute { try Response.json(profile) }
            outcome = .succeeded
            return response
        }
    }

    /// The etcd front authorizes this, so an open cluster whose etcd port needs a login is protected too.
    private func memory(for caller: Caller) async throws -> NodeProfile {
        let request = CollectReportsRequest(
            sections: [ReportSection.host, .metrics].map(\.rawValue)
        )
        let members = try await caller.client.cluster(timeout: .seconds(30)).call(request).reports
        var profile = NodeProfile()
        profile.node = nodeName
        guard let own = members.first(where: { $0.name == nodeName }),
            let report = ReportJSON.report(from: own.json)
        else { return profile }
        var uses = report.host?.memoryUses ?? []
        for line in (report.metrics ?? "").utf8.split(separator: UInt8(ascii: "\n")) {
            let words = line.split(separator: UInt8(ascii: " "), maxSplits: 1).map(Substring.init)
            if words.count == 2, let subsystem = Self.metrics[words[0]], let bytes = Int(words[1]) {
                uses.append(MemoryUseReport(subsystem: subsystem, bytes: bytes))
            }
        }
        profile.memory = uses.sorted { ($1.bytes, $0.subsystem) < ($0.bytes, $1.subsystem) }
        profile.residentBytes = report.host?.memoryBytes
        return profile
    }

    private func sample(for duration: Duration, into profile: inout NodeProfile) async throws {
        profile.buildId = try ELFFile("/proc/self/exe").buildID
        profile.periodNs = CPUSamples.periodNanoseconds
        profile.timeMs = Runtime.wallMilliseconds
        guard duration > .zero else { return }
        let start = Runtime.now
        let samples: CPUSamples
        do throws(CPUSamples.Failure) {
            samples = try await CPUSamples.record(for: duration)
        } catch {
            switch error {
            case .busy: throw APIError(.conflict, "another profile is running: wait for it to end")
            case .cancelled: throw CancellationError()
            case .system(let cause): throw APIError(.internal, "the profile failed: \(cause)")
            }
        }
        profile.durationMs = Int64((Runtime.now - start) / .milliseconds(1))
        profile.lostSamples = samples.lostCount
        profile.stacks = samples.stacks.map {
            NodeProfile.Stack(
                thread: $0.thread,
                backtrace: $0.frames.joined(separator: " "),
                samples: $0.count
            )
        }
    }
}
