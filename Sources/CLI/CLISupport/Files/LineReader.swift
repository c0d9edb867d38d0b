package import MartletHost

/// Reads standard input or a file line by line, as it arrives.
package struct LineReader {
    private var splitter: LineSplitter
    private var hasEnded = false
    private var byteCount = 0
    private var file = InputFile()

    /// `alternative` is the advice for input that is not valid text.
    package init(isRaw: Bool = false, alternative: String) {
        splitter = LineSplitter(isRaw: isRaw, alternative: alternative)
    }

    /// Opens a file; `-` is standard input.
    package init(path: String, alternative: String) throws(CLIError) {
        self.init(alternative: alternative)
        file = try InputFile(path: path)
    }

    /// Returns all of standard input, with a line feed after each line.
    package static func standardInput() throws(CLIError) -> [UInt8] {
        var reader = LineReader(isRaw: true, alternative: "save the input as UTF-8")
        var bytes: [UInt8] = []
        while let lines = try reader.next() { for line in lines { bytes += Array(line) + [0x0a] } }
        return bytes
    }

    /// Shows `body` all lines without consuming them, unless the input is a stream that cannot be reread.
    package func preview(_ body: ([ArraySlice<UInt8>]) throws(CLIError) -> Void) throws(CLIError) {
        guard try file.isRegular else { return }
        var copy = self
        while let lines = try copy.next() { try body(lines) }
        try file.rewind(by: copy.byteCount - byteCount)
    }

    /// Whether `next` would block.
    package var wouldBlock: Bool { !hasEnded && file.wouldBlock }

    /// Returns one or more lines without their terminators, or nil at the end of the input.
    package mutating func next() throws(CLIError) -> [ArraySlice<UInt8>]? {
        while !hasEnded {
            let chunk = try file.next()
            hasEnded = chunk.isEmpty
            byteCount += chunk.count
            let lines = try splitter.lines(adding: chunk, isEnd: hasEnded)
            if !lines.isEmpty { return lines }
        }
        return nil
    }
}
