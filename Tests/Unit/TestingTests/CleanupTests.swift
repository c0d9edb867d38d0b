import FoundationEssentials
import Logging
import MartletTesting
import Testing

struct CleanupTests {
    /// What a cluster could leave behind in its process.
    private struct Footprint: Equatable {
        let descriptors: [String]
        let threads: [String]
        let signals: [String]

        init() throws {
            let files = FileManager.default
            func read(_ path: String) -> String {
                (try? String(contentsOfFile: path, encoding: .utf8)) ?? ""
            }
            descriptors = try files.contentsOfDirectory(atPath: "/proc/self/fd")
                .compactMap { try? files.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)") }
                .sorted()
            // Dispatch's threads come and go, and have the name of the process or of their last queue.
            let ownName = read("/proc/self/comm")
            threads = try files.contentsOfDirectory(atPath: "/proc/self/task")
                .map { read("/proc/self/task/\($0)/comm") }
                .filter { $0 != ownName && !$0.hasPrefix("DispatchWorker") && !$0.contains("qos") }
                .sorted()
            signals = read("/proc/self/status").split(separator: "\n")
                .filter { $0.hasPrefix("SigCgt") || $0.hasPrefix("SigIgn") }.map(String.init)
        }
    }

    /// It runs in a process of its own, because other tests open files and start threads too.
    @Test(.ownCluster)
    func clustersLeaveNothingBehind() async {
        await #expect(processExitsWith: .success) { try await CleanupTests.runClusters() }
    }

    private static func runClusters() async throws {
        // The first client starts NIO's shared event loops, which last as long as the process.
        try await TestCluster.withCluster { _ in }
        let before = try Footprint()
        try #require(before.signals.count == 2)
        #expect(!before.descriptors.contains { $0.contains("martlet-test-") })
        #expect(!before.threads.contains { $0.hasPrefix("journal") })

        try await TestCluster.withCluster(nodeCount: 3, settings: ["shards": "2"]) { cluster in
            #expect(try Footprint().threads.contains { $0.hasPrefix("journal") })
            #expect(try Footprint().signals == before.signals)
            let node = try await cluster.leader()
            try await node.put("a", "1")
            try await node.createTopic("orders")
            try await cluster.restart(node)
        }
        let missingKey = ["encryption-key-file": "/nonexistent"]
        #expect(
            await failure { _ = try await TestCluster.start(settings: missingKey) } == .cannotStart
        )

        try? await TestCluster.waitUntil("the last connections to close", timeout: .seconds(20)) {
            try Footprint() == before
        }
        let after = try Footprint()
        #expect(after == before, "\(after) was \(before)")
        // This traps if the cluster has bootstrapped the logging system.
        LoggingSystem.bootstrap { StreamLogHandler.standardError(label: $0) }
    }
}
