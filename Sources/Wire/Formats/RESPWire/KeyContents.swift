public import MartletModel

/// The whole value of a key, apart from any way to store it; times are milliseconds since the Unix epoch.
public enum KeyContents: Sendable, Equatable {
    public struct Field: Sendable, Equatable {
        public var name: ByteSlice
        public var value: ByteSlice

        /// Zero if the field does not expire.
        public var expiresAt: Int64

        public init(_ name: ByteSlice, _ value: ByteSlice, expiresAt: Int64 = 0) {
            (self.name, self.value, self.expiresAt) = (name, value, expiresAt)
        }
    }

    public struct Member: Sendable, Equatable {
        public var name: ByteSlice
        public var score: Double

        public init(_ name: ByteSlice, score: Double) { (self.name, self.score) = (name, score) }
    }

    case string(ByteSlice)
    case list([ByteSlice])
    case set([ByteSlice])
    case zset([Member])
    case hash([Field])
    case stream(StreamContents)
}

/// The ID of an entry of a stream.
public struct StreamEntryID: Sendable, Hashable, Comparable {
    public var milliseconds: UInt64
    public var sequence: UInt64

    public init(_ milliseconds: UInt64 = 0, _ sequence: UInt64 = 0) {
        (self.milliseconds, self.sequence) = (milliseconds, sequence)
    }

    public var text: String { "\(milliseconds)-\(sequence)" }

    public static func < (left: StreamEntryID, right: StreamEntryID) -> Bool {
        (left.milliseconds, left.sequence) < (right.milliseconds, right.sequence)
    }
}

/// A stream with its consumer groups.
public struct StreamContents: Sendable, Equatable {
    public struct Entry: Sendable, Equatable {
        public var id: StreamEntryID

        /// Names and values in turn.
        public var fields: [ByteSlice]

        public init(_ id: StreamEntryID, fields: [ByteSlice]) {
            (self.id, self.fields) = (id, fields)
        }
    }

    /// An entry that a consumer has got and not acknowledged.
    public struct Delivery: Sendable, Equatable {
        public var id: StreamEntryID
        public var time: Int64
        public var count: UInt64

        public init(_ id: StreamEntryID, time: Int64, count: UInt64) {
            (self.id, self.time, self.count) = (id, time, count)
        }
    }

    public struct Consumer: Sendable, Equatable {
        public var name: ByteSlice
        public var seenAt: Int64 = 0

        /// When it last got an entry, or -1.
        public var activeAt: Int64 = -1
        public var pending: [Delivery] = []

        public init(_ name: ByteSlice) { self.name = name }
    }

    public struct Group: Sendable, Equatable {
        public var name: ByteSlice
        public var lastDelivered = StreamEntryID()

        /// Nil if it is unknown.
        public var entriesRead: Int64?
        public var consumers: [Consumer] = []

        public init(_ name: ByteSlice) { self.name = name }
    }

    /// In the order of their IDs.
    public var entries: [Entry] = []
    public var lastID = StreamEntryID()
    public var maxDeletedID = StreamEntryID()
    public var entriesAdded: UInt64 = 0
    public var groups: [Group] = []

    public init() {}
}
