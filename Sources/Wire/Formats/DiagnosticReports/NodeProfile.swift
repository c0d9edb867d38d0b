/// The response to `POST /api/v1/debug-profile`; openapi.yaml describes its fields.
public struct NodeProfile: Codable, Sendable, Equatable {
    public struct Stack: Codable, Sendable, Equatable {
        public var thread: String

        /// Frames separated by spaces, innermost first: `0xADDRESS` in the program's file, or a name.
        public var backtrace: String

        /// In sampling periods.
        public var samples: Int

        public init(thread: String, backtrace: String, samples: Int) {
            self.thread = thread
            self.backtrace = backtrace
            self.samples = samples
        }
    }

    /// The longest profile, which must end before an idle HTTP connection is closed.
    public static let secondsMax = 60

    public var node = ""
    public var buildId: String?
    public var timeMs: Int64 = 0
    public var durationMs: Int64 = 0
    public var periodNs = 0
    public var stacks: [Stack] = []
    public var lostSamples = 0

    /// Both are nil if the node could not report its memory.
    public var residentBytes: UInt64?
    public var memory: [MemoryUseReport]?

    public init() {}
}

/// The memory that a node counts for one subsystem.
public struct MemoryUseReport: Codable, Sendable, Equatable {
    public var subsystem: String
    public var bytes: Int

    public init(subsystem: String, bytes: Int) {
        self.subsystem = subsystem
        self.bytes = bytes
    }
}
