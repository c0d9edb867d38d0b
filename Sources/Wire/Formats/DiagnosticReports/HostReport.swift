/// A node's process, disk, certificates and listeners.
public struct HostReport: Codable, Sendable, Equatable {
    public var version = ""

    /// The highest feature level that the version supports.
    public var supportedLevel = 0

    /// The node's wall clock.
    public var timeMs: Int64 = 0
    public var uptimeMs: Int64 = 0
    public var shards = 1
    public var fsync = FsyncReport()

    /// Nil if the file system cannot be measured, or reports no size.
    public var disk: DiskReport?

    /// `normal`, `low` or `exhausted`, as docs/operations/recovery.md#disk-full describes.
    public var diskPressure = "normal"

    /// Whether a journal write has failed for lack of space, so that all writes are rejected.
    public var storageFull = false
    public var damagedGroups = 0

    /// Nil if they cannot be counted, which itself takes a descriptor.
    public var openFiles: UInt64?
    public var openFilesLimit: UInt64?
    public var memoryBytes: UInt64?
    public var memoryLimitBytes: UInt64?

    /// Nil if the node has no budget for keys.
    public var keyMemory: KeyMemoryReport?

    /// What the budgets that reject or delay clients hold.
    public var memoryUses: [MemoryUseReport] = []
    public var certificates: [CertificateReport] = []
    public var listeners: [ListenerReport] = []

    /// Whether the cluster requires authentication, according to this node's metadata.
    public var requiresAuthentication = false

    /// Whether the keyspace `default` has etcd's own authentication enabled.
    public var hasEtcdAuthentication = false

    /// Whether automatic deletion is paused for the cluster or any topic.
    public var deletionPaused = false

    public init() {}
}

/// A node's memory budget for keys.
public struct KeyMemoryReport: Codable, Sendable, Equatable {
    public var usedBytes: UInt64
    public var limitBytes: UInt64

    /// The tenant that holds the most, what it holds, and what it may hold now.
    public var tenant = ""
    public var tenantBytes: UInt64 = 0
    public var tenantLimitBytes: UInt64 = 0

    public init(usedBytes: UInt64, limitBytes: UInt64) {
        self.usedBytes = usedBytes
        self.limitBytes = limitBytes
    }
}

/// The durations of recent syncs in microseconds, which are all zero if there were none.
public struct FsyncReport: Codable, Sendable, Equatable {
    public var count: UInt64
    public var medianUs: UInt64
    public var p99Us: UInt64
    public var maxUs: UInt64

    /// How long the oldest journal write that has not finished has taken so far.
    public var pendingUs: UInt64

    public init(
        count: UInt64 = 0,
        medianUs: UInt64 = 0,
        p99Us: UInt64 = 0,
        maxUs: UInt64 = 0,
        pendingUs: UInt64 = 0
    ) {
        self.count = count
        self.medianUs = medianUs
        self.p99Us = p99Us
        self.maxUs = maxUs
        self.pendingUs = pendingUs
    }
}

/// The file system of a data directory.
public struct DiskReport: Codable, Sendable, Equatable {
    public var totalBytes: UInt64
    public var freeBytes: UInt64

    /// The free space that topics may not use.
    public var reserveBytes: UInt64

    public init(totalBytes: UInt64, freeBytes: UInt64, reserveBytes: UInt64) {
        self.totalBytes = totalBytes
        self.freeBytes = freeBytes
        self.reserveBytes = reserveBytes
    }
}

/// The validity of a certificate or CA file that a node uses.
public struct CertificateReport: Codable, Sendable, Equatable {
    public var file: String
    public var notBeforeMs: Int64
    public var notAfterMs: Int64

    public init(file: String, notBeforeMs: Int64, notAfterMs: Int64) {
        self.file = file
        self.notBeforeMs = notBeforeMs
        self.notAfterMs = notAfterMs
    }
}

/// A port that a node listens on.
public struct ListenerReport: Codable, Sendable, Equatable {
    /// `etcd`, `kafka`, `http` or `peer`.
    public var service: String
    public var address: String
    public var loopback: Bool
    public var tls: Bool

    /// Whether the listener itself requires a password or a client certificate of other hosts.
    public var authenticates: Bool

    /// The address that clients are told; nil for the peer port.
    public var advertised: String?

    public init(service: String, address: String, loopback: Bool, tls: Bool, authenticates: Bool) {
        self.service = service
        self.address = address
        self.loopback = loopback
        self.tls = tls
        self.authenticates = authenticates
    }
}
