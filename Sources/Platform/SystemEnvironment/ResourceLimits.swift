internal import Glibc
public import MartletHost

/// The memory and the CPUs that this process may use.
///
/// Each is the least of what the machine has and what the process's control groups allow.
public struct ResourceLimits: Sendable, Equatable {
    /// The usable memory in bytes, without swap.
    public let memoryBytes: Int

    /// Whether a control group allows less memory than the machine has.
    public let isMemoryLimitedByCgroup: Bool

    /// The number of threads that can run at once, at least 1.
    ///
    /// It respects the affinity mask, which includes cpusets, and CPU quotas, which are rounded up.
    public let cpuCount: Int

    /// Reads the limits of the calling process.
    public static func read() throws(FileError) -> ResourceLimits {
        let files = SystemFiles(root: "")
        let limits = ResourceLimits(files)
        if let failure = files.failure { throw failure }
        return limits
    }

    /// A file that is missing or malformed sets no limit.
    init(_ files: SystemFiles) {
        let cgroups = ControlGroups(files)
        let physical = Self.physicalMemory(files)
        memoryBytes = min(physical, cgroups.memoryBytes ?? .max)
        isMemoryLimitedByCgroup = memoryBytes < physical
        cpuCount = max(1, min(Self.allowedCPUs(files), cgroups.cpuCount ?? .max))
    }

    private static func physicalMemory(_ files: SystemFiles) -> Int {
        let kibibytes = files.value(of: "MemTotal:", in: "/proc/meminfo").flatMap { Int($0) }
        if let kibibytes, (1...Int.max >> 10).contains(kibibytes) { return kibibytes << 10 }
        return sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE))
    }

    /// The affinity mask can name CPUs that are offline or not plugged in.
    private static func allowedCPUs(_ files: SystemFiles) -> Int {
        let allowed = cpuList(files.value(of: "Cpus_allowed_list:", in: "/proc/self/status"))
        let online = cpuList(files.words(of: "/sys/devices/system/cpu/online").first)
        if let allowed, let online { return allowed.intersection(online).count }
        return (allowed ?? online)?.count ?? sysconf(Int32(_SC_NPROCESSORS_ONLN))
    }

    /// Parses the list format of cpuset(7), such as `0-3,8`.
    private static func cpuList(_ text: Substring?) -> Set<UInt16>? {
        var cpus: Set<UInt16> = []
        for range in text?.split(separator: ",") ?? [] {
            let bounds = range.split(separator: "-").compactMap { UInt16($0) }
            guard let low = bounds.first, let high = bounds.last, low <= high else { return nil }
            cpus.formUnion(low...high)
        }
        return cpus.isEmpty ? nil : cpus
    }
}

/// Reads the small text files of /proc and /sys; one that this system does not offer is empty.
final class SystemFiles {
    /// The errors with which kernels and sandboxes withhold a file.
    private static let refusals = [EPERM, EINVAL, ENODEV, ENOSYS, EOPNOTSUPP]

    /// The mount table of a large container host has a few megabytes.
    private static let bytesMax = 256 << 20

    /// The prefix of every path; empty except in tests.
    private let root: String

    /// Any other error, after which the results are incomplete.
    private(set) var failure: FileError?

    init(root: String) { self.root = root }

    /// Returns the words of each line.
    func lines(of path: String) -> [[Substring]] {
        text(of: path).split(separator: "\n").map { $0.split(whereSeparator: \.isWhitespace) }
    }

    func words(of path: String) -> [Substring] { lines(of: path).first ?? [] }

    /// Returns the word after `key` on the first line that begins with it.
    func value(of key: Substring, in path: String) -> Substring? {
        lines(of: path).first { $0.first == key }?.dropFirst().first
    }

    func text(of path: String) -> String {
        do throws(FileError) {
            let bytes = try FileSystem.read(root + path, bytesMax: Self.bytesMax)
            return String(decoding: bytes, as: UTF8.self)
        } catch {
            if !error.isUnreachable, !Self.refusals.contains(error.code) { failure = error }
            return ""
        }
    }
}
