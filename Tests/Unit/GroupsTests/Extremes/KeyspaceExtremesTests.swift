import MartletGroups
import MartletKeyspace
import MartletModel
import Testing

@Suite struct KeyspaceExtremesTests {
    @Test(arguments: TestSize.seeds(60))
    func acceptedStateSurvivesRestartsAndRestores(seed: UInt64) throws {
        let (values, folder) = (ExtremeValues(seed: seed), try SnapshotFolder())
        let isRestored = seed % 3 == 0
        let highest: Int64 = isRestored ? 1 << 62 : 1 << 61
        let imports = requests(importSteps(upTo: highest, values))
            .map(isRestored ? KeyspaceCommand.restoreKeyspace : KeyspaceCommand.importKeyspace)
        var (steady, restarting) = (Keyspace(), Keyspace())
        for step in 0..<122 {
            let command = step < imports.count ? imports[step] : command(for: steady, values)
            let time = GroupTime(step < 90 ? Int64(step) : ReplicationLimits.groupTimeMax)
            let expected = steady.apply(command, at: time, by: .server)
            let result = restarting.apply(command, at: time, by: .server)
            try #require(result == expected)
            guard step % 30 == 1 else { continue }
            restarting = try folder.reloaded(KeyspaceReplica(restarting)).keyspace
            try #require(
                try restarting.contentHash == steady.contentHash
                    && listings(of: restarting) == listings(of: steady)
            )
        }
        #expect(
            steady.revision.number > highest && ImportOrigin.restore.admits(steady) != isRestored
        )
        if !isRestored { #expect(try listings(of: restored(steady)) == listings(of: steady)) }
    }

    private func listings(of keyspace: Keyspace) throws -> String {
        let listings: [Any] = [
            try keyspace.range(RangeRequest(key: "\0", rangeEnd: "\0")),
            try keyspace.hash(at: .zero),
            try keyspace.changes(from: keyspace.compactRevision, limit: .max),
            keyspace.leases.map { keyspace.timeToLive(of: $0, at: GroupTime(.max), keys: true) },
            keyspace.access.records(withTokenKey: false),
        ]
        return "\(listings)"
    }

    /// A copy made as by a cluster backup and its restore.
    private func restored(_ keyspace: Keyspace) throws -> Keyspace {
        var (writer, decoder) = (KeyspaceFileWriter(keyspace), KeyspaceFileDecoder())
        var (begin, chunk, copy) = (ImportBegin(), ImportChunk(), Keyspace())
        while let bytes = try writer.next(1 << 20) {
            for item in try decoder.append(bytes) {
                if case .header(let header) = item { begin = header } else { chunk.append(item) }
            }
        }
        for request in requests([
            .begin(begin), .chunk(chunk), .finish(ImportFinish(chunkCount: 1)),
        ]) {
            _ = try copy.apply(.restoreKeyspace(request), at: .zero).get()
        }
        return copy
    }

    private func requests(_ steps: [ImportKeyspaceRequest.Step]) -> [ImportKeyspaceRequest] {
        steps.map { ImportKeyspaceRequest(id: .max, step: $0) }
    }

    private func importSteps(
        upTo highest: Int64,
        _ values: ExtremeValues
    ) -> [ImportKeyspaceRequest.Step] {
        let revision = values.pick(2, highest)
        let version = ImportedVersion(
            revision: revision,
            sub: Int64(UInt32.max),
            key: "a",
            createRevision: 1,
            version: highest,
            lease: values.number()
        )
        let chunk = ImportChunk(
            leases: [ImportedLease(id: .min, ttl: values.number())],
            access: [AccessRecord(record: .settings(AccessSettings(revision: UInt64(highest))))],
            versions: [version]
        )
        return [
            .begin(
                ImportBegin(revision: revision, compactRevision: min(revision, values.number()))
            ),
            .chunk(chunk), .finish(ImportFinish(chunkCount: 1, revisionBump: highest - revision)),
        ]
    }

    private func command(for keyspace: Keyspace, _ values: ExtremeValues) -> KeyspaceCommand {
        let (key, lease) = (values.pick("a", values.bytes(256)), values.pick(0, Int64.min, .max))
        switch values.below(14) {
        case 0:
            return .leaseGrant(
                LeaseGrantRequest(ttl: values.pick(9_000_000_000, values.number()), id: lease)
            )
        case 1:
            return values.pick(
                .leaseKeepAlive(LeaseKeepAliveRequest(id: lease)),
                .leaseRevoke(LeaseRevokeRequest(id: lease)),
                .expireLeases(keyspace.leases)
            )
        case 2:
            return .compact(
                CompactionRequest(revision: values.pick(keyspace.revision.number, values.number()))
            )
        case 3: return .deleteRange(DeleteRangeRequest(key: key))
        case 4:
            let checkpoint: ByteSlice = "__martlet_mirror/checkpoint"
            let write: RequestOp.Request = values.pick(
                .requestPut(PutRequest(key: checkpoint, lease: lease)),
                .requestDeleteRange(DeleteRangeRequest(key: checkpoint))
            )
            return .mirrorTxn(TxnRequest(success: [RequestOp(request: write)]))
        case 5:
            let action: AlarmRequest.AlarmAction = keyspace.alarms.isEmpty ? .activate : .deactivate
            return .alarm(
                AlarmRequest(
                    action: action,
                    memberID: .max,
                    alarm: AlarmType(number: values.pick(1, values.number()))
                )
            )
        case 6..<9:
            let name = values.pick("root", values.text(256))
            let permission = Permission(permType: .init(number: values.number()), key: key)
            let change: AccessChange.Change = values.pick(
                .addUser(AuthUserAddRequest(name: name)),
                .addRole(AuthRoleAddRequest(name: name)),
                .grantRole(AuthUserGrantRoleRequest(user: name, role: name)),
                .grantPermission(AuthRoleGrantPermissionRequest(name: name, perm: permission)),
                .enable(AuthEnableRequest())
            )
            return .changeAccess(
                AccessChange(
                    change: change,
                    credential: UserCredential(iterations: .max),
                    tokenKey: key
                )
            )
        default: return .put(PutRequest(key: key, value: values.bytes(256), lease: lease))
        }
    }
}
