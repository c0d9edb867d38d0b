import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletStreams

/// How `consume` prints a record.
enum RecordFormat: Equatable {
    case template([Part])

    /// Tab-separated columns, with control characters escaped.
    case table
    case json
    case yaml

    enum Part: Equatable {
        case text([UInt8])
        case topic, partition, offset, timestamp, time, key, value, headers
    }

    static let value = RecordFormat.template([.value, .text([0x0a])])

    static let tableHeader = "PARTITION\tOFFSET\tTIME\tKEY\tVALUE\n"

    static let syntax =
        "%t topic, %p partition, %o offset, %T time, %s milliseconds since 1970, %k key, %v value, "
        + "%h headers, %% percent, \\n line feed, \\t tab, \\0 NUL"

    private static let letters: [Character: Part] = [
        "t": .topic, "p": .partition, "o": .offset, "T": .time, "s": .timestamp, "k": .key,
        "v": .value, "h": .headers,
    ]

    private static let escapes: [Character: String] = [
        "n": "\n", "t": "\t", "r": "\r", "0": ByteArgument.escape(0), "\\": "\\",
    ]

    /// Parses the value of `--format`, which is escaped as in `ByteArgument`.
    init(template: String) throws(CLIError) {
        var parts: [Part] = []
        var text = ""
        var rest = template[...]
        while let character = rest.popFirst() {
            switch character {
            case "%":
                let letter = rest.popFirst()
                if letter == "%" {
                    text += "%"
                } else if let part = letter.flatMap({ Self.letters[$0] }) {
                    if !text.isEmpty { parts.append(.text(ByteArgument(argument: text).bytes)) }
                    text = ""
                    parts.append(part)
                } else {
                    throw Self.invalid(template, "%\(letter.map(String.init) ?? "")")
                }
            case "\\":
                let letter = rest.popFirst()
                guard let escaped = letter.flatMap({ Self.escapes[$0] }) else {
                    throw Self.invalid(template, "\\\(letter.map(String.init) ?? "")")
                }
                text += escaped
            default: text.append(character)
            }
        }
        if !text.isEmpty { parts.append(.text(ByteArgument(argument: text).bytes)) }
        self = .template(parts)
    }

    private static func invalid(_ template: String, _ sequence: String) -> CLIError {
        CLIError(
            failure:
                "unknown sequence '\(sequence)' in --format '\(ByteArgument(argument: template))'",
            cause: "the sequences are \(syntax)",
            fix: "--format '%k\\t%v\\n'"
        )
    }

    func write(_ record: Record, _ topic: String, _ partition: Int32, into bytes: inout [UInt8]) {
        switch self {
        case .template(let parts):
            for part in parts { Self.write(part, record, topic, partition, into: &bytes) }
        case .table:
            let data = [record.key, record.value].map {
                TerminalText.escape(bytes: $0?.array ?? [])
            }
            let cells = ["\(partition)", "\(record.offset)", UTCTime.text(record.timestamp)] + data
            bytes += cells.joined(separator: "\t").utf8
            bytes.append(0x0a)
        case .json:
            bytes += Self.object(record, topic, partition).json.utf8
            bytes.append(0x0a)
        case .yaml:
            bytes += OutputValue.list([Self.object(record, topic, partition)]).yaml.utf8
            bytes.append(0x0a)
        }
    }

    private static func write(
        _ part: Part,
        _ record: Record,
        _ topic: String,
        _ partition: Int32,
        into bytes: inout [UInt8]
    ) {
        switch part {
        case .text(let text): bytes += text
        case .topic: bytes += topic.utf8
        case .partition: bytes += "\(partition)".utf8
        case .offset: bytes += "\(record.offset)".utf8
        case .timestamp: bytes += "\(record.timestamp)".utf8
        case .time: bytes += UTCTime.text(record.timestamp).utf8
        case .key: bytes += record.key?.array ?? []
        case .value: bytes += record.value?.array ?? []
        case .headers:
            for (index, header) in record.headers.enumerated() {
                if index > 0 { bytes.append(UInt8(ascii: ",")) }
                bytes += header.name.array
                bytes.append(UInt8(ascii: "="))
                bytes += header.value?.array ?? []
            }
        }
    }

    /// The record as JSON or YAML; `key` and `value` replace the fields for its raw bytes.
    static func object(
        _ record: Record,
        _ topic: String,
        _ partition: Int32,
        key: [OutputValue.Field]? = nil,
        value: [OutputValue.Field]? = nil
    ) -> OutputValue {
        var fields: [OutputValue.Field] = [
            OutputValue.Field(name: "topic", value: .text(topic)),
            OutputValue.Field(name: "partition", value: .number(Int64(partition))),
            OutputValue.Field(name: "offset", value: .number(record.offset.number)),
            OutputValue.Field(name: "timestamp", value: .number(record.timestamp)),
        ]
        fields += key ?? [RecordText.field("key", record.key)]
        fields += value ?? [RecordText.field("value", record.value)]
        if record.headers.count > 0 {
            let headers = record.headers.map { header in
                OutputValue.fields([
                    RecordText.field("name", header.name),
                    RecordText.field("value", header.value),
                ])
            }
            fields.append(OutputValue.Field(name: "headers", value: .list(headers)))
        }
        return .fields(fields)
    }
}
