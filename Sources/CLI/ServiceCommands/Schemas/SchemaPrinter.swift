import MartletCLISupport
import MartletModel
import MartletQuery
import MartletSchemas
import MartletStreams

/// Writes records for `consume --decode`, with the keys and values that have a schema as JSON.
struct SchemaPrinter {
    /// Binary data that only looks like schema IDs could otherwise warn for every record.
    private static let warningsMax = 10

    private let decoder: RecordDecoder
    private var warnedIDs: Set<Int32> = []

    init(_ decoder: RecordDecoder) { self.decoder = decoder }

    mutating func write(
        _ record: Record,
        _ topic: String,
        _ partition: Int32,
        as format: RecordFormat,
        into bytes: inout [UInt8]
    ) async throws {
        let position = (partition, record.offset.number)
        let key = try await decode(record.key, "key", at: position)
        let value = try await decode(record.value, "value", at: position)
        switch format {
        case .template, .table:
            var decoded = record
            if let key { decoded.key = ByteSlice(key.json.text) }
            if let value { decoded.value = ByteSlice(value.json.text) }
            format.write(decoded, topic, partition, into: &bytes)
        case .json, .yaml:
            let object = RecordFormat.object(
                record,
                topic,
                partition,
                key: key.map { Self.fields("key", $0) },
                value: value.map { Self.fields("value", $0) }
            )
            bytes += (format == .json ? object.json : OutputValue.list([object]).yaml).utf8
            bytes.append(0x0a)
        }
    }

    /// Returns nil for bytes that are to be printed as they are.
    private mutating func decode(
        _ bytes: ByteSlice?,
        _ name: String,
        at position: (partition: Int32, offset: Int64)
    ) async throws -> (id: Int32, json: JSONValue)? {
        switch try await decoder.decode(bytes?.array ?? []) {
        case .decoded(let id, let json): return (id, json)
        case .notFramed: return nil
        case .failed(let id, let reason):
            guard warnedIDs.count < Self.warningsMax, warnedIDs.insert(id).inserted else {
                return nil
            }
            Output.warn(
                "cannot decode the \(name) at offset \(position.offset) of partition \(position.partition) "
                    + "with schema \(id): \(reason); such \(name)s are printed unchanged"
            )
            return nil
        }
    }

    private static func fields(
        _ name: String,
        _ decoded: (id: Int32, json: JSONValue)
    ) -> [OutputValue.Field] {
        [
            OutputValue.Field(name: name, value: OutputValue(decoded.json)),
            OutputValue.Field(name: name + "_schema_id", value: .integer(decoded.id)),
        ]
    }
}
