import MartletNodeSettings
import MartletSystemEnvironment

extension MemoryLimit {
    /// The process's cgroup limit, or else the machine's memory.
    static var ofThisProcess: MemoryLimit {
        let limits = ResourceLimits.read()
        return MemoryLimit(
            bytes: limits.memoryBytes,
            source: limits.isMemoryLimitedByCgroup ? .cgroup : .physical
        )
    }
}
