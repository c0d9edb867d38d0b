internal import MartletController
public import MartletGroups
public import MartletModel
internal import MartletNodeRuntime
public import MartletNodeSettings
public import MartletResources
internal import MartletSystemEnvironment

/// A planned forced recovery of a stopped node from its own and other survivors' directories
/// (docs/design/membership.md).
///
/// The directories stay locked, so that what is carried out is what was planned.
public struct OfflineRecovery {
    private let survivors: SurvivorSet
    private let recovery: ForcedRecovery
    public let plan: LossPlan

    /// Whether an earlier run has finished, so that at most lost partitions remain to be recreated.
    public let isRepeated: Bool

    public var report: RecoveryReport { recovery.report }
    public var reportPath: String { survivors.own.directory.forcedReportPath }

    /// Reads the directories as a start does, which changes no group's contents.
    ///
    /// With `isDryRun`, no file changes, and ``run()`` must not be called.
    public init(
        _ given: NodeConfiguration,
        from paths: [String],
        isDryRun: Bool = false,
        on machine: any NodeMachine = SystemMachine()
    ) async throws(CLIError) {
        let log = given.log.open(node: given.name)
        let recorded = try Self.membership(in: given.dataDirectory)
        var configuration = try given.resuming(recorded)
        configuration.forcesNewCluster = true
        let tls = try CertificateStore(configuration, isDryRun: isDryRun, log: log).peer
        let keys = try await UnlockedKeys.forNode(configuration)
        configuration.shardCount = nil
        let directory: DataDirectory
        if isDryRun {
            directory = try Self.inspect(configuration, as: recorded, keys: keys?.directoryKeys)
        } else {
            directory = try DataDirectory.open(
                for: configuration,
                shards: .automatic(1),
                keys: keys?.directoryKeys
            )
        }
        let members = try Self.members(in: paths, for: configuration, directory)
        let own = try await SurvivorDirectory(
            directory,
            of: configuration,
            cipher: keys?.cipher,
            on: machine,
            log: log
        )
        var survivors = SurvivorSet(own: own, cluster: configuration.cluster)
        let recreates = configuration.recreatesLostPartitions
        isRepeated = directory.forcedStage == .finished
        for (path, member) in zip(paths, members) where !isRepeated {
            survivors.others.append(
                try await .openCopy(
                    path,
                    of: member,
                    for: configuration,
                    isDryRun: isDryRun,
                    on: machine,
                    log: log
                )
            )
        }
        self.survivors = survivors
        recovery = try await survivors.verifiedPlan(.cluster(recreatesLostPartitions: recreates))
        guard !isRepeated || recovery.image.members.count == 1 else {
            throw CLIError(
                failure: "cannot recover \(directory.path) again",
                cause: "the node has only run with --force-new-cluster since its last recovery",
                fix: "start it once without that setting, stop it, and repeat this command"
            )
        }
        if directory.forcedStage == nil {
            try await recovery.checkStopped(
                configuration.cluster,
                besides: configuration.id,
                tls: tls,
                on: machine
            )
        }
        plan = try LossPlan(recovery, of: survivors)
    }

    /// Opens the node's own directory for a dry run, with the checks of a start.
    private static func inspect(
        _ configuration: NodeConfiguration,
        as recorded: RecordedMembership,
        keys: DirectoryKeys?
    ) throws(CLIError) -> DataDirectory {
        try DataDirectoryError.explained { () throws(DataDirectoryError) in
            let path: String = configuration.dataDirectory
            guard recorded.cluster == configuration.cluster(from: recorded.origin) else {
                throw .otherCluster(path)
            }
            let found = try DataDirectory.openCopy(path, keys: keys, isDryRun: true)
            guard recorded.node == configuration.id else {
                throw .otherNode(path, name: found.nodeName)
            }
            return found
        }
    }

    /// Rewrites the node's directory, and returns the new cluster's ID.
    public func run() async throws(CLIError) -> ClusterID {
        guard isRepeated else { return try await survivors.force(recovery) }
        try await survivors.write(recovery)
        return survivors.cluster
    }

    public func close() { survivors.close() }

    private static func membership(in path: String) throws(CLIError) -> RecordedMembership {
        let recorded = try DataDirectoryError.explained { () throws(DataDirectoryError) in
            try DataDirectory.membership(in: path)
        }
        if let recorded { return recorded }
        throw CLIError(
            failure: "\(path) is not a node's data directory",
            cause: "it has no node.json",
            fix: "correct the path, or copy the whole directory again"
        )
    }

    /// The owners of the directories at `paths`, which must be distinct members of the node's old cluster.
    private static func members(
        in paths: [String],
        for own: NodeConfiguration,
        _ directory: DataDirectory
    ) throws(CLIError) -> [RecordedMembership] {
        let hasBegun = directory.forcedStage != nil
        var members: [RecordedMembership] = []
        for path in paths {
            let member = try membership(in: path)
            func unusable(_ cause: String, fix: String = "leave out this --from") -> CLIError {
                CLIError(failure: "cannot take data from \(path)", cause: cause, fix: fix)
            }
            guard member.node != own.id, !members.contains(where: { $0.node == member.node }) else {
                throw unusable("another directory of the same node is included already")
            }
            let isLate =
                hasBegun
                ? !directory.mergedNodes.contains(member.node)
                : own.formerClusters.contains(member.cluster)
            guard !isLate else {
                throw unusable(
                    "this node has left that cluster already, so their logs cannot be compared",
                    fix:
                        "to recover again, put back this node's data directory from before the recovery"
                )
            }
            guard member.cluster == (hasBegun ? own.formerClusters.last : own.cluster) else {
                throw unusable("it belongs to another cluster")
            }
            members.append(member)
        }
        return members
    }
}
