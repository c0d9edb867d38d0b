import MartletModel
import MartletNodeRuntime
import MartletRemote

/// One cluster's manifests, with the times at which its nodes wrote them.
///
/// Those times tell the current history from former ones. A rewrap changes an object's own time, so it
/// first saves them as lines `MILLISECONDS KEY`.
struct ManifestListing {
    struct Entry {
        let key: String
        let name: ManifestName
        let writtenAt: Int64
    }

    let entries: [Entry]

    /// The histories that the partitions' inventories name, even if their manifests are gone.
    let recordedHistories: Set<String>

    /// The keys of recorded manifests that are gone without having been replaced or released.
    private(set) var missing: [String] = []

    /// The keys of the inventories that cannot be decoded.
    let damagedInventories: [String]
    private let inventories: [[ManifestName]]
    let timesKey: String

    /// Throws if the listing omits a manifest that exists.
    init(_ keys: RemoteKeys, in store: any ObjectStore) async throws {
        let timesKey = "tiered/\(keys.namespace)/manifest-times"
        let (inventories, damaged) = try await Self.readInventories(keys, in: store)
        let recorded = inventories.flatMap { $0 }
        var objects: [ObjectInfo] = []
        try await store.forEachObject(prefix: keys.manifests) { objects.append($0) }
        let unlisted = Set(recorded.map { keys.key(of: $0) }).subtracting(objects.map(\.key))
        for key in unlisted where try await store.head(key) != nil {
            throw ObjectStoreError(
                .unavailable,
                "a listing of \(store.location) omits \(key), which exists",
                fix: "check the store and its mounts, and try again"
            )
        }
        recordedHistories = Set(recorded.map(\.history))
        self.inventories = inventories
        damagedInventories = damaged
        var saved: [String: Int64] = [:]
        if try await store.head(timesKey) != nil {
            for line in try await store.get(timesKey).text.split(separator: "\n") {
                let fields = line.split(separator: " ", maxSplits: 1)
                if fields.count == 2 { saved[String(fields[1])] = Int64(fields[0]) }
            }
        }
        self.timesKey = timesKey
        entries = objects.compactMap { object -> Entry? in
            let time = saved[object.key] ?? object.modifiedMilliseconds
            return keys.manifestName(object.key).map {
                Entry(key: object.key, name: $0, writtenAt: time)
            }
        }
        let existing = Dictionary(grouping: entries.map(\.name), by: \.group)
        let current = latestHistory
        for name in recorded where unlisted.contains(keys.key(of: name)) {
            switch name.absence(among: existing[name.group] ?? [], currentHistory: current) {
            case .replaced: continue
            case .missing: break
            case .missingUnlessReleased:
                if try await store.head(keys.releaseMarker(of: name.history)) != nil { continue }
            }
            missing.append(keys.key(of: name))
        }
    }

    private static func readInventories(
        _ keys: RemoteKeys,
        in store: any ObjectStore
    ) async throws -> (readable: [[ManifestName]], damaged: [String]) {
        var (readable, damaged) = ([[ManifestName]](), [String]())
        try await store.forEachObject(prefix: keys.inventories) { object in
            do throws(ObjectStoreError) {
                let bytes = try await store.get(object.key)
                if let inventory = try? ManifestInventory(decoding: bytes, keys) {
                    readable.append(inventory.names)
                } else {
                    damaged.append(object.key)
                }
            } catch {
                // It is deleted with its topic.
                guard error.kind == .notFound else { throw error }
            }
        }
        return (readable, damaged)
    }

    var latestHistory: String? {
        entries.filter { !$0.name.history.hasSuffix(ManifestName.rollbackSuffix) }
            .max { $0.writtenAt < $1.writtenAt }?.name.history
    }

    /// Whether another history is known to have followed this one.
    func isFormer(_ history: String) -> Bool {
        if history.hasSuffix(ManifestName.rollbackSuffix) { return true }
        guard let latest = latestHistory, latest != history else { return false }
        if entries.contains(where: { $0.name.history == history }) { return true }
        // A leader records its own manifest last, after those of the histories before it.
        return !inventories.contains { names in
            names.last?.history == history && names.contains { $0.history == latest }
        }
    }

    func saveTimes(in store: any ObjectStore) async throws {
        let text: String = entries.map { "\($0.writtenAt) \($0.key)\n" }.joined()
        try await store.put(timesKey, ByteSlice(text))
    }
}
