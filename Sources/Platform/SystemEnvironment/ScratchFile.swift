internal import Glibc
public import MartletEnvironment
public import MartletModel

/// A temporary file without a name, so that no other user reads it and no crash leaves it behind.
public final class ScratchFile {
    /// `TMPDIR`, or else `/tmp`.
    public static var defaultDirectory: String {
        getenv("TMPDIR").flatMap { $0.pointee == 0 ? nil : String(cString: $0) } ?? "/tmp"
    }

    public private(set) var byteCount = 0

    /// Closes the file when it is released.
    private let disk: SystemDisk
    private let file: FileID

    public init(in directory: String) throws(DiskError) {
        let name = ".martlet-\(String(UInt64.random(in: 0...UInt64.max), radix: 36))"
        disk = SystemDisk(root: directory)
        do throws(DiskError) {
            file = try disk.open(name, .create)
        } catch {
            guard case .notFound = error else { throw error }
            throw .failed(path: "", reason: "the directory does not exist")
        }
        try disk.delete(name)
    }

    public func append(_ bytes: ByteSlice) throws(DiskError) {
        try disk.write(file, at: byteCount, [bytes])
        byteCount += bytes.count
    }

    /// Returns fewer than `count` bytes only at the end of the file.
    public func read(at offset: Int, count: Int) throws(DiskError) -> ByteSlice {
        ByteSlice(try disk.read(file, at: offset, count: count))
    }

    public func sync() throws(DiskError) { try disk.sync(file) }
}
