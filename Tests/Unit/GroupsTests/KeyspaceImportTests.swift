import Foundation
import MartletCheckers
import MartletController
import MartletEtcdWire
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletGroups

@Suite struct KeyspaceImportTests {
    private static func source(_ random: inout SeededGenerator) -> Keyspace {
        var keyspace = Keyspace()
        for time in 0..<Int64(150) {
            _ = keyspace.apply(random.command(near: keyspace.revision.number), at: GroupTime(time))
        }
        _ = keyspace.apply(
            .changeAccess(AccessChange(change: .addRole(AuthRoleAddRequest(name: "r")))),
            at: .zero
        )
        return keyspace
    }

    private static func file(of keyspace: Keyspace) throws -> [UInt8] {
        var writer = KeyspaceFileWriter(keyspace)
        var bytes: [UInt8] = []
        while let block = try writer.next(4_096) { bytes += block.array }
        return bytes
    }

    private static func items(in file: [UInt8], atOnce count: Int = 97) throws -> [SnapshotItem] {
        var decoder = KeyspaceFileDecoder()
        var items: [SnapshotItem] = []
        for start in stride(from: 0, to: file.count, by: count) {
            items += try decoder.append(
                ByteSlice(Array(file[start..<min(start + count, file.count)]))
            )
        }
        try decoder.finish()
        return items
    }

    private static func steps(
        _ items: [SnapshotItem],
        id: UInt64 = 7,
        bump: Int64 = 0
    ) -> [ImportKeyspaceRequest] {
        var steps: [ImportKeyspaceRequest.Step] = []
        if case .header(let header) = items.first { steps.append(.begin(header)) }
        for start in stride(from: 1, to: items.count, by: 3) {
            var chunk = ImportChunk(sequence: UInt64(steps.count - 1))
            for item in items[start..<min(start + 3, items.count)] { chunk.append(item) }
            steps.append(.chunk(chunk))
        }
        steps.append(.finish(ImportFinish(chunkCount: UInt64(steps.count - 1), revisionBump: bump)))
        return steps.map { ImportKeyspaceRequest(id: id, step: $0) }
    }

    /// What a replica has after it has loaded a snapshot of `keyspace`.
    private static func reloaded(_ keyspace: Keyspace) throws -> Keyspace {
        var chunks = KeyspaceChunks(keyspace, forThisCluster: true)
        return try loaded(Array(AnyIterator { chunks.next() }))
    }

    private static func loaded(_ chunks: [ByteSlice]) throws -> Keyspace {
        var assembler = KeyspaceAssembler()
        for chunk in chunks {
            var reader = ByteReader(chunk)
            let kind = SnapshotChunkKind(rawValue: try reader.byte())
            try assembler.receive(try #require(kind), &reader)
        }
        return try #require(assembler.keyspace)
    }

    private static func failure(
        _ request: ImportKeyspaceRequest,
        _ keyspace: inout Keyspace
    ) -> ImportError? {
        let result = keyspace.apply(.importKeyspace(request), at: GroupTime(5_000))
        if case .failure(.importing(let error)) = result { return error }
        return nil
    }

    @Test func aReplacementChangesNothingUntilItsLastStep() throws {
        var random = SeededGenerator(seed: 1)
        let source = Self.source(&random)
        let items = try Self.items(in: Self.file(of: source))
        var target = Keyspace()
        func apply(_ command: KeyspaceCommand) throws {
            _ = try target.apply(command, at: .zero).get()
            target = try Self.reloaded(target)
        }
        func abort(_ id: UInt64) throws {
            try apply(.replaceKeyspace(ImportKeyspaceRequest(id: id, step: .abort(ImportAbort()))))
        }
        for step in Self.steps(items, id: 1) { try apply(.importKeyspace(step)) }
        try apply(.changeAccess(AccessChange(change: .addRole(AuthRoleAddRequest(name: "s")))))
        let (steps, hash) = (Self.steps(items, id: 2), target.contentHash)
        for step in steps.dropLast() { try apply(.replaceKeyspace(step)) }
        try abort(2)
        #expect(target.contentHash == hash && target.contentImportID == 1)

        var former = target
        for step in steps {
            try apply(.put(PutRequest(key: "later", value: "write")))
            try abort(3)
            former = target
            #expect(Self.failure(step, &former) == .notEmpty)
            try apply(.replaceKeyspace(step))
        }
        #expect([former.contentImportID, target.contentImportID] == [1, 2])
        #expect(target.keyCount == source.keyCount && target.access == former.access)
        #expect(target.compactRevision > former.revision.next)
    }

    /// The stored snapshot has the key `old` from import 1, and `new` in the unfinished replacement 2.
    @Test func aStoredSnapshotOfAReplacementContinues() throws {
        let stored = [
            "AgIAAAAAAAAA//////////8AAAAAAAAAAAAAAAAAAAAA", "AwACAANvbGQBdgIBAA==", "IAEAAAAAAAAA",
            "IAIAAAAAAAAAAQAAAAAAAAA=", "AgIAAAAAAAAA//////////8AAAAAAAAAAAAAAAAAAAAA",
            "AwACAANuZXcBdgIBAA==",
        ]
        var keyspace = try Self.loaded(
            stored.map { ByteSlice([UInt8](Data(base64Encoded: $0) ?? Data())) }
        )
        let all = RangeRequest(key: "a", rangeEnd: "z")
        let before = keyspace
        let finish = ImportKeyspaceRequest(id: 2, step: .finish(ImportFinish(chunkCount: 1)))
        _ = try keyspace.apply(.replaceKeyspace(finish), at: .zero).get()
        let keys: [[ByteSlice]] = try [before, keyspace].map { try $0.range(all).kvs.map(\.key) }
        #expect(keys == [["old"], ["new"]])
        #expect([before.contentImportID, keyspace.contentImportID] == [1, 2])
    }

    @Test(arguments: UInt64(1)...12)
    func stepsMayBeRepeatedAndReplicasReloaded(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let source = Self.source(&random)
        let steps = Self.steps(
            try Self.items(in: Self.file(of: source), atOnce: 1 + random.below(700))
        )
        var target = Keyspace()
        for (index, step) in steps.enumerated() {
            #expect(target.keyCount == 0 && target.leaseCount == 0 && target.revision == .initial)
            #expect(Self.failure(step, &target) == nil)
            if random.below(4) == 0 { target = try Self.reloaded(target) }
            #expect(Self.failure(steps[random.below(index + 1)], &target) == nil)
            guard index < steps.count - 1 else { continue }
            #expect(
                target.apply(random.command(near: 1), at: .zero)
                    == .failure(.importing(.inProgress))
            )
        }
        #expect(try target.hash(at: .zero) == source.hash(at: .zero))
        #expect(target.access == source.access && target.leases == source.leases)
        for lease in target.leaseRecords {
            #expect(lease.deadline.number == 5_000 + lease.timeToLive * 1_000)
            #expect(target.keyCount(attachedTo: lease.id) == source.keyCount(attachedTo: lease.id))
        }
    }

    /// Whatever an import accepts, a replica that reloads after every command equals one that never does.
    @Test(arguments: UInt64(1)...60)
    func noSnapshotMakesReplicasDiverge(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var items = try Self.items(in: Self.file(of: Self.source(&random)))
        for _ in 0..<3 { Self.damage(&items, &random) }
        var (steady, reloading) = (Keyspace(), Keyspace())
        var commands = Self.steps(items, bump: seed % 5 == 0 ? 9 : 0).map(
            KeyspaceCommand.importKeyspace
        )
        commands.append(.importKeyspace(ImportKeyspaceRequest(step: .abort(ImportAbort()))))
        for index in 0..<commands.count + 40 {
            let command =
                index < commands.count
                ? commands[index] : random.command(near: steady.revision.number)
            #expect(steady.apply(command, at: .zero) == reloading.apply(command, at: .zero))
            reloading = try Self.reloaded(reloading)
        }
        #expect(steady.contentHash == reloading.contentHash)
    }

    private static func damage(_ items: inout [SnapshotItem], _ random: inout SeededGenerator) {
        let index =
            random.below(3) == 0 ? random.below(min(4, items.count)) : random.below(items.count)
        let extremes: [Int64] = [0, -1, 1 << 61, 1 << 62, .max, .min]
        let extreme = extremes[random.below(extremes.count)]
        switch items[index] {
        case .header(var header):
            if random.below(2) == 0 { header.revision = extreme }
            header.compactRevision = random.below(4) == 0 ? extreme : header.revision
            items[index] = .header(header)
        case .lease(let lease):
            items.remove(at: index)
            guard random.below(2) == 0 else { return }
            items.insert(
                .lease(ImportedLease(id: lease.id, ttl: extreme)),
                at: 1 + random.below(items.count)
            )
        case .access: items.remove(at: index)
        case .version(var version):
            switch random.below(5) {
            case 0: version.isTombstone.toggle()
            case 1: version.version = extreme
            case 2: version.key = "k1"
            default: version.lease = Int64(random.below(5))
            }
            items[index] = .version(version)
        }
    }

    @Test(arguments: UInt64(1)...4)
    func anImportContinuesWithOtherLeaders(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let source = Self.source(&random)
        let cluster = ShardCluster(nodes: 3)
        var leader = cluster.electLeader()
        let members = cluster.nodes.map { MemberRecord(id: $0, peerURLs: ["http://n\($0):1"]) }
        cluster[leader].shard.propose(.membersFounded(members))
        cluster.tick(40)
        for id in cluster.nodes {
            let node = NodeRecord(
                id: id,
                name: "n\(id)",
                peerAddress: "n\(id):1",
                clientURLs: [],
                level: .newest
            )
            cluster[id.number].shard.propose(.nodeRegistered(node))
            cluster.tick(5)
        }
        var request: UInt64 = 0
        for step in Self.steps(try Self.items(in: Self.file(of: source))) {
            repeat {
                request += 1
                try #require(request < 500)
                let waiter = Waiter(client: 1, request: request)
                let origin = leader
                cluster[origin].isCutOff = random.below(6) == 0
                cluster[origin].shard.propose(
                    .importKeyspace,
                    body: step.encoded,
                    to: .defaultKeyspace,
                    for: waiter
                )
                cluster.settle()
                leader = cluster.electLeader()
                cluster[origin].isCutOff = false
                cluster.tick(5)
                if cluster.answer(at: origin, to: request) == "ok" { break }
            } while true
        }
        cluster.tick(40)
        for node in UInt64(1)...3 {
            let keyspace = try #require(cluster[node].shard.keyspace(.defaultKeyspace)?.keyspace)
            #expect(try keyspace.hash(at: .zero) == source.hash(at: .zero))
        }
    }

    /// The chunks as feature level 9 writes them, which later versions must load.
    @Test func theStoredFormatIsStable() throws {
        func chunk(_ kind: UInt8, _ numbers: Int64...) -> ByteSlice {
            var writer = ByteWriter()
            writer.byte(kind)
            for number in numbers { writer.integer(number) }
            return writer.slice
        }
        func stored(_ keyspace: Keyspace) -> [ByteSlice] {
            var chunks = KeyspaceChunks(keyspace, forThisCluster: true)
            var all: [ByteSlice] = []
            while let chunk = chunks.next() { all.append(chunk) }
            return all
        }
        let steps = Self.steps([.header(ImportBegin(revision: 9, compactRevision: 4))])
        var keyspace = Keyspace()
        _ = Self.failure(steps[0], &keyspace)
        let running = [
            chunk(2, 1, -1, 5_000, 0), chunk(3), chunk(0x20, 7, 0), chunk(2, 9, 4, 0, 0), chunk(3),
        ]
        #expect(stored(keyspace) == running)
        #expect(stored(try Self.reloaded(keyspace)) == running)
        _ = Self.failure(steps[1], &keyspace)
        #expect(stored(keyspace) == [chunk(2, 9, 4, 5_000, 0), chunk(3), chunk(0x20, 7)])
    }

    @Test func anImportNeverOverwrites() {
        let begin = Self.steps([.header(ImportBegin(revision: 9, compactRevision: -1))])[0]
        let writes: [KeyspaceCommand] = [
            .put(PutRequest(key: "a")), .leaseGrant(LeaseGrantRequest(ttl: 5, id: 1)),
            .changeAccess(AccessChange(change: .addRole(AuthRoleAddRequest(name: "r")))),
        ]
        for write in writes {
            var keyspace = Keyspace()
            _ = keyspace.apply(write, at: .zero)
            _ = keyspace.apply(.deleteRange(DeleteRangeRequest(key: "a")), at: .zero)
            #expect(Self.failure(begin, &keyspace) == .notEmpty)
        }
    }

    @Test func aNewImportReplacesAnUnfinishedOneAndNoChunkMayBeMissing() throws {
        var random = SeededGenerator(seed: 1)
        let items = try Self.items(in: Self.file(of: Self.source(&random)))
        let (old, new) = (Self.steps(items, id: 1), Self.steps(items, id: 2))
        var keyspace = Keyspace()
        for step in [old[0], old[1], new[0]] { #expect(Self.failure(step, &keyspace) == nil) }
        #expect(Self.failure(old[2], &keyspace) == .superseded)
        #expect(Self.failure(new[2], &keyspace) == .outOfOrder(expected: 0))
        #expect(Self.failure(new[new.count - 1], &keyspace) == .outOfOrder(expected: 0))
        #expect(keyspace.isImporting)
    }

    @Test func anImportBringsNoTokenKeyAndNoLockout() {
        let settings = AccessSettings(
            revision: 2,
            isEnabled: true,
            tokenKey: "known to the importer"
        )
        for roles in [["root"], []] {
            let steps = Self.steps([
                .header(ImportBegin(revision: 1, compactRevision: -1)),
                .access(AccessRecord(record: .settings(settings))),
                .access(
                    AccessRecord(record: .user(AccessUser(login: 2, name: "root", roles: roles)))
                ),
            ])
            var keyspace = Keyspace()
            for step in steps { _ = Self.failure(step, &keyspace) }
            #expect(keyspace.access.isEnabled == !roles.isEmpty)
            #expect(keyspace.access.tokenKey.isEmpty)
        }
    }

    @Test func theDecoderRejectsAnyChangeOfAFile() throws {
        var random = SeededGenerator(seed: 3)
        let file = try Self.file(of: Self.source(&random))
        for index in stride(from: 0, to: file.count, by: 7) {
            var changed = file
            changed[index] ^= 1 << (index % 8)
            #expect(throws: KeyspaceFileError.self) { try Self.items(in: changed) }
            #expect(throws: KeyspaceFileError.self) { try Self.items(in: Array(file[..<index])) }
        }
        #expect(throws: KeyspaceFileError.self) { try Self.items(in: file + [0]) }
    }
}

extension SeededGenerator {
    fileprivate mutating func below(_ bound: Int) -> Int { Int.random(in: 0..<bound, using: &self) }

    fileprivate mutating func command(near revision: Int64) -> KeyspaceCommand {
        let (key, lease) = (ByteSlice("k\(below(12))"), Int64(below(5)))
        return switch below(20) {
        case 0: .compact(CompactionRequest(revision: revision - Int64(below(30))))
        case 1, 2: .leaseGrant(LeaseGrantRequest(ttl: 100 + lease, id: lease))
        case 3: .leaseRevoke(LeaseRevokeRequest(id: lease))
        case 4, 5: .deleteRange(DeleteRangeRequest(key: key, rangeEnd: "k3"))
        default: .put(PutRequest(key: key, value: ByteSlice("\(below(99))"), lease: lease))
        }
    }
}
