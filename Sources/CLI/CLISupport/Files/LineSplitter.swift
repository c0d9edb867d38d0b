import MartletUserInput

/// Splits chunks of input into lines.
///
/// Unless it is raw, it converts UTF-16 that has a byte order mark to UTF-8, and drops byte order marks
/// and the CR of CRLF. It changes no other bytes, so lines need not be UTF-8.
struct LineSplitter {
    /// A line is held in memory, and no topic accepts a record this large.
    static let lineBytesMax = 64 << 20

    private enum Encoding: Equatable {
        case undetected
        case bytes
        case utf16(isLittleEndian: Bool)
    }

    private static let lineFeed: UInt8 = 0x0a
    private static let carriageReturn: UInt8 = 0x0d
    private static let byteOrderMark: [UInt8] = [0xef, 0xbb, 0xbf]

    private let isRaw: Bool
    private let alternative: String
    private var encoding: Encoding

    /// Input that does not yet reveal the encoding or complete a UTF-16 character.
    private var undecoded: [UInt8] = []

    /// The start of the current line.
    private var partial: [UInt8] = []
    private var lineCount = 0

    /// `alternative` is the advice for input that is not valid text.
    init(isRaw: Bool, alternative: String) {
        self.isRaw = isRaw
        self.alternative = alternative
        encoding = isRaw ? .bytes : .undetected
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
        guard encoding != .bytes else { return chunk }
        undecoded += chunk
        if encoding == .undetected {
            let marks: [[UInt8]] = [[0xff, 0xfe, 0, 0], [0, 0, 0xfe, 0xff], [0xfe, 0xff]]
            let mayGrow = marks.contains {
                $0.count > undecoded.count && $0.starts(with: undecoded)
            }
            guard isEnd || !mayGrow else { return [] }
            guard !marks.prefix(2).contains(where: { undecoded.starts(with: $0) }) else {
                throw invalid("it is UTF-32", fix: "convert it: iconv -f UTF-32 -t UTF-8")
            }
            let isLittleEndian = undecoded.starts(with: [0xff, 0xfe])
            let isUTF16 = isLittleEndian || undecoded.starts(with: [0xfe, 0xff])
            encoding = isUTF16 ? .utf16(isLittleEndian: isLittleEndian) : .bytes
        }
        guard case .utf16(let isLittleEndian) = encoding else {
            defer { undecoded = [] }
            return undecoded[...]
        }
        var units = stride(from: 0, to: undecoded.count - 1, by: 2).map { index -> UInt16 in
            let unit = UInt16(undecoded[index]) << 8 | UInt16(undecoded[index + 1])
            return isLittleEndian ? unit.byteSwapped : unit
        }
        if let last = units.last, UTF16.isLeadSurrogate(last) { units.removeLast() }
        undecoded.removeFirst(units.count * 2)
        guard let text = String(validating: units, as: UTF16.self), !isEnd || undecoded.isEmpty
        else {
            throw invalid(
                "it starts with a UTF-16 byte order mark, but is not valid UTF-16",
                fix: "check that it is complete"
            )
        }
        return ArraySlice(text.utf8)
    }

    private func invalid(_ cause: String, fix: String) -> CLIError {
        CLIError(
            failure: "cannot read the input as text",
            cause: cause,
            fix: "\(fix); or \(alternative)"
        )
    }
}
