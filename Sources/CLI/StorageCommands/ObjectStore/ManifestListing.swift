import MartletBytes
import MartletObjectStorage
import MartletTiering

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
    private let timesKey: String

    /// Throws if the listing omits a manifest that exists.
    init(_ keys: RemoteKeys, in store: any ObjectStore) async throws {
        let timesKey = "tiered/\(keys.namespace)/manifest-times"
        let recorded = try await Self.recordedNames(keys, in: store)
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
    }

    private static func recordedNames(
        _ keys: RemoteKeys,
        in store: any ObjectStore
    ) async throws -> [ManifestName] {
        var names: [ManifestName] = []
        try await store.forEachObject(prefix: keys.inventories) { object in
            do throws(ObjectStoreError) {
                let bytes = try await store.get(object.key)
                names += (try? ManifestInventory(decoding: bytes, keys))?.names ?? []
            } catch {
                // It is deleted with its topic.
                guard error.kind == .notFound else { throw error }
            }
        }
        return names
    }

    var latestHistory: String? {
        entries.filter { !$0.name.history.hasSuffix(ManifestName.rollbackSuffix) }
            .max { $0.writtenAt < $1.writtenAt }?.name.history
    }

    func saveTimes(in store: any ObjectStore) async throws {
        let text: String = entries.map { "\($0.writtenAt) \($0.key)\n" }.joined()
        try await store.put(timesKey, ByteSlice(text))
    }
}
