import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletModel

/// Converts lines to records.
struct RecordInput {
    enum Format: String, ExpressibleByArgument, CaseIterable { case lines, json, csv }

    var format = Format.lines

    /// Separates a line's key from its value.
    ///
    /// If it is empty, the whole line is the value.
    var keySeparator: [UInt8] = []
    var isRaw = false

    /// The defaults for every record.
    var key: ByteSlice?
    var partition: Int32?
    var headers: [(name: ByteSlice, value: ByteSlice?)] = []

    /// Expands `\t`, `\0`, `\\` and `\xNN`, and the escapes of `ByteArgument`.
    ///
    /// Any other backslash stands for itself.
    static func separator(_ text: String) -> [UInt8] {
        let escapes: [Character: UInt8] = ["t": 0x09, "0": 0, "\\": 0x5c]
        var bytes: [UInt8] = []
        var rest = text[...]
        while let character = rest.popFirst() {
            if character == "\\", let byte = rest.first.flatMap({ escapes[$0] }) {
                bytes.append(byte)
                rest.removeFirst()
            } else if character == "\\", let match = rest.prefixMatch(of: /x([0-9a-fA-F]{2})/),
                let byte = UInt8(match.1, radix: 16)
            {
                bytes.append(byte)
                rest.removeFirst(3)
            } else if character == "\0", let byte = UInt8(rest.prefix(2), radix: 16) {
                bytes.append(byte)
                rest = rest.dropFirst(2)
            } else {
                bytes += character.utf8
            }
        }
        return bytes
    }

    func record(value: ByteSlice?) -> ProducedRecord {
        ProducedRecord(
            key: key,
            value: value,
            headers: headers,
            timestamp: UTCTime.now,
            partition: partition
        )
    }

    /// Returns nil for a blank line among JSON or key-value lines.
    ///
    /// Among plain lines it is an empty value.
    func record(from line: ArraySlice<UInt8>) throws(JSONRecord.Invalid) -> ProducedRecord? {
        let isBlank = line.allSatisfy { $0 == 0x20 || $0 == 0x09 || $0 == 0x0d }
        guard format != .json else {
            return isBlank ? nil : try JSONRecord.parse(line, defaults: record(value: nil))
        }
        guard !keySeparator.isEmpty, let range = line.firstRange(of: keySeparator) else {
            let isSkipped = isBlank && !keySeparator.isEmpty && !isRaw
            return isSkipped ? nil : record(value: ByteSlice(Array(line)))
        }
        var record = record(value: ByteSlice(Array(line[range.upperBound...])))
        record.key = ByteSlice(Array(line[..<range.lowerBound]))
        return record
    }
}
