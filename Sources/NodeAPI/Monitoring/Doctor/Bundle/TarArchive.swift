internal import MartletModel

/// Writes regular files in the ustar format of POSIX.1-1988.
struct TarArchive {
    static let pathBytesMax = 100
    private static let blockBytes = 512

    private let modificationTime: Int
    private var writer = ByteWriter()

    /// `modificationTime` is that of every file, in seconds since the Unix epoch.
    init(modificationTime: Int) { self.modificationTime = max(0, modificationTime) }

    /// Adds a file that only its owner may read; directories need no entries of their own.
    mutating func add(_ path: String, _ contents: ByteSlice) {
        precondition(
            path.utf8.count <= Self.pathBytesMax,
            "the path is too long for a ustar header"
        )
        var header = [UInt8](repeating: 0, count: Self.blockBytes)
        func put(_ text: String, at offset: Int) {
            header.replaceSubrange(offset..<offset + text.utf8.count, with: text.utf8)
        }
        func put(_ number: Int, digits: Int, at offset: Int) {
            let octal = String(repeating: "0", count: digits) + String(number, radix: 8)
            put(String(octal.suffix(digits)), at: offset)
        }
        put(path, at: 0)
        put(0o600, digits: 7, at: 100)
        put(0, digits: 7, at: 108)
        put(0, digits: 7, at: 116)
        put(contents.count, digits: 11, at: 124)
        put(modificationTime, digits: 11, at: 136)
        // The checksum is computed with spaces in its own field, which the file type follows.
        put("        0", at: 148)
        put("ustar\u{0}00", at: 257)
        put(header.reduce(0) { $0 + Int($1) }, digits: 6, at: 148)
        header[154] = 0
        writer.slice(ByteSlice(header))
        writer.slice(contents)
        writer.slice(
            Self.zeros((Self.blockBytes - contents.count % Self.blockBytes) % Self.blockBytes)
        )
    }

    /// The archive, with its end marker.
    consuming func finish() -> ByteSlice {
        writer.slice(Self.zeros(2 * Self.blockBytes))
        return writer.slice
    }

    private static func zeros(_ count: Int) -> ByteSlice {
        ByteSlice([UInt8](repeating: 0, count: count))
    }
}
