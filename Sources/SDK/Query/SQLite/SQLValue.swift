internal import MartletCQueryShims
internal import MartletModel

/// A value that passes between SQLite and the tables; unlike a `QueryValue`, its text may be any bytes.
enum SQLValue: Hashable {
    case null
    case integer(Int64)
    case real(Double)
    case text(ByteSlice)
    case blob(ByteSlice)

    /// Copies an `sqlite3_value`.
    init(_ value: OpaquePointer?) {
        switch sqlite3_value_type(value) {
        case SQLITE_INTEGER: self = .integer(sqlite3_value_int64(value))
        case SQLITE_FLOAT: self = .real(sqlite3_value_double(value))
        case SQLITE_TEXT: self = .text(Self.bytes(of: value))
        case SQLITE_BLOB: self = .blob(Self.bytes(of: value))
        default: self = .null
        }
    }

    private static func bytes(of value: OpaquePointer?) -> ByteSlice {
        ByteSlice(sqlite3_value_blob(value), count: sqlite3_value_bytes(value))
    }

    /// Makes this the result of a function or column, given its `sqlite3_context`.
    func setAsResult(of context: OpaquePointer?) {
        switch self {
        case .null: sqlite3_result_null(context)
        case .integer(let number): sqlite3_result_int64(context, number)
        case .real(let number): sqlite3_result_double(context, number)
        case .text(let bytes), .blob(let bytes):
            bytes.withUnsafeBytes {
                martlet_sqlite_result_bytes(context, $0.baseAddress, $0.count, isText)
            }
        }
    }

    /// Binds this to a parameter of an `sqlite3_stmt`, and returns SQLite's result code.
    func bind(to statement: OpaquePointer, at index: Int32) -> Int32 {
        switch self {
        case .null: sqlite3_bind_null(statement, index)
        case .integer(let number): sqlite3_bind_int64(statement, index, number)
        case .real(let number): sqlite3_bind_double(statement, index, number)
        case .text(let bytes), .blob(let bytes):
            bytes.withUnsafeBytes {
                martlet_sqlite_bind_bytes(statement, index, $0.baseAddress, $0.count, isText)
            }
        }
    }

    /// The value as a function that takes text sees it; nil for `NULL`.
    var text: ByteSlice? {
        switch self {
        case .null: nil
        case .integer(let number): ByteSlice("\(number)")
        case .real(let number): ByteSlice("\(number)")
        case .text(let bytes), .blob(let bytes): bytes
        }
    }

    private var isText: Bool { if case .text = self { true } else { false } }

    /// The length of a text or blob, and 0 for other values.
    var byteCount: Int {
        switch self {
        case .text(let bytes), .blob(let bytes): bytes.count
        case .null, .integer, .real: 0
        }
    }
}

/// A value, and whether JSON functions embed it as JSON instead of quoting it.
struct SQLResult {
    static let null = SQLResult(value: .null)

    /// The subtype with which SQLite tells JSON from other text.
    private static let jsonSubtype = UInt32(UInt8(ascii: "J"))

    let value: SQLValue
    var isJSON = false

    func setAsResult(of context: OpaquePointer?) {
        value.setAsResult(of: context)
        if isJSON { sqlite3_result_subtype(context, Self.jsonSubtype) }
    }
}

extension SQLResult {
    /// Copies an `sqlite3_value`.
    init(_ value: OpaquePointer?) {
        self.init(value: SQLValue(value), isJSON: sqlite3_value_subtype(value) == Self.jsonSubtype)
    }
}

extension ByteSlice {
    /// Copies bytes that SQLite owns.
    init(_ start: UnsafeRawPointer?, count: Int32) {
        self.init(
            copying: UnsafeRawBufferPointer(start: start, count: start == nil ? 0 : Int(count))
        )
    }
}
