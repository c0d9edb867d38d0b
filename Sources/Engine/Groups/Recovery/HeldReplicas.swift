internal import MartletModel
public import MartletStorage

/// What holds for every group of the disk that a node starts from.
public struct DiskCondition: Sendable {
    /// Whether there are other nodes, who may have what this disk has lost.
    ///
    /// Then nothing that is lost keeps the node from starting. A group that nobody can repair, as the
    /// others do not hold it, stands still, and it alone.
    public var hasPeers: Bool

    /// Whether the journal may lack groups that it does not name.
    public var isJournalDamaged: Bool

    /// Of a node of several; nothing is known to be lost.
    public static let sound = DiskCondition(hasPeers: true, isJournalDamaged: false)

    public init(hasPeers: Bool, isJournalDamaged: Bool) {
        self.hasPeers = hasPeers
        self.isJournalDamaged = isJournalDamaged
    }
}

/// What a disk has of one group.
struct HeldReplica: Sendable {
    var logged: RecoveredGroup?
    var snapshot: LoadedSnapshot?
}

/// What a disk has of groups that the node does not know of yet.
///
/// Which keyspaces there are, the control group's log says. A node that starts may have entries of a
/// keyspace before it has applied its creation; they are held until it has.
public struct HeldReplicas: Sendable {
    private var replicas: [GroupID: HeldReplica] = [:]

    /// Groups that have a folder.
    ///
    /// Of one that was dropped the journal may know nothing any more, when the power brings back its files;
    /// and those may be damaged.
    private var folders: Set<GroupID> = []

    let disk: DiskCondition

    /// Of all groups on the disk, including the seeds.
    private(set) var sleepRecords: [SleepReport.Record] = []

    public init() { disk = .sound }

    /// All that was found but of `seeds`, which are opened at once.
    public init(
        besides seeds: [GroupSeed],
        journal: [RecoveredGroup],
        snapshots: LoadedSnapshots,
        on disk: DiskCondition = .sound
    ) {
        self.disk = disk
        for group in journal { replicas[group.group, default: HeldReplica()].logged = group }
        for snapshot in snapshots.loaded {
            replicas[snapshot.group, default: HeldReplica()].snapshot = snapshot
        }
        folders = Set(snapshots.groups)
        sleepRecords = snapshots.sleepRecords.filter { hasData(of: $0.group) }
        for seed in seeds { _ = take(seed.id) }
    }

    /// In which change of its replicas the group left this disk; nil if it did not, as far as it knows.
    func changeOfDrop(_ group: GroupID) -> UInt64? { replicas[group]?.logged?.changeOfDrop }

    /// Whether the disk has anything of the group, and be it the leftovers of one that is dropped.
    func has(_ group: GroupID) -> Bool { replicas[group] != nil || folders.contains(group) }

    /// Whether the journal has the group, not as dropped, and the disk has some of its log or a snapshot.
    func hasData(of group: GroupID) -> Bool {
        guard let held = replicas[group], let logged = held.logged, logged.changeOfDrop == nil
        else {
            return false
        }
        return !logged.entries.isEmpty || held.snapshot != nil
    }

    /// Whether the group also has its term and vote, and the journal knows of no damage to it.
    func isIntact(_ group: GroupID) -> Bool {
        guard hasData(of: group), let logged = replicas[group]?.logged else { return false }
        return logged.state != nil && !logged.isDamaged
    }

    subscript(group: GroupID) -> HeldReplica? { replicas[group] }

    var groups: [GroupID] { folders.union(replicas.keys).sorted() }

    mutating func take(_ group: GroupID) -> HeldReplica? {
        folders.remove(group)
        return replicas.removeValue(forKey: group)
    }
}
