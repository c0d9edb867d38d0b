internal import FoundationEssentials
internal import MartletBytes

#if canImport(Glibc)
internal import Glibc
#endif

/// A temporary file without a name, so that no other user reads it and no crash leaves it behind.
final class ScratchFile {
    private(set) var byteCount = 0
    private let descriptor: Int32

    init() throws(MirrorError) {
        let directory = ProcessInfo.processInfo.environment["TMPDIR"] ?? "/tmp"
        var path = Array("\(directory)/martlet-XXXXXX".utf8CString)
        let descriptor = mkstemp(&path)
        guard descriptor >= 0 else { throw Self.failure(errno) }
        unlink(path)
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    func append(_ bytes: ByteSlice) throws(MirrorError) {
        var rest = bytes
        while !rest.isEmpty {
            let count = write(descriptor, rest.array, rest.count)
            guard count > 0 else { throw Self.failure(errno) }
            rest = rest[count..<rest.count]
            byteCount += count
        }
    }

    /// Returns fewer bytes at the end of the file, and none after an error.
    func read(at offset: Int, count: Int) -> ByteSlice {
        var bytes = [UInt8](repeating: 0, count: count)
        let length = pread(descriptor, &bytes, count, offset)
        return ByteSlice(bytes)[0..<max(0, length)]
    }

    private static func failure(_ code: Int32) -> MirrorError {
        .blocked(
            "cannot write a temporary file (\(String(cString: strerror(code)))): set TMPDIR to another directory"
        )
    }
}
