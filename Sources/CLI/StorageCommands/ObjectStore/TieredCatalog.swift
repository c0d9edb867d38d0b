import MartletController
import MartletEnvironment
import MartletModel
import MartletNode
import MartletNodeRuntime
import MartletNodeSettings
import MartletRemote
import MartletStreams

/// The tiered topics in an object store, read from their manifests without a cluster.
struct TieredCatalog {
    /// One topic in one history of one cluster.
    struct Topic {
        let name: String
        let keys: RemoteKeys
        let history: String
        let id: TopicID
        var partitions: [Int: (group: GroupID, manifest: RemoteManifest)] = [:]

        var source: String {
            "\(keys.namespace)/\(history)/\(FileNumber.text(id.high))\(FileNumber.text(id.low))"
        }

        var partitionCount: Int { partitions.values.map(\.manifest.partitionCount).max() ?? 0 }

        var byteCount: Int {
            partitions.values.flatMap(\.manifest.segments).reduce(0) { $0 + $1.byteCount }
        }
    }

    /// Listings of a partition's manifests, which a running leader may replace before they are read.
    private static let attemptsMax = 5

    private let store: any ObjectStore
    private let wrappingKeys: [WrappingKey]
    private var secrets: [ByteSlice: Result<ByteSlice, CLIError>] = [:]
    private var bySource: [String: Topic] = [:]

    /// The segments that have objects, by the keys of their indexes.
    private var stored: Set<String> = []

    /// Whether each segment in a manifest is encrypted.
    private var referenced: [String: Bool] = [:]

    /// Why manifests could not be read.
    private(set) var problems: Set<String> = []

    init(_ store: any ObjectStore, wrappingKeys: [WrappingKey]) async throws {
        self.store = store
        self.wrappingKeys = wrappingKeys
        var folders: [String: RemoteKeys] = [:]
        var isEmpty = true
        try await store.forEachObject(prefix: "tiered/") { object in
            isEmpty = false
            let namespace = object.key.split(separator: "/").dropFirst().first ?? ""
            let keys = RemoteKeys(namespace: String(namespace))
            if let name = keys.manifestName(object.key) {
                folders[keys.manifests(of: name.group)] = keys
            } else if let (group, id) = keys.parse(object.key),
                object.key != keys.garbageMarker(of: id, in: group)
            {
                stored.insert(keys.key(of: id, part: nil, in: group))
            }
        }
        // A wrong path must not pass for a store without plaintext or old keys.
        if isEmpty {
            problems.insert("no cluster has tiered to \(store.location): check its name and mount")
        }
        for (folder, keys) in folders {
            for (name, bytes) in try await manifests(in: folder, keys) {
                do {
                    try await add(try StoredManifest(bytes), name, keys)
                    continue
                } catch let error as CLIError {
                    problems.insert("\(error.failure): \(error.cause): \(error.fix)")
                } catch {
                    problems.insert("\(keys.key(of: name)) is damaged: \(error)")
                }
                forgetManifest(replacedBy: name, keys)
            }
        }
    }

    var topics: [Topic] {
        let all = bySource.values.map { topic in
            guard topic.history.hasSuffix(ManifestName.rollbackSuffix) else { return topic }
            // A rollback sets aside only the manifests of partitions that lost something.
            let history = String(topic.history.dropLast(ManifestName.rollbackSuffix.count))
            let current = Topic(name: topic.name, keys: topic.keys, history: history, id: topic.id)
            var whole = topic
            whole.partitions.merge(bySource[current.source]?.partitions ?? [:]) { own, _ in own }
            return whole
        }
        return all.filter { !$0.partitions.isEmpty }.sorted {
            ($0.name, $0.source) < ($1.name, $1.source)
        }
    }

    var unreferencedCount: Int { stored.count { referenced[$0] == nil } }

    /// Counts the segments that are not known to be encrypted, which includes unfinished uploads.
    func unencryptedCount() async -> Int {
        var count = stored.count { referenced[$0] == false }
        for index in stored where referenced[index] == nil {
            let start = try? await store.get(index, range: 0..<RemoteIndex.magic.count)
            if start == nil || start == RemoteIndex.magic { count += 1 }
        }
        return count
    }

    /// An outdated manifest must not pass for a newer one that is unreadable.
    private mutating func forgetManifest(replacedBy name: ManifestName, _ keys: RemoteKeys) {
        for (source, topic) in bySource
        where topic.keys.namespace == keys.namespace && topic.history == name.history {
            for (index, partition) in topic.partitions where partition.group == name.group {
                bySource[source]?.partitions[index] = nil
            }
        }
    }

    /// Oldest first within each history.
    private func manifests(
        in folder: String,
        _ keys: RemoteKeys,
        attempt: Int = 1
    ) async throws -> [(ManifestName, ByteSlice)] {
        var found: [(ManifestName, ByteSlice)] = []
        do {
            try await store.forEachObject(prefix: folder) { object in
                guard let name = keys.manifestName(object.key) else { return }
                found.append((name, try await store.get(object.key)))
            }
        } catch let error as ObjectStoreError
            where error.kind == .notFound && attempt < Self.attemptsMax
        {
            return try await manifests(in: folder, keys, attempt: attempt + 1)
        }
        return found
    }

    private mutating func add(
        _ object: StoredManifest,
        _ name: ManifestName,
        _ keys: RemoteKeys
    ) async throws {
        for (id, isEncrypted) in object.segments {
            referenced[keys.key(of: id, part: nil, in: name.group)] = isEncrypted
        }
        var manifest = try object.open(secret: try await secret(of: object))
        let topic = Topic(
            name: manifest.topic,
            keys: keys,
            history: name.history,
            id: manifest.topicID
        )
        // A leader without encryption leaves the segments' keys in an earlier manifest.
        let earlier =
            bySource[topic.source]?.partitions[manifest.partition]?.manifest.segments ?? []
        let keyed = earlier.filter { $0.encryptionKey != nil }.map { ($0.id, $0) }
        let byID = Dictionary(keyed) { first, _ in first }
        manifest.segments = manifest.segments.map { byID[$0.id] ?? $0 }
        bySource[topic.source, default: topic].partitions[manifest.partition] = (
            name.group, manifest
        )
    }

    private mutating func secret(of object: StoredManifest) async throws -> ByteSlice? {
        guard let wrapped = object.wrappedKey else { return nil }
        if secrets[wrapped] == nil {
            do throws(CLIError) {
                secrets[wrapped] = .success(try await wrappingKeys.unwrapManifestKey(wrapped))
            } catch {
                secrets[wrapped] = .failure(error)
            }
        }
        return try secrets[wrapped]?.get()
    }
}
