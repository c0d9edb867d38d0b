internal import MartletCQueryShims
internal import MartletModel

/// An error that SQLite reported.
struct SQLiteError: Error, Equatable {
    let code: Int32
    let message: String
}

/// An empty in-memory SQLite connection, which one thread uses.
final class Database {
    let handle: OpaquePointer

    /// The error of a callback, of which SQLite passes on only that there was one.
    var callbackError: (any Error)?

    /// The connected virtual tables, by the address of their `sqlite3_vtab`.
    var tables: [UInt: any VirtualTable] = [:]

    private var isDeclaringTable = false

    /// What SQLite has pointers to; it is released after the connection has closed.
    private var callbacks: [AnyObject] = []

    init() throws {
        var opened: OpaquePointer?
        let flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_MEMORY | SQLITE_OPEN_NOMUTEX
        let code = sqlite3_open_v2(":memory:", &opened, flags, nil)
        guard code == SQLITE_OK, let opened else {
            sqlite3_close(opened)
            throw SQLiteError(code: code, message: String(cString: sqlite3_errstr(code)))
        }
        handle = opened
        try check(martlet_sqlite_restrict(handle))
    }

    deinit { sqlite3_close(handle) }

    /// Throws the error behind a result code, unless it is `SQLITE_OK`.
    func check(_ code: Int32) throws {
        guard code != SQLITE_OK else { return }
        throw callbackError.take()
            ?? SQLiteError(code: code, message: String(cString: sqlite3_errmsg(handle)))
    }

    func execute(_ sql: String) throws { try check(sqlite3_exec(handle, sql, nil, nil, nil)) }

    /// The memory of the tables' pages.
    var cacheBytes: Int {
        var (current, highest): (Int32, Int32) = (0, 0)
        sqlite3_db_status(handle, SQLITE_DBSTATUS_CACHE_USED, &current, &highest, 0)
        return Int(current)
    }

    /// Lowers one of SQLite's `SQLITE_LIMIT_` values.
    func limit(_ category: Int32, to value: Int) {
        sqlite3_limit(handle, category, Int32(clamping: value))
    }

    /// Returns a pointer for the context argument of a callback, valid until the connection closes.
    func context(for object: AnyObject) -> UnsafeMutableRawPointer {
        callbacks.append(object)
        return Unmanaged.passUnretained(object).toOpaque()
    }

    /// Runs the body of a callback, and returns its result code.
    func resultCode(of body: () throws -> Void) -> Int32 {
        do {
            try body()
            return SQLITE_OK
        } catch {
            callbackError = error
            return SQLITE_ERROR
        }
    }

    /// Lets later statements only select, and call any function but the denied ones.
    func allowOnlyReading(deniedFunctions: Set<String>) {
        limit(SQLITE_LIMIT_ATTACHED, to: 0)
        let isAllowed = Callback<(action: Int32, names: [String]), Bool> { [unowned self] request in
            let (action, names) = request
            return switch action {
            case _ where isDeclaringTable: true
            case SQLITE_SELECT, SQLITE_READ, SQLITE_RECURSIVE: true
            case SQLITE_FUNCTION: !deniedFunctions.contains(names[1].lowercased())
            default: false
            }
        }
        sqlite3_set_authorizer(
            handle,
            { context, action, first, second, _, _ in
                let names = [first, second].map { $0.map { String(cString: $0) } ?? "" }
                let callback = Callback<(action: Int32, names: [String]), Bool>.at(context)
                return callback.call((action, names)) ? SQLITE_OK : SQLITE_DENY
            },
            context(for: isAllowed)
        )
    }

    /// Declares the virtual table that is being connected, which the authorizer sees as a schema change.
    func declareTable(_ sql: String) -> Int32 {
        isDeclaringTable = true
        defer { isDeclaringTable = false }
        return sqlite3_declare_vtab(handle, sql)
    }

    /// Finds a virtual table by its name in the bytecode, which is `vtab:` and its address.
    func table(listedAs name: ByteSlice) -> (any VirtualTable)? {
        UInt(name.text.dropFirst("vtab:".count), radix: 16).flatMap { tables[$0] }
    }

    /// Interrupts a running statement once `check` throws.
    func poll(everyInstructions count: Int32, _ check: @escaping () throws -> Void) {
        let callback = Callback<Void, Int32> { [unowned self] in resultCode(of: check) }
        sqlite3_progress_handler(
            handle,
            count,
            { Callback<Void, Int32>.at($0).call(()) },
            context(for: callback)
        )
    }

    /// Defines a deterministic scalar function, or replaces a built-in one.
    func defineFunction(
        _ name: String,
        argumentCount: Int32,
        _ body: @escaping ([SQLValue]) throws -> SQLValue
    ) throws {
        try define(name, argumentCount: argumentCount, flags: 0) { call, arguments in
            try body(arguments.map(SQLValue.init)).setAsResult(of: call)
        }
    }

    /// Defines a function that tells JSON from other text; a count of -1 allows any arguments.
    func defineJSONFunction(
        _ name: String,
        argumentCount: Int32,
        _ body: @escaping ([SQLResult]) throws -> SQLResult
    ) throws {
        try define(name, argumentCount: argumentCount, flags: Self.subtypeFlags) {
            call,
            arguments in
            try body(arguments.map { SQLResult($0) }).setAsResult(of: call)
        }
    }

    /// Defines an order of texts; `compare` gets only those that `martlet_compare_plainly` cannot order.
    func defineTimeCollation(
        _ name: String,
        _ compare: @escaping (ByteSlice, ByteSlice) -> Int
    ) throws {
        typealias Comparison = Callback<(ByteSlice, ByteSlice), Int32>
        let callback = Comparison { Int32(compare($0.0, $0.1).signum()) }
        let code = sqlite3_create_collation(handle, name, SQLITE_UTF8, context(for: callback)) {
            context,
            leftCount,
            left,
            rightCount,
            right in
            var order: Int32 = 0
            if martlet_compare_plainly(left, leftCount, right, rightCount, &order) { return order }
            return Comparison.at(context).call(
                (ByteSlice(left, count: leftCount), ByteSlice(right, count: rightCount))
            )
        }
        try check(code)
    }

    /// `SQLITE_SUBTYPE`, and `SQLITE_RESULT_SUBTYPE`, which versions before 3.45 lack and ignore.
    private static let subtypeFlags = SQLITE_SUBTYPE | 0x100_0000

    private func define(
        _ name: String,
        argumentCount: Int32,
        flags: Int32,
        _ body: @escaping (_ call: OpaquePointer?, _ arguments: [OpaquePointer?]) throws -> Void
    ) throws {
        typealias Call = (OpaquePointer?, [OpaquePointer?])
        let callback = Callback<Call, Void> { [unowned self] call, arguments in
            let code = resultCode { try body(call, arguments) }
            if code != SQLITE_OK { sqlite3_result_error_code(call, code) }
        }
        let code = sqlite3_create_function(
            handle,
            name,
            argumentCount,
            SQLITE_UTF8 | SQLITE_DETERMINISTIC | flags,
            context(for: callback),
            { call, count, arguments in
                let values = (0..<Int(count)).map { arguments?[$0] }
                Callback<Call, Void>.at(sqlite3_user_data(call)).call((call, values))
            },
            nil,
            nil
        )
        try check(code)
    }
}

/// A closure that a C callback finds through its context argument.
private final class Callback<Input, Output> {
    let call: (Input) -> Output

    init(_ call: @escaping (Input) -> Output) { self.call = call }

    static func at(_ context: UnsafeRawPointer?) -> Callback { object(at: context) }
}

/// Returns the object behind a pointer that was given to SQLite.
func object<Object: AnyObject>(at pointer: UnsafeRawPointer?) -> Object {
    guard let pointer else { preconditionFailure("SQLite passed no context to a callback") }
    return Unmanaged<Object>.fromOpaque(pointer).takeUnretainedValue()
}
