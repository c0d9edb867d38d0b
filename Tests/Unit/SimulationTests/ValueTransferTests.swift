import MartletEnvironment
import MartletKeyspace
import MartletModel
import MartletRaftCore
import MartletStorage
import Testing

@testable import MartletGroups
@testable import MartletSimulation

/// Both replicas draw the same commands from their seed, and cut their files at different positions.
@Suite struct ValueTransferTests {
    private struct Outcome {
        var copiedFiles = 0
        var neededBytes = 0
        var last: StorageCompletion?

        var isInstalled: Bool { if case .snapshotReceived? = last { true } else { false } }
    }

    private struct Pair {
        let sender: StoredKeyspace
        let receiver: StoredKeyspace

        init(seed: UInt64 = 1) throws {
            sender = try StoredKeyspace(seed: seed)
            receiver = try StoredKeyspace(seed: seed) { $0.fileBytes = 800 }
            both { $0.useFiles() }
        }

        /// The sender has six files, and the receiver has saved the first `shared` of their 60 keys.
        init(shared: Int) throws {
            try self.init()
            both { $0.put(0..<shared) }
            receiver.save()
            both { $0.put(shared..<60) }
            sender.save()
            try #require(sender.listed.count == 6)
        }

        func both(_ body: (StoredKeyspace) -> Void) { [sender, receiver].forEach(body) }

        func transfer(
            filesMax: Int = .max,
            inTransit: (ByteSlice) -> ByteSlice = { $0 }
        ) throws -> Outcome {
            let group = sender.group
            let latest = try #require(try sender.thread.snapshots.latest(of: group))
            let members = try GroupConfiguration(decoding: latest.metadata)
            let mark = SnapshotMetadata(
                index: latest.index,
                term: latest.term,
                configuration: members
            )
            var (outcome, offset) = (Outcome(), UInt64(0))
            while outcome.copiedFiles < filesMax {
                outcome.last = sender.thread.run(
                    .read(group, mark, offset: offset, target: ReplicaID(2))
                )
                guard case .snapshotRead(_, _, _, let total, var bytes, _)? = outcome.last else {
                    break
                }
                if offset > 0, bytes.count > 1 {
                    outcome.copiedFiles += 1
                    bytes = inTransit(bytes)
                }
                outcome.last = receiver.thread.run(
                    .receive(group, mark, offset: offset, totalBytes: total, bytes: bytes)
                )
                guard case .snapshotChunkReceived(_, _, let next, let needed)? = outcome.last else {
                    break
                }
                offset = next
                outcome.neededBytes += needed
            }
            return outcome
        }

        /// Returns the number of files copied, once the result has survived a power loss.
        @discardableResult
        func complete() throws -> Int {
            let outcome = try transfer()
            try #require(outcome.isInstalled, "\(outcome)")
            try receiver.restart()
            try receiver.verify()
            #expect(try receiver.onDisk == receiver.listed)
            return outcome.copiedFiles
        }
    }

    private func corrupt(_ path: String, at offset: Int, on disk: SimulatedDisk) throws {
        let file = try disk.open(path, .readWrite)
        defer { disk.close(file) }
        let position = offset < 0 ? try disk.size(of: file) + offset : offset
        try disk.write(file, at: position, ["garbage!"])
        try disk.sync(file)
    }

    @Test(arguments: [(0, 6), (35, 3), (60, 0)])
    func onlyTheFilesWithMissingPositionsAreCopied(shared: Int, copied: Int) throws {
        #expect(try Pair(shared: shared).complete() == copied)
    }

    @Test(arguments: [false, true])
    func anInterruptedTransferKeepsItsFiles(losesPower: Bool) throws {
        let pair = try Pair(shared: 0)
        #expect(try !pair.transfer(filesMax: 4).isInstalled)
        if losesPower { try pair.receiver.restart() }
        #expect(try pair.complete() == 2)
    }

    @Test func obsoleteLeftoversAreDeletedBeforeTheNextAttempt() throws {
        let pair = try Pair(shared: 0)
        _ = try pair.transfer(filesMax: 4)
        pair.sender.put(0..<60)
        pair.sender.compact()
        pair.sender.save()
        _ = try pair.transfer(filesMax: 1)
        #expect(try pair.receiver.onDisk.allSatisfy { $0 > 4 })
    }

    @Test func aCorruptLeftoverIsCopiedAgain() throws {
        let pair = try Pair(shared: 0)
        _ = try pair.transfer(filesMax: 4)
        try pair.receiver.restart()
        try corrupt(pair.receiver.path(of: 2), at: 50, on: pair.receiver.disk)
        #expect(try pair.complete() == 3)
    }

    @Test func aLeftoverFromALaterCompactionIsNotUsed() throws {
        let (pair, ahead) = (try Pair(shared: 0), try StoredKeyspace())
        ahead.useFiles()
        ahead.put(0..<60)
        ahead.delete([5])
        ahead.compact()
        _ = try pair.receiver.thread.values.flush(ahead.replica, of: ahead.group)
        try pair.receiver.restart()
        // The leftover with keys 0 to 7 lacks key 5, and the first file of the sender replaces it.
        #expect(try pair.complete() == 1)
    }

    @Test func aLostSnapshotCostsOnlyItsDamagedFile() throws {
        let pair = try Pair(shared: 60)
        try corrupt(pair.receiver.path(of: 1), at: -8, on: pair.receiver.disk)
        #expect(try pair.receiver.restart(hasPeers: true).count == 1)
        let size = pair.sender.replica.files.files[0].byteCount
        #expect(try pair.transfer { _ in "" }.neededBytes == size)
        #expect(try pair.complete() == 1)
    }

    @Test func aDamagedIndexOfTheReceiverFailsOneAttempt() throws {
        let pair = try Pair(shared: 35)
        try corrupt(pair.receiver.path(of: 1), at: -8, on: pair.receiver.disk)
        #expect(try !pair.transfer().isInstalled)
        #expect(try pair.complete() == 1)
    }

    @Test func corruptionInTransitIsRefused() throws {
        let pair = try Pair(shared: 35)
        let outcome = try pair.transfer { ByteSlice([~$0[0]] + $0.array.dropFirst()) }
        #expect(outcome.copiedFiles == 1 && !outcome.isInstalled)
        #expect(try pair.complete() == 3)
    }

    @Test func replacedFilesStayWhileTheyArePinned() throws {
        let pair = try Pair(shared: 35)
        pair.sender.put(0..<60)
        pair.sender.compact()
        pair.sender.save()
        #expect(try pair.transfer().isInstalled)
        try pair.receiver.verify()
    }

    @Test(arguments: 0..<8 as Range<UInt64>)
    func transfersBetweenUnlikeFilesEqualTheModel(seed: UInt64) throws {
        let pair = try Pair(seed: seed)
        for round in 0..<8 {
            pair.both { $0.change(7 * round) }
            pair.receiver.save()
            pair.both { $0.change(25) }
            pair.sender.save()
            _ = try pair.transfer(filesMax: round % 3)
            pair.both { $0.change(5) }
            pair.sender.save()
            try pair.complete()
        }
    }
}
