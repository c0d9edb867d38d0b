internal import MartletController
internal import MartletModel
internal import MartletStorage

/// Creates the state machine for each type of group.
struct MachineFactory {
    let plane: ControlPlane
    let keyspaces: KeyspaceService
    let partitions: PartitionService
    let registrations: [MachineRegistration]
    let output: EffectBuffer

    /// The commands of all machine types, with the feature level that each needs.
    static func catalog(with registrations: [MachineRegistration]) -> CommandCatalog {
        var catalog = CommandCatalog()
        catalog.add([
            .put, .deleteRange, .txn, .compact, .leaseGrant, .leaseRevoke, .leaseKeepAlive,
            .expireLeases, .advanceTime, .alarm, .changeAccess, .expireHistory, .largeTxn,
            .mirrorTxn,
            .importKeyspace, .restoreKeyspace, .replaceKeyspace, .mirrorImport, .recordClock,
            .useValueFiles, .addRows, .changeRows, .append, .changePartition, .importRecords,
            .importHighRecords, .changeRemoteLog, .changeShare, .changeHighShare, .coordinate,
            .coordinateShareGroup,
        ])
        catalog.add(
            [.revert, .mirrorEmptyRevision, .importJump, .dateRecords],
            since: .safeDefaults
        )
        for machine in registrations { catalog.add(machine.commands, since: machine.level) }
        return catalog
    }

    /// Returns nil for an encoded snapshot of a group that has no registration.
    func makeMachine(
        for group: GroupID,
        from source: SnapshotSource
    ) -> (any ReplicatedStateMachine)? {
        switch source {
        case .control(let image): plane.makeMachine(image)
        case .keyspace(let keyspace): keyspaces.makeMachine(keyspace)
        case .partition(let replica): partitions.makeMachine(replica)
        case .coordinator(let state): CoordinatorMachine(state, output: output)
        case .encoded(let snapshot):
            registrations.first { $0.group == group }?.make(snapshot) { [output] in
                output.complete($0, .custom($1))
            }
        }
    }
}
