internal import MartletModel
internal import MartletOperations
internal import MartletServiceModel

/// One tenant's flag sets, compiled, and an index of their history.
struct FlagView: CountingView {
    /// The current version of a set.
    struct Current: Sendable {
        let name: String
        let modRevision: Int64

        /// Depends on the contents only, so it is the same on every node and after a restore.
        let tag: EntityTag

        /// A failure means that somebody has written to the keyspace directly.
        let decoded: Result<FlagSet, FlagFormatError>

        /// The response to subscribers, which all get it at once.
        let update: [UInt8]

        init(name: String, _ entry: KeyValue) {
            self.name = name
            modRevision = entry.modRevision
            tag = EntityTag(of: entry.value)
            do throws(FlagFormatError) {
                let set = try FlagRecord.decode(entry.value)
                decoded = .success(set)
                update = FlagValue.object(["flag_set": set.json]).json()
            } catch {
                decoded = .failure(error)
                update = []
            }
        }

        func flagSet() throws(APIError) -> FlagSet {
            do throws(FlagFormatError) {
                return try decoded.get()
            } catch {
                throw APIError(
                    .conflict,
                    "the stored flag set \(name) is invalid (\(error)): apply a definition, or roll back"
                )
            }
        }
    }

    struct HistoryEntry: Sendable {
        /// Nil if the record is invalid.
        let version: FlagSetVersion?
        let byteCount: Int
    }

    /// Each revision holds two copies of a definition, which can be 1 MiB together.
    static var historyRevisions: Int64 { 16 }

    /// Without a lineage, the writes to a deleted set leave no trace; a recovery skips far more revisions.
    private static let untracedRevisionsMax: Int64 = 100_000_000

    private(set) var sets: [String: Current] = [:]

    /// By the set's name and the version's number.
    private(set) var history: [String: [Int64: HistoryEntry]] = [:]

    private(set) var lineageEntry: KeyValue?

    var ownRevision: Int64 {
        if let lineageEntry { return lineageEntry.modRevision }
        let newest = sets.values.map(\.modRevision).max() ?? 0
        return min(newest, .max - Self.untracedRevisionsMax) + Self.untracedRevisionsMax
    }
    var highestIdentifier: Int64 { sets.keys.map(lastNumber).max() ?? 0 }

    mutating func put(_ entry: KeyValue) {
        switch FlagRecord.Key(entry.key) {
        case .current(let name): sets[name] = Current(name: name, entry)
        case .version(let name, let number):
            history[name, default: [:]][number] = HistoryEntry(
                version: try? FlagRecord.version(in: entry.value),
                byteCount: entry.value.count
            )
        case nil: if entry.key == Lineage.key { lineageEntry = entry }
        }
    }

    mutating func remove(_ key: ByteSlice) {
        switch FlagRecord.Key(key) {
        case .current(let name): sets.release(name)
        case .version(let name, let number):
            history[name]?.release(number)
            if history[name]?.isEmpty == true { history.release(name) }
        case nil: if key == Lineage.key { lineageEntry = nil }
        }
    }

    /// The highest version number that a set has had; 0 for a new name.
    func lastNumber(of name: String) -> Int64 {
        max((try? sets[name]?.decoded.get())?.version.number ?? 0, history[name]?.keys.max() ?? 0)
    }

    /// The set's history, newest first.
    func versions(of name: String) -> [(key: Int64, value: HistoryEntry)] {
        (history[name] ?? [:]).sorted { $0.key > $1.key }
    }

    /// The newest version that no longer fits in the history once one of `byteCount` bytes is added.
    func newestExpired(of name: String, adding byteCount: Int) -> Int64? {
        var total = byteCount
        for (index, version) in versions(of: name).enumerated() {
            total += version.value.byteCount
            if index + 2 > FlagSetLimits.versionsMax || total > FlagSetLimits.historyBytesMax {
                return version.key
            }
        }
        return nil
    }
}
