internal import MartletModel

/// One line of a history, as the rig writes it.
///
/// Messages are those of the wire, in hexadecimal digits; times are nanoseconds of a clock that all
/// who record share. Three kinds of lines:
///
/// - a call: `workload`, `client`, `method`, `request`, `invoked`; and `returned` with `response`, or
///   with `code` and `error` (gRPC's number and the text's digits); neither if no answer came;
/// - a watch: `workload`, `watch` (its name), `session`; and `request` (a WatchCreateRequest) once,
///   before `response` (a WatchResponse) with `at`, once each;
/// - `healed`: when faults had ended.
struct Record: Equatable {
    var workload = ""
    var client: UInt32 = 0
    var method = ""
    var invoked: UInt64 = 0
    var returned: UInt64?
    var request: ByteSlice?
    var response: ByteSlice?
    var code: Int64 = 0
    var error = ""
    var watch: String?
    var session: Int64 = 0
    var at: UInt64 = 0
    var healed: UInt64?

    init(_ line: ArraySlice<UInt8>) throws(DecodeError) {
        guard line.count <= Limits.lineBytesMax else {
            throw .tooLarge("a line of more than \(Limits.lineBytesMax) bytes")
        }
        do {
            self = try BoundedDecoder().decode(Record.self, from: line)
        } catch let error as DecodeError {
            throw error
        } catch DecodingError.typeMismatch(_, let context), DecodingError.valueNotFound(
            _,
            let context
        )
        {
            throw .malformed(
                "\(context.codingPath.last?.stringValue ?? "the line") has the wrong type"
            )
        } catch {
            throw .malformed("invalid JSON, or a number that is out of range")
        }
    }
}

extension Record: Decodable {
    /// Accepts any name, so that unknown fields are reported instead of ignored.
    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: Key.self)
        guard !fields.allKeys.isEmpty else {
            throw DecodeError.malformed("the record has no fields")
        }
        for key in fields.allKeys {
            func value<Value: Decodable>() throws -> Value {
                try fields.decode(Value.self, forKey: key)
            }
            switch key.stringValue {
            case "workload": workload = try value()
            case "method": method = try value()
            case "watch": watch = try value()
            case "request": request = try Self.bytes(value())
            case "response": response = try Self.bytes(value())
            case "error": error = try Self.bytes(value()).text
            case "client": client = try value()
            case "invoked": invoked = try value()
            case "returned": returned = try value()
            case "at": at = try value()
            case "healed": healed = try value()
            case "session": session = try value()
            case "code": code = try value()
            default: throw DecodeError.malformed("unknown field '\(key.stringValue)'")
            }
        }
    }

    private static func bytes(_ hex: String) throws(DecodeError) -> ByteSlice {
        var digits = hex.utf8.makeIterator()
        var bytes: [UInt8] = []
        bytes.reserveCapacity(hex.utf8.count / 2)
        while let first = digits.next() {
            guard let high = nibble(first), let low = digits.next().flatMap(nibble) else {
                throw .malformed("expected pairs of lowercase hexadecimal digits")
            }
            bytes.append(high << 4 | low)
        }
        return ByteSlice(bytes)
    }

    private static func nibble(_ digit: UInt8) -> UInt8? {
        switch digit {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): digit - UInt8(ascii: "0")
        case UInt8(ascii: "a")...UInt8(ascii: "f"): digit - UInt8(ascii: "a") + 10
        default: nil
        }
    }
}
