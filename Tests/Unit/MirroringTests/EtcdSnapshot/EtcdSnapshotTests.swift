import MartletCryptography
import MartletEtcdWire
import MartletFormats
import MartletKeyspace
import MartletMirroring
import MartletModel
import Testing

/// What real etcd does not write on demand; test_etcd_migration.py reads real snapshots.
@Suite struct EtcdSnapshotTests {
    private static func revision(_ number: Int64, _ suffix: ByteSlice = "") -> ByteSlice {
        var writer = ByteWriter()
        writer.integer(number.bigEndian)
        writer.slice("_")
        writer.integer(Int64(0))
        writer.slice(suffix)
        return writer.slice
    }

    private static func put(
        _ key: ByteSlice,
        at number: Int64,
        size: Int = 1,
        lease: Int64 = 0
    ) -> BoltBuilder.Entry {
        let value = ByteSlice([UInt8](repeating: 7, count: size))
        let pair = KeyValue(
            key: key,
            createRevision: 2,
            modRevision: number,
            version: 1,
            value: value,
            lease: lease
        )
        return (revision(number), pair.encoded)
    }

    private static func buckets(keys: UInt64, meta: [BoltBuilder.Entry] = []) -> [BoltBuilder.Entry]
    {
        [("key", BoltBuilder.bucket(root: keys)), ("meta", BoltBuilder.inline(meta))]
    }

    /// Has a branch, an overflow page, inline buckets, a lost lease and an unfinished compaction.
    private static func sample() -> [UInt8] {
        var builder = BoltBuilder()
        let first = builder.leaf([
            put("a", at: 2), put("b", at: 3), put("a", at: 4, size: 600, lease: 1),
        ])
        let second = builder.leaf([
            (revision(5, "t"), KeyValue(key: "b").encoded), put("c", at: 7, lease: 2),
        ])
        let meta: [BoltBuilder.Entry] = [
            ("finishedCompactRev", revision(2)), ("scheduledCompactRev", revision(6)),
        ]
        let hash = ByteSlice("$2a$15$" + String(repeating: "a", count: 53))
        let user = StoredEtcdUser(name: "root", password: hash, roles: ["root"])
        let others: [BoltBuilder.Entry] = [
            ("lease", BoltBuilder.inline([("1", ImportedLease(id: 1, ttl: 60).encoded)])),
            ("auth", BoltBuilder.inline([("authEnabled", "\u{1}")])),
            ("authUsers", BoltBuilder.inline([("root", user.encoded)])),
            ("authRoles", BoltBuilder.inline([("r", AccessRole(name: "r").encoded)])),
        ]
        let keys = builder.branch([first, second])
        builder.commit(buckets(keys: keys, meta: meta) + others, transaction: 4)
        return builder.bytes
    }

    private static func open(_ bytes: [UInt8]) throws -> EtcdSnapshot {
        let file = ByteSlice(bytes)
        return try EtcdSnapshot(byteCount: file.count) { offset, count in
            file[min(offset, file.count)..<min(offset + count, file.count)]
        }
    }

    private static func keyspace(_ bytes: [UInt8]) throws -> Keyspace {
        var snapshot = try open(bytes)
        guard case .header(let header) = try snapshot.next() else {
            throw EtcdSnapshotError.notEtcd
        }
        var (pending, chunk) = (try PendingImport(id: 1, header), ImportChunk())
        while let item = try snapshot.next() { chunk.append(item) }
        try pending.add(chunk)
        return try pending.finished(at: .zero)
    }

    @Test func aScheduledCompactionIsFinishedAndALostLeaseNeverExpires() throws {
        let keyspace = try Self.keyspace(Self.sample())
        #expect(keyspace.revision == Revision(7) && keyspace.compactRevision == Revision(6))
        let records = try keyspace.snapshotRecords(from: SnapshotCursor(), limit: .max).records
        #expect(records.map(\.position.revision.number) == [4, 7])
        #expect(records.map(\.value.count) == [600, 1])
        #expect(keyspace.leaseRecords.map(\.timeToLive) == [60, 9_000_000_000])
        #expect(keyspace.leases.map { keyspace.keyCount(attachedTo: $0) } == [1, 1])
        #expect(try Self.open(Self.sample()).access.usersWithUnusablePasswords == ["root"])
    }

    @Test func theRevisionSurvivesACompactionAndABump() throws {
        var builder = BoltBuilder()
        let keys = builder.leaf([Self.put("a", at: 2), (Self.revision(900), "")])
        builder.commit(Self.buckets(keys: keys), transaction: 1)
        #expect(try Self.keyspace(builder.bytes).revision == Revision(900))
        #expect(try Self.keyspace(builder.bytes).keyCount == 1)
        let meta: [BoltBuilder.Entry] = [("scheduledCompactRev", Self.revision(950))]
        builder.commit(Self.buckets(keys: keys, meta: meta), transaction: 2)
        #expect(try Self.keyspace(builder.bytes).revision == Revision(950))
    }

    @Test(arguments: [UInt64(2), 3]) func theLaterValidMetaPageCounts(later: UInt64) throws {
        var builder = BoltBuilder()
        for (transaction, revision) in [(later - 1, Int64(2)), (later, 3)] {
            let keys = builder.leaf([Self.put("a", at: revision)])
            builder.commit(Self.buckets(keys: keys), transaction: transaction)
        }
        var bytes = builder.bytes
        #expect(try Self.keyspace(bytes).revision == Revision(3))
        bytes[Int(later % 2) * BoltBuilder.pageSize + 64] ^= 1
        #expect(try Self.keyspace(bytes).revision == Revision(2))
        bytes[Int(1 - later % 2) * BoltBuilder.pageSize + 64] ^= 1
        #expect(throws: EtcdSnapshotError.malformed("both meta pages are invalid")) {
            try Self.open(bytes)
        }
    }

    @Test func theDigestIsCheckedIfThereIsOne() throws {
        var bytes = Self.sample() + SHA256.of(ByteSlice(Self.sample())).array
        #expect(try Self.open(bytes).hasDigest)
        #expect(try !Self.open(Self.sample()).hasDigest)
        bytes[500] ^= 1
        #expect(throws: EtcdSnapshotError.damaged) { try Self.open(bytes) }
        #expect(throws: EtcdSnapshotError.truncated) { try Self.open(bytes.dropLast(544)) }
    }

    @Test func cyclesAndSharedPagesEnd() {
        var (cycle, diamond) = (BoltBuilder(), BoltBuilder())
        let loop = cycle.branch([cycle.nextPage])
        cycle.commit(Self.buckets(keys: loop), transaction: 1)
        // 2^50 paths to one empty leaf.
        var root = diamond.leaf([])
        for _ in 0..<50 { root = diamond.branch([root, root]) }
        diamond.commit(Self.buckets(keys: root), transaction: 1)
        for builder in [cycle, diamond] {
            #expect(throws: EtcdSnapshotError.malformed("pages are referenced more than once")) {
                try Self.keyspace(builder.bytes)
            }
        }
    }

    @Test func anotherProgramsDatabaseIsRejected() {
        var builder = BoltBuilder()
        builder.commit([("logs", BoltBuilder.inline([]))], transaction: 1)
        #expect(throws: EtcdSnapshotError.notEtcd) { try Self.open(builder.bytes) }
    }

    @Test func noChangedByteTraps() {
        let sample = Self.sample()
        var (accepted, rejected) = (0, 0)
        // Padding and the inside of the large value are skipped.
        for index in sample.indices where Set(sample[max(0, index - 16)...index]).count > 1 {
            for value in [0xff, sample[index] &+ 1] where value != sample[index] {
                var bytes = sample
                bytes[index] = value
                if (try? Self.keyspace(bytes).hash(at: .zero)) == nil {
                    rejected += 1
                } else {
                    accepted += 1
                }
            }
        }
        #expect(accepted > 50 && rejected > 50)
    }
}
