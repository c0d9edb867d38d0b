import MartletEnvironment
import MartletModel
import Testing

@testable import MartletSystemEnvironment

@Suite struct DryRunDiskTests {
    private func fill(_ disk: SystemDisk) throws {
        try disk.makeDirectory("d")
        for name in ["a", "b", "c"] {
            let file = try disk.open("d/\(name)", .create)
            try disk.write(file, at: 0, [ByteSlice("the content of \(name)")])
            disk.close(file)
        }
    }

    private func change(_ disk: SystemDisk) throws {
        let file = try disk.open("d/a", .readWrite)
        try disk.write(file, at: 4, [ByteSlice("CON"), ByteSlice("TENT")])
        try disk.truncate(file, to: 6)
        try disk.zeroFill(file, to: 12)
        try disk.write(file, at: 14, [ByteSlice("end")])
        try disk.sync(file)
        #expect(try disk.read(file, at: 3, count: 4) == Array(" CO\0".utf8))
        disk.close(file)
        try disk.rename("d/b", to: "d/renamed")
        try disk.delete("d/c")
        try disk.makeDirectory("d/e")
        for path in ["d/b", "d/e/new"] { disk.close(try disk.open(path, .create)) }
        #expect(throws: DiskError.notFound(path: "d/c")) { try disk.open("d/c", .read) }
        #expect(throws: DiskError.notFound(path: "d/c")) { try disk.delete("d/c") }
        #expect(throws: DiskError.alreadyExists(path: "d/a")) { try disk.open("d/a", .create) }
    }

    private func contents(_ disk: SystemDisk) throws -> [String: [UInt8]] {
        var found: [String: [UInt8]] = [:]
        let names = try disk.list("d").filter { $0 != "e" } + disk.list("d/e").map { "e/\($0)" }
        for name in names {
            let file = try disk.open("d/\(name)", .read)
            found[name] = try disk.read(file, at: 0, count: 100)
            disk.close(file)
        }
        return found
    }

    @Test func itShowsWhatARealDiskWouldAndChangesNothing() throws {
        try withDirectory { root in
            let (real, overlay) = (SystemDisk(root: root), DiskOverlay())
            try fill(real)
            let before = try contents(real)
            try change(DryRunDisk(root: root, overlay: overlay))
            let shown = try contents(DryRunDisk(root: root, overlay: overlay))
            #expect(try contents(real) == before)
            #expect(try real.list("d") == ["a", "b", "c"])
            try change(real)
            #expect(try contents(real) == shown)
        }
    }
}
