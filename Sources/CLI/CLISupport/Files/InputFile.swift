package import MartletUserInput

#if canImport(Glibc)
import Glibc
#endif

/// Standard input or a file, read as bytes.
package final class InputFile {
    private static let chunkBytes = 256 << 10

    /// The path, or "standard input".
    package let name: String
    private let descriptor: Int32

    /// Standard input.
    package init() { (name, descriptor) = ("standard input", STDIN_FILENO) }

    /// Opens a file; `-` is standard input.
    package init(path: String) throws(CLIError) {
        name = path == "-" ? "standard input" : path
        descriptor = path == "-" ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw readError }
    }

    deinit { if descriptor > STDIN_FILENO { close(descriptor) } }

    package var isTerminal: Bool { isatty(descriptor) == 1 }

    /// Whether `next` would block.
    var wouldBlock: Bool {
        var input = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        return poll(&input, 1, 0) == 0
    }

    /// Returns the bytes that have arrived, or none at the end of the input.
    func next() throws(CLIError) -> ArraySlice<UInt8> {
        var chunk = [UInt8](repeating: 0, count: Self.chunkBytes)
        while true {
            let count = read(descriptor, &chunk, chunk.count)
            if count >= 0 { return chunk.prefix(count) }
            guard errno == EINTR else { throw readError }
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

    private var readError: CLIError {
        let cause = String(cString: strerror(errno))
        return CLIError(
            failure: "cannot read \(name)",
            cause: cause,
            fix: descriptor == STDIN_FILENO
                ? "redirect a readable file to it" : "check the path: ls -l \(name)"
        )
    }
}
