import Configuration

#if canImport(Glibc)
import Glibc
#endif

/// Standard input, line by line, as it comes.
struct InputLines {
    /// A line is held whole; no topic takes a record as long.
    static let lineBytesMax = 64 << 20

    private static let readBytes = 256 << 10

    private var rest: [UInt8] = []
    private var hasEnded = false

    /// Whether `next` would have to wait for whoever writes them.
    var mustWait: Bool {
        var input = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
        return !hasEnded && poll(&input, 1, 0) == 0
    }

    /// The lines that came with the next piece of input, without their ends; nil behind the last.
    mutating func next() throws(CLIError) -> [ArraySlice<UInt8>]? {
        while !hasEnded {
            try readMore()
            guard let last = rest.lastIndex(of: 0x0a) else {
                guard rest.count <= Self.lineBytesMax else {
                    throw CLIError(
                        failure: "a line of more than \(Self.lineBytesMax) bytes",
                        cause: "records are parted by line feeds, and this input has none",
                        fix: "part it: one record a line"
                    )
                }
                continue
            }
            let lines = rest[..<last].split(separator: 0x0a, omittingEmptySubsequences: false)
            rest.removeFirst(last + 1)
            return lines
        }
        guard !rest.isEmpty else { return nil }
        defer { rest = [] }
        return [rest[...]]
    }

    private mutating func readMore() throws(CLIError) {
        var piece = [UInt8](repeating: 0, count: Self.readBytes)
        let count = read(STDIN_FILENO, &piece, piece.count)
        guard count >= 0 else {
            let reason = String(cString: strerror(errno))
            throw CLIError(
                failure: "cannot read standard input",
                cause: reason,
                fix: "martlet produce TOPIC < FILE"
            )
        }
        hasEnded = count == 0
        rest += piece.prefix(count)
    }
}
