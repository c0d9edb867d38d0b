import Foundation
import MartletEnvironment
import MartletModel
import MartletSystemEnvironment
import Synchronization
import Testing

/// Runs `body` on a disk in a directory that goes afterwards.
func withDisk(_ body: (SystemDisk) throws -> Void) throws {
    try withDirectory { try body(SystemDisk(root: $0)) }
}

func withDirectory(_ body: (_ path: String) throws -> Void) throws {
    let root = FileManager.default.temporaryDirectory
        .appendingPathComponent("martlet-disk-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: root, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: root) }
    try body(root.path)
}

@Suite struct SystemDiskTests {
    @Test func slicesAreWrittenOneBehindTheOther() throws {
        try withDisk { disk in
            try disk.makeDirectory("a/b")
            let file = try disk.open("a/b/f", .create)
            let slices = (0..<2_000).map { ByteSlice("\($0),") } + [.empty]
            try disk.write(file, at: 3, slices)
            let expected = [0, 0, 0] + slices.flatMap(\.array)
            #expect(try disk.size(of: file) == expected.count)
            #expect(try disk.read(file, at: 0, count: expected.count + 9) == expected)
            try disk.sync(file)
        }
    }

    @Test func zeroFillLeavesWhatIsThereAndReadsAsZeros() throws {
        try withDisk { disk in
            let file = try disk.open("f", .create)
            try disk.write(file, at: 0, ["abc"])
            try disk.zeroFill(file, to: 3_000_000)
            #expect(try disk.size(of: file) == 3_000_000)
            #expect(try disk.read(file, at: 0, count: 5) == [97, 98, 99, 0, 0])
            #expect(try disk.read(file, at: 2_999_999, count: 5) == [0])
        }
    }

    @Test func namesAreSortedMovedAndRemoved() throws {
        try withDisk { disk in
            for name in ["c", "a", "b"] { disk.close(try disk.open(name, .create)) }
            #expect(try disk.list("") == ["a", "b", "c"])
            try disk.rename("c", to: "a")
            try disk.delete("b")
            try disk.syncDirectory("")
            #expect(try disk.list("") == ["a"])
            #expect(try disk.list("nowhere") == [])
        }
    }

    @Test func whatIsOpenedAgainIsWrittenOver() throws {
        try withDisk { disk in
            let file = try disk.open("f", .create)
            try disk.write(file, at: 0, ["old bytes"])
            disk.close(file)
            let again = try disk.open("f", .reopen)
            try disk.write(again, at: 0, ["new"])
            #expect(try disk.read(again, at: 0, count: 99) == Array("new bytes".utf8))
        }
    }

    @Test func aSharedFileIsThereUntilNobodyHasIt() throws {
        try withDisk { disk in
            let file = try disk.open("f", .create)
            try disk.write(file, at: 0, ["shared"])
            var shared = disk.share(file)
            let descriptor = try #require(shared?.descriptor)
            disk.close(file)
            try disk.delete("f")
            var bytes = [UInt8](repeating: 0, count: 6)
            #expect(pread(descriptor, &bytes, 6, 0) == 6)
            #expect(bytes == Array("shared".utf8))
            shared = nil
            #expect(disk.share(file) == nil)
        }
    }

    @Test func directoriesAreMadeWithThoseAboveThem() throws {
        try withDisk { disk in
            let folders = (0..<20).map { "groups/\($0)/segments" }
            try disk.makeDirectories(folders)
            try disk.makeDirectories(folders + ["groups/0/snapshots"])
            #expect(try disk.list("groups").count == 20)
            #expect(try disk.list("groups/0") == ["segments", "snapshots"])
            disk.close(try disk.open("f", .create))
            #expect(throws: DiskError.self) { try disk.makeDirectories(["groups/0", "f/g"]) }
        }
    }

    /// A node that starts with thousands of partitions syncs their folders before it writes anything.
    @Test func manyFoldersAreSyncedByOneCallAlsoBeforeTheFirstWrite() throws {
        try withDisk { disk in
            // Only who goes to each of them finds that it is missing.
            let folders = (0..<20).map { "groups/\($0)" }
            #expect(throws: DiskError.notFound(path: "groups/0")) {
                try disk.sync([], [folders[0]])
            }
            #expect(throws: Never.self) { try disk.sync([], folders) }
        }
    }

    @Test func whatIsMissingOrThereAlreadyIsToldByName() throws {
        try withDisk { disk in
            #expect(throws: DiskError.notFound(path: "f")) { try disk.open("f", .read) }
            #expect(throws: DiskError.notFound(path: "f")) { try disk.open("f", .reopen) }
            disk.close(try disk.open("f", .create))
            #expect(throws: DiskError.alreadyExists(path: "f")) { try disk.open("f", .create) }
        }
    }
}

@Suite struct IOThreadTests {
    @Test func whatAJobHoldsIsLetGoBeforeTheNextRuns() {
        final class Held: Sendable {}
        struct State { weak var last: Held? }
        let gate = Mutex(())
        let kept = Mutex(0)
        // All wait before the first is run.
        let thread = gate.withLock { _ in
            let thread = IOThread(name: "test") { gate.withLock { _ in State() } }
            for _ in 0..<3 {
                thread.submit { [held = Held()] state in
                    if state.last != nil { kept.withLock { $0 += 1 } }
                    state.last = held
                }
            }
            return thread
        }
        thread.stop()
        #expect(kept.withLock { $0 } == 0)
    }

    @Test func jobsRunInOrderOnTheStateAndStopWaitsForThem() {
        let seen = Mutex<[Int]>([])
        let thread = IOThread(name: "test") { 0 }
        for number in 0..<1_000 {
            thread.submit { state in
                state += 1
                #expect(state == number + 1)
                seen.withLock { $0.append(number) }
            }
        }
        thread.stop()
        #expect(seen.withLock { $0 } == Array(0..<1_000))
    }
}
