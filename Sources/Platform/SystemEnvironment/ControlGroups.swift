/// The limits that cgroup v2 and v1 set for this process (cgroups(7)).
///
/// The limit of every ancestor applies too, so each one that is mounted is read.
struct ControlGroups {
    private struct Mount {
        /// The v1 controllers and other options; nil for the v2 hierarchy.
        var options: [Substring]?

        /// The path components of the group that appears at the mount point.
        var root: [Substring]
        var point: String
    }

    private let files: SystemFiles
    private let mounts: [Mount]

    init(_ files: SystemFiles) {
        self.files = files
        mounts = files.lines(of: "/proc/self/mountinfo").compactMap(Self.mount)
    }

    /// The lowest memory limit in bytes; nil if there is none.
    ///
    /// `memory.high` counts, because the kernel stalls a process that stays above it.
    var memoryBytes: Int? {
        var limits: [Substring?] = []
        for folder in folders(of: nil) {
            limits += ["memory.max", "memory.high"].map { files.words(of: "\(folder)/\($0)").first }
        }
        for folder in folders(of: "memory") {
            limits.append(files.words(of: "\(folder)/memory.limit_in_bytes").first)
            // This one includes the ancestors that a container cannot see.
            limits.append(files.value(of: "hierarchical_memory_limit", in: "\(folder)/memory.stat"))
        }
        return limits.compactMap(Self.positive).min()
    }

    /// The lowest CPU quota, rounded up to whole CPUs; nil if there is none.
    var cpuCount: Int? {
        let quotas =
            folders(of: nil).map { files.words(of: "\($0)/cpu.max") }
            + folders(of: "cpu").map {
                files.words(of: "\($0)/cpu.cfs_quota_us")
                    + files.words(of: "\($0)/cpu.cfs_period_us")
            }
        return quotas.compactMap { words -> Int? in
            guard words.count == 2, let quota = Self.positive(words[0]),
                let period = Self.positive(words[1])
            else { return nil }
            return (quota - 1) / period + 1
        }.min()
    }

    /// `max` and `-1`, which mean no limit, give nil.
    private static func positive(_ word: Substring?) -> Int? {
        word.flatMap { Int($0) }.flatMap { $0 > 0 ? $0 : nil }
    }

    /// Returns the folders of the process's group and its ancestors, for a v1 controller or, if nil, for v2.
    private func folders(of controller: Substring?) -> [String] {
        guard let path = path(of: controller) else { return [] }
        var folders: [String] = []
        for mount in mounts where path.starts(with: mount.root) {
            let isMatch = controller.map { mount.options?.contains($0) ?? false }
            guard isMatch ?? (mount.options == nil) else { continue }
            let below = path.dropFirst(mount.root.count)
            // The process is outside its cgroup namespace: what is mounted is not its ancestor.
            guard !below.contains("..") else { continue }
            folders += (0...below.count).map { depth in
                ([mount.point[...]] + below.prefix(depth)).joined(separator: "/")
            }
        }
        return folders
    }

    /// The lines of /proc/self/cgroup are `hierarchy:controllers:path`; v2 lists no controllers.
    private func path(of controller: Substring?) -> [Substring]? {
        for line in files.text(of: "/proc/self/cgroup").split(separator: "\n") {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { continue }
            let controllers = fields[1].split(separator: ",")
            if controller.map(controllers.contains) ?? controllers.isEmpty {
                return fields[2].split(separator: "/")
            }
        }
        return nil
    }

    /// Parses a line of /proc/self/mountinfo (proc(5)); nil unless it is a cgroup file system.
    private static func mount(_ fields: [Substring]) -> Mount? {
        guard let dash = fields.firstIndex(of: "-"), dash >= 5, fields.count > dash + 3,
            fields[dash + 1] == "cgroup" || fields[dash + 1] == "cgroup2"
        else { return nil }
        return Mount(
            options: fields[dash + 1] == "cgroup" ? fields[dash + 3].split(separator: ",") : nil,
            root: unescape(fields[3]).split(separator: "/"),
            point: unescape(fields[4])
        )
    }

    /// The kernel writes a space or a backslash as a backslash and three octal digits.
    private static func unescape(_ field: Substring) -> String {
        let parts = field.split(separator: "\\", omittingEmptySubsequences: false)
        return parts.dropFirst().reduce(String(parts[0])) { text, part in
            guard let code = UInt8(part.prefix(3), radix: 8) else { return "\(text)\\\(part)" }
            return "\(text)\(Unicode.Scalar(code))\(part.dropFirst(3))"
        }
    }
}
