import NodeSettings

#if canImport(Glibc)
import Glibc
#endif

/// Reads standard input line by line, as it arrives.
struct LineReader {
    private static let readBytes = 256 << 10

    private var splitter: LineSplitter
    private var hasEnded = false

    /// `alternative` is the advice for input that is not valid text.
    init(isRaw: Bool = false, alternative: String) {
        splitter = LineSplitter(isRaw: isRaw, alternative: alternative)
    }

    /// Whether `next` would block.
    var wouldBlock: Bool {
        var input = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
        return !hasEnded && poll(&input, 1, 0) == 0
    }

    /// Returns one or more lines without their terminators, or nil at the end of the input.
    mutating func next() throws(CLIError) -> [ArraySlice<UInt8>]? {
        while !hasEnded {
            var chunk = [UInt8](repeating: 0, count: Self.readBytes)
            let count = read(STDIN_FILENO, &chunk, chunk.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else {
                throw CLIError(
                    failure: "cannot read standard input",
                    cause: String(cString: strerror(errno)),
                    fix: "redirect a readable file to it"
                )
            }
            hasEnded = count == 0
            let lines = try splitter.lines(adding: chunk.prefix(count), isEnd: hasEnded)
            if !lines.isEmpty { return lines }
        }
        return nil
    }
}
