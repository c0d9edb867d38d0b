import ArgumentParser
import MartletCLISupport
import MartletModel
import MartletQuery

enum QueryFormat: String, ExpressibleByArgument, CaseIterable {
    case table, csv, json
}

/// Prints a query's rows as they arrive.
struct QueryPrinter {
    /// A table's column widths come from its first rows, so that it need not be held whole.
    private static let sampleRowsMax = 1_000
    private static let sampleBytesMax = 1 << 20

    /// A longer cell is printed whole, but does not widen its column.
    private static let paddedWidthMax = 100

    private let format: QueryFormat
    private var names: [String]?
    private var sample: [[String]] = []
    private var sampleBytes = 0
    private var widths: [Int]?

    init(_ format: QueryFormat) { self.format = format }

    mutating func print(_ batch: QueryRows) throws {
        let isFirst = names == nil
        let names = names ?? Self.unique(batch.columns)
        self.names = names
        let header = isFirst ? [batch.columns.map { QueryValue.text($0) }] : []
        switch format {
        case .json: try write(lines: batch.rows.map { Self.json($0, names) })
        case .csv: try write(lines: (header + batch.rows).map(Self.csv))
        case .table:
            let rows = (header + batch.rows).map { $0.map(Self.text) }
            sample += rows
            sampleBytes += rows.joined().reduce(0) { $0 + $1.utf8.count }
            let isFull = sample.count > Self.sampleRowsMax || sampleBytes > Self.sampleBytesMax
            if widths != nil || isFull { try printSample() }
        }
    }

    mutating func finish() throws { try printSample() }

    private mutating func printSample() throws {
        guard let first = sample.first else { return }
        let widths =
            widths
            ?? first.indices.map { column in
                sample.map { $0[column].count }.filter { $0 <= Self.paddedWidthMax }.max() ?? 0
            }
        self.widths = widths
        defer { (sample, sampleBytes) = ([], 0) }
        let lines = sample.map { row in
            let padded = zip(row.dropLast(), widths).map { cell, width in
                cell + String(repeating: " ", count: max(0, width - cell.count))
            }
            return (padded + row.suffix(1)).joined(separator: "  ")
        }
        try write(lines: lines)
    }

    private func write(lines: [String]) throws {
        var bytes: [UInt8] = []
        for line in lines {
            bytes += line.utf8
            bytes.append(UInt8(ascii: "\n"))
        }
        try Output.send(bytes)
    }

    private static func text(_ value: QueryValue) -> String {
        switch value {
        case .null: "NULL"
        case .integer(let number): "\(number)"
        case .real(let number): "\(number)"
        case .text(let text): TerminalText.escape(text)
        case .blob(let bytes): TerminalText.escape(bytes: bytes)
        }
    }

    /// An empty text is quoted, which tells it from NULL; a blob has DuckDB's escapes.
    private static func csv(_ row: [QueryValue]) -> String {
        row.map { value in
            switch value {
            case .null: ""
            case .integer, .real: text(value)
            case .text(""), .blob([]): "\"\""
            case .text(let text): CSV.line([.text(text)])
            case .blob(let bytes): bytes.map { "\\x" + TerminalText.hex($0, digits: 2) }.joined()
            }
        }.joined(separator: ",")
    }

    /// A blob is base64 in a field with a suffix, as in `martlet consume`; JSON has no infinity.
    private static func json(_ row: [QueryValue], _ names: [String]) -> String {
        let fields = zip(names, row).map { name, value in
            var name = name
            let json: String
            switch value {
            case .null: json = "null"
            case .integer: json = text(value)
            case .real(let number): json = number.isFinite ? text(value) : "null"
            case .text(let text): json = OutputValue.text(text).json
            case .blob(let bytes):
                name += RecordText.base64Suffix
                json = "\"\(Base64.encode(ByteSlice(bytes)).text)\""
            }
            return OutputValue.text(name).json + ":" + json
        }
        return "{" + fields.joined(separator: ",") + "}"
    }

    /// Numbers repeated names, which a JSON object cannot have.
    private static func unique(_ names: [String]) -> [String] {
        var taken: Set<String> = []
        return names.map { name in
            var (candidate, number) = (name, 1)
            while !taken.insert(candidate.lowercased()).inserted {
                number += 1
                candidate = "\(name)_\(number)"
            }
            return candidate
        }
    }
}
