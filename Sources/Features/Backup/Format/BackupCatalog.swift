public import FoundationEssentials

/// A backup's resources, and the chunks that hold their data; it is encrypted like the chunks.
///
/// The property names are the stored format, with `CatalogLine`. Names are relative to their tenant.
public struct BackupCatalog: Codable, Sendable, Equatable {
    public var requiresAuthentication = false

    /// The cluster settings that differ from their defaults.
    public var settings: [String: String] = [:]
    public var tenants: [Tenant] = []

    public init() {}

    public struct Tenant: Codable, Sendable, Equatable {
        public var name: String
        public var isSuspended = false
        public var admins: [String] = []
        public var regions: [String] = []

        /// Limits by user and quota name; the user is empty for the whole tenant, or `*` for each user.
        public var quotas: [String: [String: UInt64]] = [:]

        /// Nil if there are none.
        public var clientQuotas: [ClientQuota]?
        public var acls: [ACL] = []
        public var users: [String: [Credential]] = [:]

        /// Both are nil if there are none.
        public var userGroups: [UserGroup]?
        public var revocations: [Revocation]?
        public var groupSettings: [String: [String: String]] = [:]

        /// The settings of groups whose IDs are canonically equivalent to a key of `groupSettings`, which
        /// a dictionary would merge; each element has one group.
        ///
        /// Nil if there are none.
        public var lookalikeGroupSettings: [[String: [String: String]]]?
        public var groups: [Group] = []

        /// The start offsets of share groups; nil if there are none, as in older backups.
        public var shareGroups: [Group]?
        public var keyspaces: [Keyspace] = []
        public var topics: [Topic] = []

        /// The rules in the cache's keyspace whose partitions are among `keyspaces`; nil if none.
        public var durablePrefixes: [CacheRule]?

        /// The resources that are left out, such as `topic acme/orders`; nil if none.
        public var omitted: [String]?

        /// Why some of `omitted` could not be read; the others were being restored or imported.
        public var unavailable: [String: String]?

        /// Why the cut lacks a coordinator, so that transactions may be split and groups missing.
        public var inconsistency: String?

        public init(name: String) { self.name = name }
    }

    /// The limits of a Kafka client ID by quota name; an empty user or client is the default one.
    public struct ClientQuota: Codable, Sendable, Equatable {
        public var user: String?
        public var client: String
        public var limits: [String: UInt64]

        public init(user: String?, client: String, limits: [String: UInt64]) {
            self.user = user
            self.client = client
            self.limits = limits
        }
    }

    public struct UserGroup: Codable, Sendable, Equatable {
        public var name: String
        public var members: [String]

        public init(name: String, members: [String]) {
            self.name = name
            self.members = members
        }
    }

    public struct Revocation: Codable, Sendable, Equatable {
        public var id: String
        public var revokedAt: Int64
        public var user: String?
        public var coversEarlier: Bool

        public init(id: String, revokedAt: Int64, user: String?, coversEarlier: Bool) {
            self.id = id
            self.revokedAt = revokedAt
            self.user = user
            self.coversEarlier = coversEarlier
        }
    }

    public struct ACL: Codable, Sendable, Equatable {
        var type: String
        var name: String
        var isPrefix: Bool
        var user: String
        var host: String
        var operation: String
        var isDeny: Bool
    }

    /// What a cluster keeps of a SCRAM password.
    public struct Credential: Codable, Sendable, Equatable {
        var mechanism: UInt32
        var iterations: UInt32
        var salt: Data
        var storedKey: Data
        var serverKey: Data
    }

    public struct Group: Codable, Sendable, Equatable {
        public var id: Data
        public var offsets: [GroupOffset]

        public init(id: Data, offsets: [GroupOffset]) {
            self.id = id
            self.offsets = offsets
        }
    }

    public struct GroupOffset: Codable, Sendable, Equatable {
        public var topic: String
        public var partition: Int32
        public var offset: Int64
        public var metadata: Data

        public init(topic: String, partition: Int32, offset: Int64, metadata: Data) {
            self.topic = topic
            self.partition = partition
            self.offset = offset
            self.metadata = metadata
        }
    }

    public struct Keyspace: Codable, Sendable, Equatable {
        public var name: String
        public var replicas: Int?
        public var regions: [String] = []
        public var leaderRegion: String?

        /// `KeyspaceJoiner` turns them into a file of `martlet snapshot save`.
        public var chunks: [Chunk] = []

        /// Nil if the chunks are that file's bytes.
        ///
        /// Otherwise they hold its header, users and leases as length-prefixed parts, and then runs.
        var isSplit: Bool?

        public init(name: String) { self.name = name }
    }

    public struct Topic: Codable, Sendable, Equatable {
        public var name: String

        /// Kafka's topic ID, which differs for a topic that was deleted and created again.
        public var id: String
        public var replicas: Int?
        public var settings: [String: String] = [:]
        public var partitions: [Partition] = []

        public init(name: String, id: String) {
            self.name = name
            self.id = id
        }
    }

    /// The committed records in `start..<end`; offsets that are in no chunk are gaps.
    public struct Partition: Codable, Sendable, Equatable {
        public var start: Int64
        public var end: Int64

        /// The records before this offset will never change, so the next backup need not read them.
        var stableEnd: Int64

        /// Each is a sequence of Kafka record batches without producer IDs.
        public var chunks: [Chunk]

        /// When the records were appended: the spans of an `AppendTimeline`; nil in older backups.
        var timeline: Data?

        /// Compaction may have removed records before this offset; nil if it has not run.
        var compactedEnd: Int64?

        /// Set only in the plan of a restore to a time.
        var limit: TimeLimit?
    }

    /// The start of a second since 1970, and the offset that a partition had reached by then.
    struct TimeLimit: Codable, Sendable, Equatable {
        var second: Int64
        var offset: Int64

        /// Whether the backup has a transaction in the partition that committed later.
        var dropsTransactions = false
    }

    public struct Chunk: Codable, Sendable, Equatable {
        var object: String

        /// The offset, or a snapshot's byte position, at which the next chunk begins.
        ///
        /// For a run, the revision of its last version.
        public var end: Int64

        /// The SHA-256 of the plaintext, if later backups must compare it to share the chunk.
        var digest: String?

        /// Nil for a snapshot, and in older backups.
        var lastBatch: BatchMark?
        var run: VersionRun?

        var objects: [String] { [object] + (run.map { [$0.digests] } ?? []) }
    }

    /// Describes a chunk that holds versions of keys in position order.
    struct VersionRun: Codable, Sendable, Equatable {
        /// With the chunk's `end`, the position of its last version.
        var lastSub: Int64

        /// The object with the SHA-256 of each version, which only the next backup needs.
        var digests: String

        /// A bit for each version, lowest first, that is set if this backup includes it; nil if all are.
        var retained: Data?

        /// When the first backup that left out one of the versions began, in milliseconds since 1970.
        var partialSince: Int64?
    }

    /// What tells a record batch from another one at the same offset.
    struct BatchMark: Codable, Sendable, Equatable {
        var offset: Int64
        var checksum: UInt32
    }

    var chunks: [Chunk] {
        tenants.flatMap { tenant in
            tenant.keyspaces.flatMap(\.chunks)
                + tenant.topics.flatMap(\.partitions).flatMap(\.chunks)
        }
    }
}
