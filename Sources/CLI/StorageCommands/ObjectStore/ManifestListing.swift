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
    private let timesKey: String

    init(_ keys: RemoteKeys, in store: any ObjectStore) async throws {
        let timesKey = "tiered/\(keys.namespace)/manifest-times"
        var objects: [ObjectInfo] = []
        try await store.forEachObject(prefix: keys.manifests) { objects.append($0) }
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

    var latestHistory: String? {
        entries.filter { !$0.name.history.hasSuffix(ManifestName.rollbackSuffix) }
            .max { $0.writtenAt < $1.writtenAt }?.name.history
    }

    func saveTimes(in store: any ObjectStore) async throws {
        let text: String = entries.map { "\($0.writtenAt) \($0.key)\n" }.joined()
        try await store.put(timesKey, ByteSlice(text))
    }
}
