package import MartletUserInput

#if canImport(Glibc)
import Glibc
#endif

/// Reads standard input or a file line by line, as it arrives.
package struct LineReader {
    private static let readBytes = 256 << 10

    private var splitter: LineSplitter
    private var hasEnded = false
    private var descriptor = STDIN_FILENO
    private var name = "standard input"

    /// `alternative` is the advice for input that is not valid text.
    package init(isRaw: Bool = false, alternative: String) {
        splitter = LineSplitter(isRaw: isRaw, alternative: alternative)
    }

    /// Opens a file, which stays open until the process exits; `-` is standard input.
    package init(path: String, alternative: String) throws(CLIError) {
        self.init(alternative: alternative)
        guard path != "-" else { return }
        name = path
        descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw readError }
    }

    /// Returns all of standard input, with a line feed after each line.
    package static func standardInput() throws(CLIError) -> [UInt8] {
        var reader = LineReader(isRaw: true, alternative: "save the input as UTF-8")
        var bytes: [UInt8] = []
        while let lines = try reader.next() { for line in lines { bytes += Array(line) + [0x0a] } }
        return bytes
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

    /// Whether `next` would block.
    package var wouldBlock: Bool {
        var input = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        return !hasEnded && poll(&input, 1, 0) == 0
    }

    /// Returns one or more lines without their terminators, or nil at the end of the input.
    package mutating func next() throws(CLIError) -> [ArraySlice<UInt8>]? {
        while !hasEnded {
            var chunk = [UInt8](repeating: 0, count: Self.readBytes)
            let count = read(descriptor, &chunk, chunk.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw readError }
            hasEnded = count == 0
            let lines = try splitter.lines(adding: chunk.prefix(count), isEnd: hasEnded)
            if !lines.isEmpty { return lines }
        }
        return nil
    }
}
