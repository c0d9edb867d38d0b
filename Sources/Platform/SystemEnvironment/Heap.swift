internal import MartletCPosix

/// The memory that the process has from the system.
public enum Heap {
    /// Keeps what was freed for what comes next.
    ///
    /// Requests and records come and go by the gigabyte. Left to itself, the allocator gives each larger
    /// one its own pages and gives them back: for the system to fill these with zeros costs several times
    /// what copying the records does.
    public static func keepFreedMemory() { martlet_keep_memory(Limits.freedBytesKept) }

    /// Gives back the free pages that lie between those in use (malloc_trim(3)).
    ///
    /// Whoever allocates meanwhile waits.
    public static func trim() { martlet_trim_memory() }
}
