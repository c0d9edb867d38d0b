package import MartletHost

#if canImport(Glibc)
import Glibc
#endif

/// Standard input or a file, read as bytes.
package final class InputFile {
    private static let chunkBytes = 256 << 10

    /// The path, or "standard input".
    package var name: String { file.path }
    private let file: OpenFile

    /// Standard input.
    package init() { file = OpenFile(borrowing: STDIN_FILENO, name: "standard input") }

    private init(_ file: OpenFile) { self.file = file }

    /// Opens a file; `-` is standard input.
    package convenience init(path: String) throws(CLIError) {
        guard path != "-" else {
            self.init()
            return
        }
        let file: OpenFile
        do throws(FileError) {
            file = try OpenFile(path, .read)
        } catch {
            throw Self.unreadable(error, isStandardInput: false)
        }
        self.init(file)
    }

    package var isTerminal: Bool { isatty(file.descriptor) == 1 }

    /// Whether `next` would block.
    var wouldBlock: Bool {
        var input = pollfd(fd: file.descriptor, events: Int16(POLLIN), revents: 0)
        return poll(&input, 1, 0) == 0
    }

    var isRegular: Bool {
        get throws(CLIError) {
            try CLIError.reading { () throws(FileError) in try file.status().kind == .regular }
        }
    }

    /// Makes a regular file return its last `byteCount` bytes again.
    func rewind(by byteCount: Int) throws(CLIError) {
        try CLIError.reading { () throws(FileError) in try file.seek(by: -byteCount) }
    }

    /// Returns the bytes that have arrived, or none at the end of the input.
    func next() throws(CLIError) -> ArraySlice<UInt8> {
        do throws(FileError) {
            return try file.readNext(bytesMax: Self.chunkBytes)
        } catch {
            throw Self.unreadable(error, isStandardInput: file.descriptor == STDIN_FILENO)
        }
    }

    /// Returns the rest of the input; `fix` is the advice if that exceeds `bytesMax`.
    package func readAll(bytesMax: Int, fix: String) throws(CLIError) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count <= bytesMax {
            let chunk = try next()
            if chunk.isEmpty { return bytes }
            bytes += chunk
        }
        throw CLIError(
            failure: "\(name) is too large",
            cause: "this command reads at most \(bytesMax) bytes from it",
            fix: fix
        )
    }

    private static func unreadable(_ error: FileError, isStandardInput: Bool) -> CLIError {
        CLIError(
            failure: "cannot read \(error.path)",
            cause: error.reason,
            fix: isStandardInput
                ? "redirect a readable file to it" : "check the path: ls -l \(error.path)"
        )
    }
}
