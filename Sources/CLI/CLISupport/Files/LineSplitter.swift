import MartletHost
import MartletModel

/// Splits chunks of input into lines.
///
/// Unless it is raw, it converts UTF-16 that has a byte order mark to UTF-8, and drops byte order marks
/// and the CR of CRLF. It changes no other bytes, so lines need not be UTF-8.
struct LineSplitter {
    /// A line is held in memory, and no topic accepts a record this large.
    static let lineBytesMax = 64 << 20

    private static let lineFeed: UInt8 = 0x0a
    private static let carriageReturn: UInt8 = 0x0d
    private static let byteOrderMark: [UInt8] = [0xef, 0xbb, 0xbf]

    private let isRaw: Bool
    private let alternative: String
    private var decoder = TextDecoder()

    /// The start of the current line.
    private var partial: [UInt8] = []
    private var lineCount = 0

    /// `alternative` is the advice for input that is not valid text.
    init(isRaw: Bool, alternative: String) {
        self.isRaw = isRaw
        self.alternative = alternative
    }

    /// Returns the lines that `chunk` completes.
    ///
    /// At the end, the last line needs no terminator.
    mutating func lines(
        adding chunk: ArraySlice<UInt8>,
        isEnd: Bool
    ) throws(CLIError) -> [ArraySlice<UInt8>] {
        let start = partial.count
        partial += try decode(chunk, isEnd: isEnd)
        var lines: [ArraySlice<UInt8>] = []
        if let last = partial[start...].lastIndex(of: Self.lineFeed) {
            lines = partial[..<last].split(
                separator: Self.lineFeed,
                omittingEmptySubsequences: false
            )
            partial = Array(partial[(last + 1)...])
        }
        guard partial.count <= Self.lineBytesMax else {
            throw CLIError(
                failure:
                    "line \(lineCount + lines.count + 1) is longer than \(Self.lineBytesMax) bytes",
                cause: "each line is one record",
                fix: "separate the records with line feeds"
            )
        }
        if isEnd, !clean(partial[...]).isEmpty {
            lines += lineCount + lines.count == 0 ? try linesWithoutLineFeed() : [partial[...]]
        }
        lineCount += lines.count
        return isRaw ? lines : lines.map(clean)
    }

    /// Splits input that has no line feed at all.
    ///
    /// If it ends with CR, its lines do too.
    private func linesWithoutLineFeed() throws(CLIError) -> [ArraySlice<UInt8>] {
        guard !isRaw, partial.contains(Self.carriageReturn) else { return [partial[...]] }
        guard partial.last == Self.carriageReturn else {
            throw invalid(
                "it contains CR but no line feed, so it may be one line or several",
                fix: "convert it: tr '\\r' '\\n'"
            )
        }
        return partial.dropLast().split(
            separator: Self.carriageReturn,
            omittingEmptySubsequences: false
        )
    }

    /// Concatenated files have a byte order mark at the start of later lines too.
    private func clean(_ line: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        guard !isRaw else { return line }
        let line = line.starts(with: Self.byteOrderMark) ? line.dropFirst(3) : line
        return line.last == Self.carriageReturn ? line.dropLast() : line
    }

    private mutating func decode(
        _ chunk: ArraySlice<UInt8>,
        isEnd: Bool
    ) throws(CLIError) -> ArraySlice<UInt8> {
        guard !isRaw else { return chunk }
        do {
            return try decoder.utf8(adding: Array(chunk), isEnd: isEnd)[...]
        } catch {
            throw invalid(error.rawValue, fix: "save it as UTF-8")
        }
    }

    private func invalid(_ cause: String, fix: String) -> CLIError {
        CLIError(
            failure: "cannot read the input as text",
            cause: cause,
            fix: "\(fix); or \(alternative)"
        )
    }
}
