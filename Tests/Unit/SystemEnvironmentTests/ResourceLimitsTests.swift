import Foundation
import Testing

@testable import MartletSystemEnvironment

@Suite struct ResourceLimitsTests {
    private static let machine = [
        "/proc/meminfo": "MemTotal:       16777216 kB\nMemFree:  1 kB",
        "/proc/self/status": "Name:\tmartlet\nCpus_allowed_list:\t0-127",
        "/sys/devices/system/cpu/online": "0-7",
    ]

    private static let unified = "30 25 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate"

    /// Reads a tree with these files, on a machine with 16 GiB and 8 CPUs.
    private func limits(_ files: [String: String]) throws -> ResourceLimits {
        let root = FileManager.default.temporaryDirectory.path + "/martlet-limits-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: root) }
        for (path, text) in Self.machine.merging(files, uniquingKeysWith: { $1 }) {
            let file = URL(filePath: root + path)
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(),
                withIntermediateDirectories: true
            )
            try (text + "\n").write(to: file, atomically: false, encoding: .utf8)
        }
        return ResourceLimits(SystemFiles(root: root))
    }

    @Test func withoutCgroupsTheMachineIsTheLimit() throws {
        let found = try limits([:])
        #expect(found.memoryBytes == 16 << 30)
        #expect(!found.isMemoryLimitedByCgroup)
        #expect(found.cpuCount == 8)
    }

    @Test(arguments: [("2", 1), ("0-2,5,7-9", 5), ("3-1", 8), ("", 8)])
    func affinityCountsOnlineCPUs(_ list: String, _ count: Int) throws {
        #expect(try limits(["/proc/self/status": "Cpus_allowed_list:\t\(list)"]).cpuCount == count)
    }

    @Test func theLowestV2LimitOnThePathApplies() throws {
        let found = try limits([
            "/proc/self/mountinfo": Self.unified,
            "/proc/self/cgroup": "0::/pods/pod:1/app",
            "/cg/pods/memory.max": "\(4 << 30)",
            "/cg/pods/cpu.max": "250000 100000",
            "/cg/pods/pod:1/memory.max": "\(1 << 30)",
            "/cg/pods/pod:1/app/memory.max": "max",
            "/cg/pods/pod:1/app/cpu.max": "max 100000",
            "/cg/pods/other/memory.max": "4096",
        ])
        #expect(found.memoryBytes == 1 << 30)
        #expect(found.isMemoryLimitedByCgroup)
        #expect(found.cpuCount == 3)
    }

    @Test func aContainerFindsItsLimitsAtTheMountPoint() throws {
        let found = try limits([
            "/proc/self/mountinfo": Self.unified,
            "/proc/self/cgroup": "0::/",
            "/cg/memory.max": "\(2 << 30)",
            "/cg/memory.high": "\(1 << 30)",
            "/cg/cpu.max": "5000 100000",
        ])
        #expect(found.memoryBytes == 1 << 30)
        #expect(found.cpuCount == 1)
    }

    @Test func v1ControllersHaveTheirOwnMountsAndPaths() throws {
        let found = try limits([
            "/proc/self/mountinfo": """
            \(Self.unified)
            31 25 0:27 /a\\134x2db /v1/the\\040memory rw - cgroup cgroup rw,memory
            32 25 0:28 / /v1/cpu rw - cgroup cgroup rw,cpu,cpuacct
            33 25 0:29 / /v1/cpuset rw - cgroup cgroup rw,cpuset
            """,
            "/proc/self/cgroup": "4:memory:/a\\x2db/c\n3:cpuset:/\n2:cpu,cpuacct:/d/e\n0::/",
            "/v1/the memory/memory.limit_in_bytes": "\(3 << 30)",
            "/v1/the memory/c/memory.limit_in_bytes": "9223372036854771712",
            "/v1/cpu/d/cpu.cfs_quota_us": "200000",
            "/v1/cpu/d/cpu.cfs_period_us": "100000",
            "/v1/cpu/d/e/cpu.cfs_quota_us": "-1",
            "/v1/cpu/d/e/cpu.cfs_period_us": "100000",
        ])
        #expect(found.memoryBytes == 3 << 30)
        #expect(found.cpuCount == 2)
    }

    @Test func v1ReportsAncestorsThatAreNotMounted() throws {
        let found = try limits([
            "/proc/self/mountinfo": "31 25 0:27 /pod/app /m rw - cgroup cgroup rw,memory",
            "/proc/self/cgroup": "4:memory:/pod/app",
            "/m/memory.stat": "cache 0\nhierarchical_memory_limit \(1 << 29)",
        ])
        #expect(found.memoryBytes == 1 << 29)
    }

    @Test(arguments: [("/", "\(64 << 30)"), ("/", "lots"), ("/", "0"), ("/../other", "4096")])
    func limitsThatDoNotApplyAreIgnored(_ path: String, _ limit: String) throws {
        let found = try limits([
            "/proc/self/mountinfo": "garbage\n" + Self.unified,
            "/proc/self/cgroup": "garbage\n0::\(path)",
            "/cg/memory.max": limit,
            "/cg/cpu.max": "100000 0",
        ])
        #expect(found == (try limits([:])))
    }

    @Test func thisProcessHasLimitsWithinThoseOfItsMachine() throws {
        let found = try ResourceLimits.read()
        #expect((1...Int(ProcessInfo.processInfo.physicalMemory)).contains(found.memoryBytes))
        #expect((1...ProcessInfo.processInfo.processorCount).contains(found.cpuCount))
    }
}
