public import MartletGroups
internal import MartletModel

extension ShardEvent {
    /// What people are told of it.
    public var record: LogRecord {
        switch self {
        case .becameLeader(let group, let term):
            LogRecord(.info, "became leader", [.group(group), .number("term", term.number)])
        case .lostLeadership(let group, let term, let reason):
            LogRecord(
                .info,
                "lost leadership",
                [
                    .group(group), .number("since_term", term.number),
                    .text("reason", reason.rawValue),
                ]
            )
        case .followsLeader(let group, let leader, let term):
            LogRecord(
                .info,
                "following a leader",
                [.group(group), .node("leader", leader), .number("term", term.number)]
            )
        case .membersChanged(let group, let voters, let learners):
            LogRecord(
                .info,
                "group membership changed",
                [
                    .group(group), .nodes("voters", voters), .nodes("learners", learners),
                ]
            )
        case .snapshotTaken(let group, let index):
            LogRecord(.debug, "snapshot taken", [.group(group), .number("index", index.number)])
        case .snapshotInstalled(let group, let index):
            LogRecord(
                .info,
                "installed a snapshot from the leader",
                [.group(group), .number("index", index.number)]
            )
        case .snapshotFailed(let group, let reason):
            LogRecord(.warn, "snapshot failed", [.group(group), .text("reason", reason)])
        case .leaseTimeNotSaved(let reason):
            LogRecord(
                .warn,
                "lease time not saved; keyspaces with leases stay awake",
                [.text("reason", reason)]
            )
        case .recordsUnreadable(let group, let reason):
            LogRecord(
                .error,
                "cannot read a partition's records from disk; inspecting the segment",
                [.group(group), .text("reason", reason)]
            )
        case .recordRepair(let group, let records, let step): step.record(of: records, in: group)
        case .valueRepair(let group, let values, let step): step.record(of: values, in: group)
        case .snapshotLost(let group, let index):
            LogRecord(
                .error,
                "the group's snapshot is damaged on disk; fetching one from another replica",
                [.group(group), .number("index", index.number)]
            )
        case .damaged(let group, let index):
            LogRecord(
                .error,
                "group data is damaged on disk; this node will not lead or vote"
                    + " until it is repaired from the leader",
                [.group(group), .number("whole_up_to", index.number)]
            )
        case .corruptionFound(let what):
            LogRecord(
                .error,
                "the scrubber found corrupt data on disk; rewriting it from memory or a peer",
                [.text("what", "\(what)")]
            )
        case .halted(let group):
            LogRecord(
                .error,
                "the group is halted: this replica is damaged and has no leader to repair it; start"
                    + " the nodes with intact replicas, or see docs/operations/recovery.md#damaged-data",
                [.group(group)]
            )
        case .repaired(let group, let index), .snapshotRestored(let group, let index):
            LogRecord(
                .info,
                "the group is repaired",
                [.group(group), .number("index", index.number)]
            )
        case .erasureOverdue(let groups):
            LogRecord(
                .warn,
                "deleted data was not erased within --erase-after; see docs/operations/encryption.md#erasure",
                [.text("groups", groups.map { "\($0)" }.joined(separator: ","))]
            )
        case .storageIsFull(let path):
            LogRecord(
                .warn,
                "disk full: rejecting writes, still serving reads",
                [.text("path", path)]
            )
        case .storageHasSpaceAgain:
            LogRecord(.info, "disk space is available again: accepting writes")
        case .malformedFrame(let node, let reason):
            LogRecord(
                .warn,
                "dropped a malformed peer frame",
                [.node("peer", node), .text("reason", reason)]
            )
        case .diskRefused(let reason):
            LogRecord(
                .error,
                "the data directory was wiped, replaced or rolled back",
                [.text("reason", reason)]
            )
        case .outdated(let group, let index):
            LogRecord(
                .error,
                "the log contains a command from a newer version; stopping",
                [.group(group), .number("index", index.number)]
            )
        case .storageFailed(let reason):
            LogRecord(.error, "storage failed; stopping", [.text("reason", reason)])
        }
    }
}

extension LogRecord.Field {
    static func group(_ group: GroupID) -> LogRecord.Field { .number("group", group.number) }

    static func nodes(_ name: String, _ nodes: [NodeID]) -> LogRecord.Field {
        .text(name, nodes.map { String($0.number, radix: 16) }.joined(separator: " "))
    }

    /// In the digits that etcdctl shows.
    static func node(_ name: String, _ node: NodeID) -> LogRecord.Field {
        .text(name, String(node.number, radix: 16))
    }
}

extension RecordRepairStep {
    fileprivate func record(of values: DamagedValues, in group: GroupID) -> LogRecord {
        let (level, message): (LogLevel, String) =
            switch self {
            case .found: (.error, "values are damaged on disk; fetching them from another replica")
            case .repaired: (.info, "damaged values are repaired")
            case .lost, .abandoned:
                (
                    .error,
                    "values are lost: no replica has an intact copy; 'martlet doctor' names their keys"
                )
            }
        return LogRecord(
            level,
            message,
            [
                .group(group), .number("count", UInt64(values.count)),
                .number("first_revision", UInt64(values.firstRevision.number)),
            ]
        )
    }

    fileprivate func record(of records: DamagedRecords, in group: GroupID) -> LogRecord {
        let (level, message): (LogLevel, String) =
            switch self {
            case .found: (.error, "records are damaged on disk; fetching them from another replica")
            case .repaired: (.info, "damaged records are repaired")
            case .lost:
                (
                    .error,
                    "records are lost: no replica has an intact copy; see docs/operations/recovery.md#damaged-data"
                )
            case .abandoned:
                (.warn, "the loss of records is accepted; consumers skip their offsets")
            }
        return LogRecord(
            level,
            message,
            [
                .group(group), .text("topic", records.topic),
                .number("partition", UInt64(records.partition)), .text("offsets", records.span),
            ]
        )
    }
}
