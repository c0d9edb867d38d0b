internal import FoundationEssentials
internal import MartletModel

/// The keys in which a mirror keeps its state in a target keyspace.
enum MirrorKeys {
    static let prefix: ByteSlice = "__martlet_mirror/"

    /// The end of the range of keys with `prefix`.
    static let end: ByteSlice = "__martlet_mirror0"

    /// While it exists, Martlet accepts only transactions whose first operation writes it.
    static let checkpoint: ByteSlice = "__martlet_mirror/checkpoint"

    /// It exists from the first write of a promotion to the last.
    static let fence: ByteSlice = "__martlet_mirror/fence"
}

/// The state of a keyspace's copy, which is written in every transaction that changes the copy.
struct KeyspaceCheckpoint: StoredJSON, Equatable {
    enum Phase: String, Codable, Sendable {
        /// A full copy is in progress, so the keys are a mixture of revisions.
        case copying

        /// The keys are exactly those of the source at `revision`.
        case following

        /// Like `following`, with a part of the next revision, which was too large for one transaction.
        case partial

        /// The mirror is fenced, and leases are being attached.
        case promoting
    }

    /// A recent write of the source, by which a source that was restored from a backup is recognized.
    struct Probe: Codable, Equatable, Sendable {
        var key: Data
        var revision: Int64
    }

    /// The key that replaces the checkpoint at the promotion, and keeps any mirror from starting again.
    static let promotedKey = ByteSlice(MirrorKeys.prefix.text + "promoted")

    var version = 1

    /// The identity and the name of the source keyspace.
    var source: String
    var name: String
    var phase = Phase.copying

    /// The last source revision that is copied completely; 0 before the first.
    var revision: Int64 = 0

    /// The source's latest revision at `time`, in milliseconds since 1970.
    var sourceRevision: Int64 = 0
    var time: Int64 = 0

    /// The target's revision after this write, unless another client has written to it.
    var targetRevision: Int64 = 0
    var probe: Probe?

    /// A revision after which the copy has no value from the source; nil in older checkpoints.
    var lastPut: Int64?

    /// The random identity of a Martlet source, which changes when it is rebuilt or restored.
    var incarnation: String?

    /// The mirror's keyspace rules and topics, by which a report finds those that have no copy yet.
    var patterns: [String]?
    var topics: NameFilter?

    /// Why the mirror cannot continue; the next progress clears it.
    var problem: String?

    /// While a full copy replaces earlier keys, the digest of the source at `sourceRevision`.
    var sourceDigest: String?

    /// True if the copy has the source's revisions; the checkpoint is then stored outside its keys.
    var keepsRevisions: Bool?

    /// The latest source revision of which the copy may have a part.
    var newestRevision: Int64 {
        switch phase {
        case .following, .promoting: revision
        case .partial: revision + 1
        case .copying: max(revision, sourceRevision)
        }
    }

    /// Whether the keys are exactly those of the source at `revision`.
    var isWhole: Bool { phase == .following || phase == .promoting }

    var isValid: Bool { [revision, sourceRevision, time, targetRevision].allSatisfy(\.isPosition) }
}

/// The lease of a copied key.
///
/// Keys have no leases on the target until the promotion, so none can expire.
///
/// It is stored under `key(for:)`, and is valid only if it has the key's modification revision.
struct LeaseMarker: Equatable {
    static let start = ByteSlice(MirrorKeys.prefix.text + "lease/")
    static let end = ByteSlice(MirrorKeys.prefix.text + "lease0")

    let id: Int64
    let seconds: Int64

    static func key(for key: ByteSlice) -> ByteSlice { ByteSlice(start.array + key.array) }

    var encoded: ByteSlice { ByteSlice("\(id) \(seconds)") }

    init(id: Int64, seconds: Int64) {
        self.id = id
        self.seconds = seconds
    }

    init?(decoding bytes: ByteSlice) {
        let numbers = bytes.text.split(separator: " ").map { Int64($0) }
        guard numbers.count == 2, let id = numbers[0], let seconds = numbers[1], id != 0 else {
            return nil
        }
        self.init(id: id, seconds: seconds)
    }
}

extension ByteSlice {
    /// The first key, and as a range end, the end of all keys.
    static let zeroKey = ByteSlice([0])

    var isMirrorKey: Bool { self >= MirrorKeys.prefix && self < MirrorKeys.end }

    /// The smallest key after this one.
    var successor: ByteSlice { ByteSlice(array + [0]) }
}

extension RequestOp {
    static func put(_ key: ByteSlice, _ value: ByteSlice) -> RequestOp {
        RequestOp(request: .requestPut(PutRequest(key: key, value: value)))
    }

    static func delete(_ key: ByteSlice, before end: ByteSlice = .empty) -> RequestOp {
        RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key, rangeEnd: end)))
    }

    static func txn(if compares: [Compare] = [], _ operations: [RequestOp]) -> RequestOp {
        RequestOp(request: .requestTxn(TxnRequest(compare: compares, success: operations)))
    }
}

extension Compare {
    static func modified(_ key: ByteSlice, at revision: Int64) -> Compare {
        Compare(result: .equal, target: .mod, key: key, targetUnion: .modRevision(revision))
    }
}
