internal import MartletClientCore
internal import MartletModel

/// A run of one leader's writes to a partition of the store (docs/design/durable.md).
struct PartitionEpoch: Equatable {
    /// Its first revision, big-endian, and a random ID.
    static let byteCount: Int = 16

    let bytes: ByteSlice

    var start: Int64 { bytes.leadingRevision }

    /// Those of a partition, oldest first.
    static func all(on client: any KeyspaceAPI) async throws -> [PartitionEpoch] {
        let request = RangeRequest(key: "h", rangeEnd: "i", keysOnly: true)
        return try await client.range(request).kvs.map {
            PartitionEpoch(bytes: $0.key[1..<$0.key.count])
        }
    }

    /// Whether a history has passed through a copy's revision; nil if its epochs do not reach back that far.
    static func history(
        _ epochs: [PartitionEpoch],
        continues copied: [PartitionEpoch],
        at revision: Int64
    ) -> Bool? {
        if let epoch = epochs.last(where: { $0.start <= revision }) {
            return copied.contains(epoch)
        }
        return copied.isEmpty && epochs.first?.start == revision + 1 ? true : nil
    }
}

/// Decides whether a partition of the store continues the history that its copy has.
///
/// Both sides may change meanwhile, and neither can be read at a former revision.
struct PartitionCheck {
    let source: any KeyspaceAPI
    let target: KeyspaceTarget

    private var revision: Int64 { target.checkpoint.revision }

    /// Throws `MirrorError` if the histories have diverged, or if that is unknown and not accepted.
    func compareEpochs(acceptsUnknown: Bool) async throws {
        guard target.hasHistory else { return }
        let copied: [PartitionEpoch] = try await PartitionEpoch.all(on: target.client)
        let epochs: [PartitionEpoch] = try await PartitionEpoch.all(on: source)
        if let continues = PartitionEpoch.history(epochs, continues: copied, at: revision) {
            guard continues else { throw MirrorError.keyspaceRewound }
        } else if !acceptsUnknown, try await source.currentHeader().revision != revision {
            throw MirrorError.storeUnverified
        }
    }

    /// Throws `MirrorError` unless the copy has each row that the source has not written since.
    func compareRows() async throws {
        guard target.hasHistory else { return }
        var originals = KeyCursor(client: source, revision: 0)
        var copies = KeyCursor(client: target.client, revision: 0)
        var hasOwnRows: Bool = false
        while let (original, copy) = try await KeyCursor.nextPair(&originals, &copies) {
            guard let original else {
                hasOwnRows = true
                continue
            }
            guard original != copy, original.modRevision <= revision, !original.key.isWatchRow
            else { continue }
            // A running mirror may have copied a change that followed the source's page.
            let request = RangeRequest(key: original.key, keysOnly: true)
            if try await source.range(request).kvs.first?.modRevision == original.modRevision {
                throw MirrorError.keyspaceRewound
            }
        }
        if hasOwnRows, try await source.currentHeader().revision == revision {
            throw MirrorError.keyspaceRewound
        }
    }
}

extension KeyspaceTarget {
    /// Whether a copy that keeps revisions has any writes; without, a staged snapshot makes it reject reads.
    var hasHistory: Bool { checkpoint.isWhole && checkpoint.revision > 1 }
}

extension KeyspaceAPI {
    /// The revision that a copy of this keyspace needs.
    ///
    /// Any later ones of a partition have only removed what had expired, or changed what no client sees.
    func neededRevision(of name: String) async throws -> Int64 {
        guard name.isPartitionName else { return try await currentHeader().revision }
        let response: RangeResponse = try await range(RangeRequest(key: "q"))
        guard let head = response.header?.revision, head.isPosition else {
            throw ClientError.invalidResponse("invalid header")
        }
        guard let quiet = response.kvs.first, quiet.modRevision == head,
            (1..<max(1, head)).contains(quiet.value.leadingRevision)
        else { return head }
        return quiet.value.leadingRevision
    }
}

extension ByteSlice {
    /// Whether a partition's row registers a `WATCH`, which belongs to a connection to the source.
    var isWatchRow: Bool { !isEmpty && self[0] == UInt8(ascii: "x") }

    fileprivate var leadingRevision: Int64 {
        array.prefix(8).reduce(0) { (number: Int64, byte: UInt8) in number &<< 8 | Int64(byte) }
    }
}

extension MirrorError {
    static let storeUnverified = MirrorError.blocked(
        "the source's history does not reach back to the copy of the store, so a restore or a rollback cannot be "
            + "ruled out: if there was none, run the mirror with --resync-keyspaces; otherwise promote the copy"
    )

    private static let storeRewound = MirrorError.blocked(
        "the source has lost revisions that are copied, as after a restore or a recovery: promote the copy to keep "
            + "it; to follow the source instead, drop __martlet_cache on the target, and drop and purge the "
            + "partitions that 'keyspace list --partitions' shows there"
    )

    /// The error with advice that suits the copy: the store cannot be copied to another keyspace.
    func advising(copy name: String) -> MirrorError {
        let isStore: Bool = name == StoreCopier.rulesName || name.isPartitionName
        return isStore && (self == .keyspaceRewound || self == .keyspaceReplaced)
            ? .storeRewound : self
    }
}
