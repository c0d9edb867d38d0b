internal import MartletController
internal import MartletGroups
internal import MartletModel
public import MartletNodeSettings
internal import MartletSystemEnvironment

// Keeps a founder that has lost its data from running a second cluster (docs/design/membership.md).
extension NodeConfiguration {
    /// For a node that is about to found a cluster: fails if the marker file shows that it has run before.
    func checkFirstStart() throws(CLIError) {
        guard let markerFile else { return }
        let hasRun: Bool
        do throws(DataDirectoryError) {
            hasRun = try MarkerFile(markerFile).exists()
        } catch {
            throw Self.unusable(markerFile, error)
        }
        guard hasRun else { return }
        throw CLIError(
            failure: "\(dataDirectory) holds no data, but this node has run before",
            cause:
                "\(markerFile) exists, so the data's volume is probably not mounted or was lost; "
                + "starting now would found a second, empty cluster",
            fix:
                "mount the volume, or replace the node as in docs/operations/recovery.md#failed-node; "
                + "to found a new cluster on purpose, stop all old nodes and delete \(markerFile)"
        )
    }

    /// The same check for a founder whose directory has kept `node.json` but lost its data.
    func checkFirstStart(in directory: DataDirectory) throws(CLIError) {
        guard markerFile != nil, guardedFounders(in: directory)?.isEmpty == false else { return }
        do throws(DataDirectoryError) {
            if try directory.hasJournalOrWatermarks() { return }
        } catch {
            throw error.complaint
        }
        try checkFirstStart()
    }

    /// Creates the marker file; call it once the storage is recovered, and before the node serves.
    public func markStarted() throws(CLIError) {
        guard let markerFile else { return }
        let text =
            "Martlet node \(name) has run with the data directory \(dataDirectory).\n"
            + "While this file exists, the node founds no cluster on an empty directory.\n"
        do throws(DataDirectoryError) {
            try MarkerFile(markerFile).create(text: text, for: dataDirectory)
        } catch {
            throw Self.unusable(markerFile, error)
        }
    }

    private static func unusable(_ markerFile: String, _ error: DataDirectoryError) -> CLIError {
        CLIError(
            failure: "cannot use the marker file \(markerFile)",
            cause: error.complaint.cause,
            fix: "set --marker-file to a file in a directory that the node can read and write"
        )
    }

    /// The founders of a cluster that began empty; none if this node joined it, or restored or forced it.
    ///
    /// Nil if an earlier release has used the directory: its cluster may have served for a long time beside
    /// a former member, which must not stop it.
    func guardedFounders(in directory: DataDirectory) -> [NodeID]? {
        guard directory.isGuarded else { return nil }
        return admission == nil && origin == nil ? members.map(\.id) : []
    }
}

extension ClusterDirectories {
    /// What the home shard knows now; `founders` are `NodeConfiguration.guardedFounders`.
    init(of shard: Shard, founders: [NodeID]?) {
        let (cluster, registered) = (
            shard.controlPlane.cluster, shard.controlPlane.disks.registered
        )
        self.init(of: shard.node, own: shard.watermark.incarnation, registered: registered)
        guard let founders else { return }
        // A damaged replica does not know who else has belonged to the cluster.
        guard cluster.image.removed.isEmpty, shard.status(.control)?.isDamaged == false else {
            return
        }
        // Adding a node, or starting all of several founders on empty directories, takes an operator.
        isProvisionalFounder =
            !founders.isEmpty && registered.keys.allSatisfy(founders.contains)
            && (founders.count == 1 || registered.count < founders.count)
        hasAlwaysBeenAlone = !cluster.isReplaying && cluster.image.members.map(\.id) == [shard.node]
    }
}

extension NodeEnding {
    /// The ending of a node that a member of its former cluster has recognized.
    static func recognized(by node: NodeID, withSameDirectory: Bool) -> NodeEnding {
        let finding =
            withSameDirectory
            ? "was rolled back to before its cluster grew: node \(node.hex) is a member that it lacks"
            : "was wiped, replaced or not mounted: node \(node.hex) knows this node with a different one"
        return .diskRefused(
            "the data directory \(finding). That cluster does not have what was written here since. "
                + "Start this node on its real data, or replace it: martlet cluster replace NAME "
                + "HOST:PORT. If you are rebuilding the cluster, stop all of its old nodes, and start "
                + "this one with an empty --data-dir, or once with --force-new-cluster to keep its data"
        )
    }
}
