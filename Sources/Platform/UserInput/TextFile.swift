internal import Glibc

/// Reads the small files that users write: settings, passwords and certificates.
public enum TextFile {
    /// A larger file was almost certainly named by mistake.
    public static let bytesMax = 1 << 20

    /// Returns the text without its byte order mark.
    ///
    /// Line endings are unchanged.
    public static func read(_ path: String) throws(CLIError) -> String {
        decode(try bytes(path))
    }

    /// Returns the file's bytes.
    ///
    /// Pipes and `/dev/stdin` work too.
    public static func bytes(_ path: String) throws(CLIError) -> [UInt8] {
        guard let file = fopen(path, "r") else { throw unreadable(path, errno) }
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: bytesMax + 1)
        let count = fread(&bytes, 1, bytes.count, file)
        guard ferror(file) == 0 else { throw unreadable(path, errno) }
        guard count <= bytesMax else {
            throw CLIError(
                failure: "\(path) is too large",
                cause: "settings, password and PEM files are limited to \(bytesMax) bytes",
                fix: "check that this is the right file: ls -l \(path)"
            )
        }
        return Array(bytes.prefix(count))
    }

    /// Whether the path exists but is not a regular file, so that reading it again could block.
    public static func isSpecial(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT != S_IFREG
    }

    /// Decodes UTF-8, or UTF-16 with a byte order mark, as Notepad and PowerShell write it.
    public static func decode(_ bytes: [UInt8]) -> String {
        if bytes.starts(with: [0xef, 0xbb, 0xbf]) {
            return String(decoding: bytes.dropFirst(3), as: UTF8.self)
        }
        let isLittleEndian = bytes.starts(with: [0xff, 0xfe])
        guard isLittleEndian || bytes.starts(with: [0xfe, 0xff]) else {
            return String(decoding: bytes, as: UTF8.self)
        }
        let units = stride(from: 2, to: bytes.count - 1, by: 2).map { index -> UInt16 in
            let unit = UInt16(bytes[index]) << 8 | UInt16(bytes[index + 1])
            return isLittleEndian ? unit.byteSwapped : unit
        }
        return String(decoding: units, as: UTF16.self)
    }

    private static func unreadable(_ path: String, _ code: Int32) -> CLIError {
        CLIError(
            failure: "cannot read \(path)",
            cause: String(cString: strerror(code)),
            fix: "check the path and its permissions: ls -ld \(path)"
        )
    }
}
