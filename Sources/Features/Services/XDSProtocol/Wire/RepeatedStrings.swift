internal import MartletEtcdWire
internal import MartletModel

// What the generated code calls for a `repeated string`, whose empty elements are written too.

extension WireReader {
    mutating func read(_ values: inout [String]) throws(DecodeError) {
        var value = ""
        try read(&value)
        values.append(value)
    }
}

extension WireLength {
    static func field(_ tag: Int, _ values: [String]) -> Int {
        values.reduce(0) { $0 + ($1.isEmpty ? tag + 1 : field(tag, $1)) }
    }
}

extension ByteWriter {
    mutating func field(_ tag: UInt64, _ values: [String]) {
        for value in values {
            if value.isEmpty { varints(tag, 0) } else { field(tag, value) }
        }
    }
}
