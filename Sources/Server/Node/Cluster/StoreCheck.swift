internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletRemote

/// Checks that a joining node has the object store of the members, which describe theirs in marks.
///
/// A location proves nothing: the same path can be on each node's own disk, and one store can have several
/// names. Once the cluster has tiered records, the node must therefore find the store's ID in its own.
/// Before that, differing locations are taken for a mistake, and `SharedStoreProbe` guards the first upload.
struct StoreCheck {
    /// How all marks begin; each has the syntax of an open Kafka listener with a name of up to 80 bytes.
    static let prefix: String = "/store-"

    /// Followed by `NAMESPACE/ID`, where the ID is empty while only node markers identify the store.
    private static let identityPrefix: String = prefix + "id/"
    private static let suffix: String = "=none"
    private static let fix: String = "give it the --object-store settings of the other nodes"

    private let marks: [String]

    /// `marks` may include the members' other settings.
    init(marks: [String]) { self.marks = marks.filter { $0.hasPrefix(Self.prefix) } }

    /// What a member says about its store; nothing if that is the default one, which no peer can need.
    static func marks(of node: NodeConfiguration, in image: MetadataImage) -> [String] {
        guard let location = locationMark(of: node) else { return [] }
        guard image.hasTieredStore,
            let namespace = image.clusterSetting(ClusterConfigChange.remoteNamespaceSetting)
        else { return [location] }
        let id: String = image.clusterSetting(InternalSetting.remoteStoreID) ?? ""
        return ["\(identityPrefix)\(namespace)/\(id)\(suffix)"]
    }

    private static func locationMark(of node: NodeConfiguration) -> String? {
        let location: String
        switch node.objectStore {
        case .embedded: return nil
        case .directory(let path): location = path.split(separator: "/").joined(separator: "/")
        case .bucket(let bucket): location = "\(bucket.root)/\(bucket.prefix)"
        }
        return "\(prefix)\(CRC32C.of(ByteSlice(location)))\(suffix)"
    }

    func run(on node: NodeConfiguration) async throws(CLIError) {
        guard !marks.isEmpty else { return }
        let failure: String = "this node's object store is not the cluster's"
        let effect: String =
            "it could not serve the tiered records of the partitions that move to it"
        guard let location = Self.locationMark(of: node) else {
            throw CLIError(
                failure: "this node has no object store, but the cluster has one",
                cause: effect,
                fix: Self.fix
            )
        }
        guard let proof else {
            if marks.contains(location) { return }
            throw CLIError(failure: failure, cause: effect, fix: Self.fix)
        }
        if try await Self.hasObject(startingWith: proof, in: node.objectStore.open()) { return }
        throw CLIError(
            failure: failure,
            cause: "the store lacks \(proof), so \(effect)",
            fix: "\(Self.fix); a directory must be a volume that all of them have mounted; "
                + "if they log that tiering is paused, resolve that first"
        )
    }

    /// The start of a key that only the cluster's store has; nil if the cluster has chosen none.
    ///
    /// A member that lags may not know the ID yet, so the longest mark counts.
    private var proof: String? {
        let identities: [String] = marks.filter { $0.hasPrefix(Self.identityPrefix) }
        guard let mark = identities.max(by: { $0.count < $1.count }) else { return nil }
        let names: [Substring] = mark.dropFirst(Self.identityPrefix.count)
            .dropLast(Self.suffix.count).split(separator: "/")
        let keys = RemoteKeys(namespace: String(names.first ?? ""))
        return names.count == 2 ? keys.identity(String(names[1])) : keys.nodes
    }

    private static func hasObject(
        startingWith prefix: String,
        in store: any ObjectStore
    ) async throws(CLIError) -> Bool {
        do {
            var isFound = false
            try await store.forEachObject(prefix: prefix) { _ in isFound = true }
            return isFound
        } catch {
            throw CLIError(
                failure: "cannot tell whether this node's object store is the cluster's",
                cause: "\(error)",
                fix: fix
            )
        }
    }
}
