import Configuration
import ArgumentParser
import Bytes
import Client
import EtcdWire

/// How lines become records.
struct RecordInput {
    enum Format: String, ExpressibleByArgument, CaseIterable { case lines, json }

    var format = Format.lines

    /// What parts a key from its value in a line; none: lines are values.
    var keySeparator: [UInt8] = []

    /// Of all records that say nothing else.
    var key: ByteSlice?
    var partition: Int32?
    var headers: [(name: ByteSlice, value: ByteSlice?)] = []

    func record(from line: ArraySlice<UInt8>) throws(CLIError) -> ProducedRecord {
        switch format {
        case .lines: plain(line)
        case .json: try object(line)
        }
    }

    private func plain(_ line: ArraySlice<UInt8>) -> ProducedRecord {
        var record = ProducedRecord(
            key: key,
            value: ByteSlice(Array(line)),
            headers: headers,
            timestamp: UTCTime.now,
            partition: partition
        )
        guard !keySeparator.isEmpty, let place = line.firstRange(of: keySeparator) else {
            return record
        }
        record.key = ByteSlice(Array(line[..<place.lowerBound]))
        record.value = ByteSlice(Array(line[place.upperBound...]))
        return record
    }

    /// An object as `consume -o json` writes it; its place in the other topic is of no meaning here.
    private func object(_ line: ArraySlice<UInt8>) throws(CLIError) -> ProducedRecord {
        var record = ProducedRecord(
            key: key,
            value: nil,
            headers: headers,
            timestamp: UTCTime.now,
            partition: partition
        )
        var reader = JSONReader(Array(line))
        do throws(DecodeError) {
            try reader.fields { (name, reader) throws(DecodeError) in
                switch name {
                case "key", "key_base64": record.key = try reader.bytes(named: name)
                case "value", "value_base64": record.value = try reader.bytes(named: name)
                case "headers": record.headers = headers + (try reader.headers())
                case "timestamp":
                    guard let time = Int64(try reader.word()) else {
                        throw .malformed("a timestamp that is no whole number")
                    }
                    record.timestamp = time
                default: try reader.skipValue(depth: 0)
                }
            }
            guard !reader.hasMore else { throw .malformed("more behind the object") }
        } catch {
            throw CLIError(
                failure: "a line is no record: \(String(decoding: line.prefix(80), as: UTF8.self))",
                cause: "\(error)",
                fix: #"one object a line: {"key":"a","value":"b"}"#
            )
        }
        return record
    }
}

extension JSONReader {
    /// Goes through an object; `visit` takes each field's value.
    fileprivate mutating func fields(
        _ visit: (String, inout JSONReader) throws(DecodeError) -> Void
    ) throws(DecodeError) {
        try expect("{")
        if try take("}") { return }
        repeat {
            let name = String(decoding: try string(), as: UTF8.self)
            try expect(":")
            try visit(name, &self)
        } while try take(",")
        try expect("}")
    }

    fileprivate mutating func bytes(named name: String) throws(DecodeError) -> ByteSlice? {
        if try takeNull() { return nil }
        let text = try string()
        guard name.hasSuffix(RecordText.base64Suffix) else { return ByteSlice(text) }
        guard let bytes = Base64.decode(text) else { throw .malformed("\(name) that is no base64") }
        return ByteSlice(bytes)
    }

    fileprivate mutating func headers() throws(DecodeError) -> [(
        name: ByteSlice, value: ByteSlice?
    )] {
        var headers: [(name: ByteSlice, value: ByteSlice?)] = []
        try expect("[")
        if try take("]") { return [] }
        repeat {
            var header: (name: ByteSlice, value: ByteSlice?) = (.empty, nil)
            try fields { (name, reader) throws(DecodeError) in
                switch name {
                case "name": header.name = ByteSlice(try reader.string())
                case "value", "value_base64": header.value = try reader.bytes(named: name)
                default: try reader.skipValue(depth: 0)
                }
            }
            headers.append(header)
        } while try take(",")
        try expect("]")
        return headers
    }
}
