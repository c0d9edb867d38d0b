import MartletNode
import MartletNodeSettings
import MartletSystemEnvironment

extension MemoryLimit {
    /// The process's cgroup limit, or else the machine's memory.
    static func ofThisProcess() throws(CLIError) -> MemoryLimit {
        let limits = try ResourceLimits.ofThisProcess()
        return MemoryLimit(
            bytes: limits.memoryBytes,
            source: limits.isMemoryLimitedByCgroup ? .cgroup : .physical
        )
    }
}
