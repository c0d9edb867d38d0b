internal import MartletEnvironment
internal import MartletHost
public import MartletModel
internal import Synchronization

/// A node's data directory: locked, and known to be this node's.
///
/// `node.json` says whose it is. It is written anew at each start with a higher count of starts,
/// which makes whatever this life of the node numbers greater than all before.
public final class DataDirectory: Sendable {
    /// The file system that data directories are on.
    @TaskLocal public static var fileSystem: any DirectoryFiles = SystemDirectoryFiles()

    public let path: String

    /// How many times the node was started on it, this time included.
    public let boots: UInt64

    /// What the cluster was restored from; nil if it began empty.
    public let origin: String?

    /// Which directory it is: a random number from when it was first used.
    public let incarnation: Incarnation

    /// What `note(others:)` was last told, in an earlier start.
    public let others: String?

    /// What the file says; locked while it is written.
    private let identity: Mutex<NodeIdentity>

    /// Nil in a dry run on a copy without the file, which no node can have locked.
    private let lock: (any DirectoryFile)?

    /// Takes the writes of a dry run; nil otherwise.
    let overlay: DiskOverlay?

    private init(
        _ identity: NodeIdentity,
        path: String,
        lock: (any DirectoryFile)?,
        overlay: DiskOverlay? = nil
    ) {
        self.overlay = overlay
        self.path = path
        boots = identity.boots
        incarnation = identity.incarnation
        origin = identity.origin
        others = identity.others
        self.identity = Mutex(identity)
        self.lock = lock
    }

    /// Lets another node open the directory now; nothing may be written to it afterwards.
    public func unlock() { lock?.close() }

    /// Makes the directory if need be, locks it, and checks that it belongs to this node.
    ///
    /// Which cluster's it must be depends on what the directory was restored from, if it was.
    /// `forcesNewCluster` admits a directory that its cluster has refused, unless the setting is a leftover.
    /// `keys` encrypts a new directory, and must match a used one.
    public static func open(
        _ path: String,
        cluster: (_ origin: String?) -> ClusterID,
        node: NodeID,
        name: String,
        peers: String? = nil,
        members: String? = nil,
        kafkaAuth: String? = nil,
        anonymous: String = "",
        shards request: ShardRequest = .automatic(1),
        forcesNewCluster: Bool = false,
        keys: DirectoryKeys? = nil
    ) throws(DataDirectoryError) -> DataDirectory {
        // A directory that a node has already used holds acknowledged data, whatever else is in it.
        if try !isUsed(path), let found = try ForeignData.find(in: path),
            try shards(in: path).isEmpty
        {
            throw .foreign(path, found)
        }
        try make(path)
        if try !isUsed(path) { try checkSize(in: path, shardCount: request.shardCount) }
        let lock = try take("\(path)/lock", in: path)
        do throws(DataDirectoryError) {
            for shard in try shards(in: path) { try checkAccess(to: "\(path)/\(shard)", in: path) }
            let identity = try identify(
                path,
                cluster: cluster,
                node: node,
                name: name,
                peers: peers,
                members: members,
                kafkaAuth: kafkaAuth,
                anonymous: anonymous,
                request: request,
                forcesNewCluster: forcesNewCluster,
                keys: keys
            )
            return DataDirectory(identity, path: path, lock: lock)
        } catch {
            lock.close()
            throw error
        }
    }

    /// Locks another node's used directory, and leaves its `node.json` as it is.
    ///
    /// With `isDryRun`, neither its disks nor its watermarks change a file.
    public static func openCopy(
        _ path: String,
        keys: DirectoryKeys?,
        isDryRun: Bool = false
    ) throws(DataDirectoryError) -> DataDirectory {
        guard let identity = try identity(in: path) else {
            throw .identityMissing("\(path)/node.json")
        }
        try DirectoryKeys.check(keys, against: identity.dataKey, in: path)
        let lacksLock = try !names(in: path).contains("lock")
        let lock = isDryRun && lacksLock ? nil : try take("\(path)/lock", in: path)
        for shard in try shards(in: path) { try checkAccess(to: "\(path)/\(shard)", in: path) }
        return DataDirectory(
            identity,
            path: path,
            lock: lock,
            overlay: isDryRun ? DiskOverlay() : nil
        )
    }

    /// The name of the node that last used the directory.
    public var nodeName: String { identity.withLock { $0.name } }

    /// Writes down where the other members are, for a start that cannot read it in the log.
    ///
    /// Waits for the disk.
    public func note(others: String) throws(DataDirectoryError) {
        try change { $0.others = others }
    }

    /// Records the ports that serve other hosts without a login, and waits for the disk.
    public func note(anonymous: String) throws(DataDirectoryError) {
        try change { $0.anonymous = anonymous }
    }

    /// Whether the home shard has a journal, or the watermarks can tell that it is lost.
    public func hasJournalOrWatermarks() throws(DataDirectoryError) -> Bool {
        let (watermarks, journal) = (
            "\(path)/\(JournalWatermarks.fileName)", "\(path)/shard-0/journal"
        )
        return try Self.checked(in: path) { () throws(FileError) -> Bool in
            if try Self.fileSystem.status(of: watermarks) != nil { return true }
            guard try Self.fileSystem.status(of: journal) != nil else { return false }
            return try !Self.fileSystem.list(journal).isEmpty
        }
    }

    /// Whether the directory has been subject to the founders' check (docs/design/membership.md) since its creation.
    public var isGuarded: Bool { identity.withLock { $0.isGuarded } }

    /// Where the directory's groups are stored.
    public var shards: ShardLayout { identity.withLock { $0.shards } }

    /// Records more shards for the groups above `lastGroup`, and waits for the disk.
    ///
    /// Call it before the new shards' directories are created. A crash then leaves either the old layout,
    /// or the new one with shards that are still empty.
    public func grow(to shardCount: Int, after lastGroup: GroupID) throws(DataDirectoryError) {
        try change { $0.shards = $0.shards.growing(to: shardCount, after: lastGroup) }
    }

    /// The other nodes know of promises that this disk has forgotten: no node starts on it any more.
    ///
    /// Waits for the disk.
    public func refuse(_ reason: String) throws(DataDirectoryError) {
        try change { $0.refusal = String(reason.prefix(SystemLimits.refusalLengthMax)) }
    }

    /// Nil unless `--force-new-cluster` was interrupted, or is still set after it has finished.
    public var forcedStage: ForcedStage? { identity.withLock { $0.forcedStage } }

    /// The other survivors that the recovery of `forcedStage` takes copies from.
    public var mergedNodes: [NodeID] { identity.withLock { $0.merged } }

    /// Where `leaveCluster` puts its report.
    public var forcedReportPath: String { "\(path)/force-new-cluster.txt" }

    /// Saves the report, then makes the node the only member of a cluster with a new ID; waits for the disk.
    ///
    /// Call it before the journals are rewritten, so that a rewritten log never meets the old members.
    public func leaveCluster(
        for cluster: ClusterID,
        merging others: [NodeID] = [],
        report: String
    ) throws(DataDirectoryError) {
        try saveForcedReport(report)
        try change {
            $0.formerClusters = ($0.formerClusters + [$0.cluster]).suffix(
                SystemLimits.formerClustersMax
            )
            $0.cluster = cluster
            // As for a node that joined, the IDs no longer follow from the settings.
            $0.peers = ""
            $0.others = nil
            $0.refusal = nil
            $0.forcedStage = others.isEmpty ? .started : .merging
            $0.merged = others
        }
    }

    /// Records that an interrupted recovery continues with other directories than it began with.
    public func continueLeavingCluster(
        merging others: [NodeID],
        report: String
    ) throws(DataDirectoryError) {
        try saveForcedReport(report)
        try change { ($0.forcedStage, $0.merged) = (.merging, others) }
    }

    private func saveForcedReport(_ report: String) throws(DataDirectoryError) {
        try Self.write(report, to: forcedReportPath, in: path)
        Self.fileSystem.discard("\(forcedReportPath).next")
    }

    /// Records that the journals are rewritten, and waits for the disk.
    public func finishLeavingCluster() throws(DataDirectoryError) {
        try change { $0.forcedStage = .finished }
    }

    private func change(
        _ body: (inout NodeIdentity) -> Void
    ) throws(DataDirectoryError) {
        try identity.withLock { (identity) throws(DataDirectoryError) in
            body(&identity)
            try Self.write(identity.text, to: "\(path)/node.json", in: path)
        }
    }

    /// What the directory records of its node's membership; nil if no node has used it.
    public static func membership(in path: String) throws(DataDirectoryError) -> RecordedMembership?
    {
        guard let identity = try identity(in: path) else { return nil }
        return RecordedMembership(
            cluster: identity.cluster,
            node: identity.node,
            members: identity.members,
            peers: identity.peers,
            others: identity.others,
            origin: identity.origin,
            formerClusters: identity.formerClusters,
            kafkaAuth: identity.kafkaAuth,
            anonymous: identity.anonymous
        )
    }

    /// Whether a node has used the directory.
    public static func isUsed(_ path: String) throws(DataDirectoryError) -> Bool {
        try read("\(path)/node.json", in: path) != nil
    }

    /// Whether a node has started here before, and its journal and snapshots are missing.
    public func hasLostShards() throws(DataDirectoryError) -> Bool {
        guard boots > 1 else { return false }
        return try Self.shards(in: path).isEmpty
    }

    /// What `mkfs` leaves at the root of a file system; only root can read it.
    static let lostAndFound = "lost+found"

    /// Creates the directory and its parents, each durable before anything is put in it.
    ///
    /// The target of a dangling link is not created: it may be on a volume that is not mounted.
    static func make(_ path: String) throws(DataDirectoryError) {
        fileSystem.protect(path, ownedLike: nil)
        // Arguments that are not UTF-8 arrive with replacement characters and name another directory.
        if path.unicodeScalars.contains("\u{FFFD}") {
            let found = try checked(in: path) { () throws(FileError) in
                try fileSystem.status(of: path)
            }
            guard found != nil else { throw .inaccessible(path, .invalidEncoding) }
        }
        try checked(in: path) { () throws(FileError) in
            try fileSystem.createDirectories(path)
        }
    }

    /// The lock ends when the file is closed, or with the process, however that ends.
    static func take(
        _ file: String,
        in path: String
    ) throws(DataDirectoryError) -> any DirectoryFile {
        fileSystem.protect(path, ownedLike: file)
        let lock = try checked(in: path) { () throws(FileError) -> (any DirectoryFile)? in
            let lock = try fileSystem.openOrCreate(file)
            return try lock.lock(waits: false) ? lock : nil
        }
        guard let lock else { throw .locked(path) }
        return lock
    }

    /// Rejects a file system that could never hold a node with this many shards.
    private static func checkSize(in path: String, shardCount: Int) throws(DataDirectoryError) {
        let total = try checked(in: path) { () throws(FileError) -> Int in
            // A directory that cannot be written is the better explanation.
            try fileSystem.checkWritable(path)
            return try fileSystem.totalBytes(at: path)
        }
        // A disk that is merely full is accepted: the node waits for space.
        let needed = shardCount * SystemLimits.newDirectoryBytesMin
        // Some file systems, such as ramfs, report no size.
        guard total > 0, total < needed else { return }
        throw .inaccessible(
            path,
            .tooSmall(totalBytes: total, neededBytes: needed)
        )
    }

    /// Checks that everything at and below `entry` can be read and written.
    ///
    /// Recovery would take a file of another user, or a link to a missing volume, for disk damage.
    private static func checkAccess(to entry: String, in path: String) throws(DataDirectoryError) {
        let kind = try checked(in: path) { () throws(FileError) -> FileStatus.Kind? in
            try fileSystem.checkWritable(entry)
            return try fileSystem.status(of: entry)?.kind
        }
        guard kind == .directory else { return }
        for name in try names(in: entry) where name != lostAndFound {
            try checkAccess(to: "\(entry)/\(name)", in: path)
        }
    }

    private static func shards(in path: String) throws(DataDirectoryError) -> [String] {
        try names(in: path).filter {
            $0.hasPrefix("shard-") && $0.dropFirst(6).allSatisfy(\.isNumber)
        }
    }

    /// Runs calls on the data directory at `path`, and explains a failure.
    static func checked<Value>(
        in path: String,
        _ calls: () throws(FileError) -> Value
    ) throws(DataDirectoryError) -> Value {
        do throws(FileError) {
            return try calls()
        } catch {
            throw .inaccessible(path, PathProblem(error))
        }
    }

    private static func identify(
        _ path: String,
        cluster: (_ origin: String?) -> ClusterID,
        node: NodeID,
        name: String,
        peers: String?,
        members: String?,
        kafkaAuth: String?,
        anonymous: String,
        request: ShardRequest,
        forcesNewCluster: Bool,
        keys: DirectoryKeys?
    ) throws(DataDirectoryError) -> NodeIdentity {
        let file = "\(path)/node.json"
        var identity = NodeIdentity(cluster: cluster(nil), node: node, name: name, boots: 1)
        identity.peers = peers
        identity.kafkaAuth = kafkaAuth
        if let found = try Self.identity(in: path) {
            guard found.cluster == cluster(found.origin) else { throw .otherCluster(path) }
            guard found.node == node else { throw .otherNode(path, name: found.name) }
            if let reason = found.refusal, !forcesNewCluster || found.forcedStage == .finished {
                throw .refused(path, reason: reason)
            }
            try check(found.shards, against: request, in: path)
            try DirectoryKeys.check(keys, against: found.dataKey, in: path)
            identity = found
            identity.name = name
            identity.boots = found.boots + 1
            if !forcesNewCluster, found.forcedStage == .finished { identity.forcedStage = nil }
        } else if try !shards(in: path).isEmpty {
            // Without it nobody knows whose they are, nor how often the node was started.
            throw .identityMissing(file)
        } else {
            try keys?.writeKeyring(in: path)
        }
        identity.anonymous = anonymous
        identity.dataKey = keys?.active
        // A restored directory has only groups of the home shard before its first start.
        if identity.boots == 1 { identity.shards = ShardLayout(shardCount: request.shardCount) }
        identity.record(members: members)
        if identity.incarnation == .unknown {
            identity.incarnation = Incarnation(max(1, Runtime.Generator().next()))
        }
        try write(identity.text, to: file, in: path)
        return identity
    }

    /// Reads `node.json`; nil if no node has used the directory.
    static func identity(in path: String) throws(DataDirectoryError) -> NodeIdentity? {
        let file = "\(path)/node.json"
        guard let text = try read(file, in: path) else { return nil }
        guard let found = NodeIdentity(text) else { throw .malformed(file) }
        guard found.format <= NodeIdentity.formatNewest else {
            throw .newerFormat(path, found: found.format, supported: NodeIdentity.formatNewest)
        }
        return found
    }

    private static func check(
        _ layout: ShardLayout,
        against request: ShardRequest,
        in path: String
    ) throws(DataDirectoryError) {
        if case .exactly(let count) = request, count < layout.shardCount {
            throw .tooFewShards(path, requested: count, recorded: layout.shardCount)
        }
        if case .exactly(let count) = request, count > layout.shardCount {
            try checkSize(in: path, shardCount: count)
        }
        let recorded = (0..<layout.shardCount).map { "shard-\($0)" }
        if let unknown = try shards(in: path).sorted().first(where: { !recorded.contains($0) }) {
            throw .unknownShard("\(path)/\(unknown)", recorded: layout.shardCount)
        }
    }

    static func read(
        _ file: String,
        in path: String
    ) throws(DataDirectoryError) -> String? {
        try checked(in: path) { () throws(FileError) in
            try fileSystem.textIfPresent(file)
        }
    }

    static func names(in path: String) throws(DataDirectoryError) -> [String] {
        try checked(in: path) { () throws(FileError) in try fileSystem.list(path) }
    }

    /// Under another name first, so that a crash leaves the old file or the new one.
    ///
    /// That one has its space since the start before: a node must start also when its disk is full,
    /// to serve reads and to follow.
    static func write(
        _ text: String,
        to file: String,
        in path: String
    ) throws(DataDirectoryError) {
        let next = "\(file).next"
        try checked(in: path) { () throws(FileError) in
            let bytes = [UInt8](text.utf8)
            let replacement = try fileSystem.openOrCreate(next)
            try replacement.write(bytes: bytes, at: 0)
            try replacement.truncate(to: bytes.count)
            try replacement.sync(isDataOnly: false)
            try fileSystem.move(next, to: file)
            try fileSystem.syncDirectory(path)
        }
        // Space for the next start; if there is none now, there may be some by then.
        let spare = try? fileSystem.openOrCreate(next)
        _ = try? spare?.allocate(0..<SystemLimits.identityBytesMax)
    }
}

/// Why a node does not start on a data directory.
public enum DataDirectoryError: Error, Sendable, Equatable {
    case locked(String)
    case otherCluster(String)

    /// It holds another system's data and none of a node.
    case foreign(String, ForeignData)

    /// To be filled, and it holds something.
    case notEmpty(String)
    case otherNode(String, name: String)
    case newerFormat(String, found: UInt64, supported: UInt64)

    /// The node was asked to run fewer shards than the directory has.
    case tooFewShards(String, requested: Int, recorded: Int)

    /// This shard directory is not among those that `node.json` records.
    case unknownShard(String, recorded: Int)

    /// The cluster has refused it for good.
    case refused(String, reason: String)
    case malformed(String)

    /// It holds shards, but not this `node.json`.
    case identityMissing(String)

    /// It is encrypted, and the node has no key.
    case encrypted(String)

    /// It holds unencrypted data, and the node has a key.
    case notEncrypted(String)

    /// The keyring lacks a data key that the node has used.
    case dataKeyMissing(String, id: String)
    case inaccessible(String, PathProblem)
    case unusable(String, reason: String)
}
