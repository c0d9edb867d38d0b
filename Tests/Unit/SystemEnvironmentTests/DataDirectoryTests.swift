import Foundation
import MartletModel
import MartletSystemEnvironment
import Testing

@Suite final class DataDirectoryTests: Sendable {
    private let root = FileManager.default.temporaryDirectory
        .appendingPathComponent("martlet-data-\(UUID().uuidString)").path

    private var path: String { root + "/deep" }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    private func open(
        cluster: UInt64 = 1,
        node: UInt64 = 2,
        forces: Bool = false
    ) throws(DataDirectoryError) -> DataDirectory {
        try DataDirectory.open(
            path,
            cluster: { ClusterID($0 == nil ? cluster : cluster + 100) },
            node: NodeID(node),
            name: "n \"1\"",
            forcesNewCluster: forces
        )
    }

    private func rewrite(_ change: (String) -> String) throws {
        let file = path + "/node.json"
        let text = try String(contentsOfFile: file, encoding: .utf8)
        try change(text).write(toFile: file, atomically: true, encoding: .utf8)
    }

    @Test func aForcedRecoveryIsRememberedUntilAStartWithoutTheSetting() throws {
        try open().refuse("rolled back")
        try open(forces: true).leaveCluster(for: ClusterID(9), report: "report")
        #expect(try DataDirectory.membership(in: path)?.formerClusters == [ClusterID(1)])
        #expect(try open(cluster: 9).forcedStage == .started)
        try open(cluster: 9).finishLeavingCluster()
        #expect(try open(cluster: 9, forces: true).forcedStage == .finished)
        #expect(try open(cluster: 9).forcedStage == nil)
    }

    @Test func aLeftoverForceSettingDoesNotOverrideARefusal() throws {
        try open().finishLeavingCluster()
        try open(forces: true).refuse("rolled back")
        #expect(throws: DataDirectoryError.refused(path, reason: "rolled back")) {
            try open(forces: true)
        }
    }

    @Test func eachStartIsCounted() throws {
        #expect(try open().boots == 1)
        #expect(try open().boots == 2)
        #expect(try open().boots == 3)
    }

    @Test func aDirectoryKeepsItsNumberAndANewOneGetsAnother() throws {
        let first = try open().incarnation
        #expect(first != .unknown)
        #expect(try open().incarnation == first)
        try FileManager.default.removeItem(atPath: path)
        #expect(try open().incarnation != first)
    }

    @Test func aNodeThatJoinedIsKnownByItsDirectoryAlone() throws {
        #expect(try !DataDirectory.isUsed(path))
        _ = try DataDirectory.open(
            path,
            cluster: { _ in ClusterID(7) },
            node: NodeID(9),
            name: "n9",
            peers: "1@a:2380,2@[::1]:2380"
        )
        let joined = RecordedMembership(
            cluster: ClusterID(7),
            node: NodeID(9),
            peers: "1@a:2380,2@[::1]:2380"
        )
        #expect(try DataDirectory.membership(in: path) == joined)
        _ = try DataDirectory.open(
            path,
            cluster: { _ in ClusterID(7) },
            node: NodeID(9),
            name: "n9"
        )
        #expect(try DataDirectory.membership(in: path) == joined, "also after another start")
    }

    /// The others may all have restarted by then, and know nothing of the disk any more.
    @Test func whoWasRefusedIsRefusedByHisOwnDirectoryFromThenOn() throws {
        do {
            let directory = try open()
            try directory.refuse("it was put back to an \"older\" copy")
            try directory.note(others: "1@a:2380")
        }
        for _ in 0..<2 {
            #expect(
                throws: DataDirectoryError.refused(
                    path,
                    reason: "it was put back to an \"older\" copy"
                )
            ) { try open() }
        }
    }

    @Test(arguments: [
        ("n1=a:2380,n2=b:2380", true), (String(repeating: "n=a:1,", count: 1_000), false),
    ])
    func initialMembersAreRecordedIfTheyFit(_ members: String, _ fits: Bool) throws {
        _ = try DataDirectory.open(
            path,
            cluster: { _ in ClusterID(7) },
            node: NodeID(9),
            name: "n1",
            members: members
        )
        #expect(try DataDirectory.membership(in: path)?.members == (fits ? members : nil))
    }

    @Test func aNodeThatFoundedItsClusterHasNotJoined() throws {
        _ = try open()
        #expect(try DataDirectory.isUsed(path))
        #expect(try DataDirectory.membership(in: path)?.peers == nil)
    }

    @Test func whoJoinedAFounderIsKnownToItsNextStarts() throws {
        let incarnation: Incarnation
        do {
            let directory = try open()
            #expect(directory.others == nil)
            try directory.note(others: "1@a:2380")
            incarnation = directory.incarnation
        }
        for _ in 0..<2 {
            let next = try open()
            #expect(next.others == "1@a:2380")
            #expect(next.incarnation == incarnation)
        }
        #expect(try open().boots == 4)
        #expect(try DataDirectory.membership(in: path)?.peers == nil)
    }

    /// On a full disk nothing new can be had, but what is there can be written over.
    @Test func aStartTakesItsSpaceFromTheOneBefore() throws {
        func number(_ name: String) throws -> UInt64 {
            let attributes = try FileManager.default.attributesOfItem(atPath: path + "/" + name)
            return try #require(attributes[.systemFileNumber] as? UInt64)
        }
        _ = try open()
        let reserved = try number("node.json.next")
        let size = try FileManager.default.attributesOfItem(atPath: path + "/node.json.next")[.size]
        #expect(size as? Int == 4_096)
        #expect(try open().boots == 2)
        #expect(try number("node.json") == reserved)
        #expect(try open().boots == 3)
    }

    @Test func aSecondProcessIsRefused() throws {
        let first = try open()
        #expect(throws: DataDirectoryError.locked(path)) { try open() }
        #expect(first.boots == 1)
    }

    @Test func anothersDirectoryIsRefused() throws {
        _ = try open()
        #expect(throws: DataDirectoryError.otherCluster(path)) { try open(cluster: 9) }
        #expect(throws: DataDirectoryError.otherNode(path, name: "n \"1\"")) { try open(node: 9) }
        #expect(try open().boots == 2)
    }

    @Test func aNewerFormatIsRefused() throws {
        _ = try open()
        try rewrite { $0.replacingOccurrences(of: "\"format\" : 1", with: "\"format\" : 7") }
        #expect(throws: DataDirectoryError.newerFormat(path, found: 7, supported: 4)) { try open() }
    }

    @Test(arguments: ["", "{", "{}", "[1]", "{\"format\": x}"])
    func whatIsNoIdentityIsRefused(text: String) throws {
        _ = try open()
        try rewrite { _ in text }
        #expect(throws: DataDirectoryError.malformed(path + "/node.json")) { try open() }
    }

    @Test func aPathThatIsAFileIsRefused() throws {
        let file = root
        #expect(FileManager.default.createFile(atPath: file, contents: nil))
        #expect(throws: DataDirectoryError.inaccessible(file, .notADirectory(file))) {
            try DataDirectory.open(file, cluster: { _ in ClusterID(1) }, node: NodeID(1), name: "n")
        }
    }

    private func restore(origin: String) throws {
        let directory = try NewDataDirectory.make(path)
        try directory.belong(
            to: ClusterID(101),
            node: NodeID(2),
            name: "n \"1\"",
            origin: origin
        )
    }

    @Test func aRestoredDirectoryBelongsToAnotherClusterAndRemembersWhy() throws {
        try restore(origin: "0a\"b")
        for boots: UInt64 in 1...2 {
            let directory = try open()
            #expect(directory.boots == boots)
            #expect(directory.origin == "0a\"b")
        }
        #expect(throws: DataDirectoryError.otherCluster(path)) { try open(cluster: 7) }
    }

    @Test func onlyAnEmptyDirectoryIsRestoredInto() throws {
        _ = try open()
        #expect(throws: DataDirectoryError.notEmpty(path)) { try restore(origin: "1") }
        #expect(try open().origin == nil)
    }

    @Test func aRestorationThatBrokeOffIsNoDataDirectory() throws {
        let directory = try NewDataDirectory.make(path)
        try FileManager.default.createDirectory(
            atPath: path + "/shard-0",
            withIntermediateDirectories: false
        )
        withExtendedLifetime(directory) {}
        #expect(throws: DataDirectoryError.self) { try open() }
    }

    @Test func aDirectoryThatWasUsedAndLostItsIdentityIsRefused() throws {
        _ = try open()
        try FileManager.default.createDirectory(
            atPath: path + "/shard-0",
            withIntermediateDirectories: false
        )
        try FileManager.default.removeItem(atPath: path + "/node.json")
        #expect(throws: DataDirectoryError.identityMissing(path + "/node.json")) { try open() }
    }
}
