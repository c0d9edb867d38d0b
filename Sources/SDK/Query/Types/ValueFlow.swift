internal import MartletModel

/// Where a value comes from.
enum Origin: Hashable {
    case constant(SQLValue)

    /// The results of `->>` and `json_extract` for a path; nil for all computed paths.
    case field(SQLValue?)

    /// A column of a table, whose values can have any kind.
    case column(ObjectIdentifier, name: String)

    /// A table's `key`, and the results of a numbered call of a text function: text, but perhaps numerals.
    case key(ObjectIdentifier), textCall(SQLValue?)

    /// The results of `strftime('%s')`, of another date function, and of anything else.
    case epochText, call(ValueKind), computed(ValueKind)

    /// A row of a temporary table, with the address that makes it.
    case record(Int)

    static let unknown = computed(.unknown)

    /// Whether the query notes the kinds of its values.
    var isData: Bool {
        switch self {
        case .field, .column, .key, .textCall: true
        default: false
        }
    }

    var isConstant: Bool { if case .constant = self { true } else { false } }

    var kind: ValueKind {
        switch self {
        case .constant(let value): ValueKind(value)
        case .call(let kind), .computed(let kind): kind
        case .epochText: .digits(count: 10)
        case .key, .textCall: .text
        case .field, .column, .record: .unknown
        }
    }
}

/// Finds what a statement does with which values, in its bytecode, where SQLite has resolved every name.
///
/// A value is the set of origins that it can have. A set may be too large, but not too small.
struct ValueFlow {
    typealias Value = Set<Origin>

    enum Use: Hashable {
        /// Sorting and grouping compare a value with itself.
        case comparison(Value, Value, isOrdered: Bool, Affinity)
        case arithmetic(Value)
        case nullTest(Value)
        case argument(Value, of: String)
    }

    private static let depthMax = 100
    private static let numericFunctions: Set = [
        "abs", "round", "floor", "ceil", "ceiling", "trunc", "sign", "sqrt", "pow", "power", "mod",
        "exp", "ln", "log", "log2", "log10",
    ]
    private static let textFunctions: Set = [
        "char", "concat", "concat_ws", "format", "group_concat", "hex", "lower", "ltrim", "printf",
        "quote", "replace", "rtrim", "soundex", "sqlite_source_id", "sqlite_version", "string_agg",
        "trim", "typeof", "unistr", "upper",
    ]

    private(set) var uses: [Use] = []

    private var program: Program
    private let parameters: [SQLValue]
    private var results: [[Int]: Value] = [:]
    private var depth = 0

    /// The instructions that add to a cursor's table or to an aggregate, by that cursor or register.
    private var inserts: [Int: [Int]] = [:]
    private var aggregateSteps: [Int: [Int]] = [:]

    /// By cursor, the one whose table it shares, or the register that holds its only row.
    private var originals: [Int: Int] = [:]
    private var rowRegisters: [Int: Int] = [:]
    private var tables: [Int: any VirtualTable] = [:]

    /// By cursor, whether each of its keys is a term of `ORDER BY`.
    private var keys: [Int: [Bool]] = [:]

    /// `program` is that of `Marks.analyzed`.
    init(_ program: Program, _ parameters: [SQLValue], _ database: Database) throws(QueryError) {
        (self.program, self.parameters) = (program, parameters)
        for (address, step) in program.instructions.enumerated() {
            switch step.opcode {
            case "Insert", "IdxInsert", "SorterInsert":
                inserts[originals[step.p1] ?? step.p1, default: []].append(address)
            case "AggStep": aggregateSteps[step.p3, default: []].append(address)
            case "OpenDup": originals[step.p1] = originals[step.p2] ?? step.p2
            case "OpenPseudo": rowRegisters[step.p1] = step.p2
            case "VOpen": tables[step.p1] = database.table(listedAs: step.p4)
            case "SorterOpen", "OpenEphemeral": keys[step.p1] = step.sortKeys
            default: break
            }
        }
        for address in program.instructions.indices { uses += findUses(at: address) }
        guard self.program.spend(0) else {
            let hint = "split it, or shorten its longest expression"
            throw QueryError(.limitExceeded, "the query is too complex to check", hint: hint)
        }
    }

    private mutating func findUses(at address: Int) -> [Use] {
        let step = program.instructions[address]
        func read(_ register: Int) -> Value { value(of: register, at: address) }
        switch step.opcode {
        case "Eq", "Ne", "Lt", "Le", "Gt", "Ge":
            let (left, right) = (read(step.p3), read(step.p1))
            // This is how a window's frame tests whether a value is a number.
            if step.opcode == "Ge", right == [.constant(.text(""))] { return [] }
            let isOrdered = step.opcode != "Eq" && step.opcode != "Ne"
            // `IS` has the flag 0x80.
            return [.comparison(left, right, isOrdered: isOrdered, Affinity(step.p5 & 0x47))]
                + (step.p5 & 0x80 == 0 ? [] : [.nullTest(left), .nullTest(right)])
        case "Found", "NotFound", "SeekGE", "IdxDelete":
            return findComparisons(ofSearchAt: address)
        case "SorterInsert", "IdxInsert":
            // All rows of the table meet, so its first insert stands for the others.
            guard inserts[step.p1]?.first == address else { return [] }
            // A moving `min` or `max` keeps its frame in an index, with a serial number.
            let isFrame = program.instructions[max(0, address - 3)].opcode == "AddImm"
            return keys[step.p1, default: []].enumerated().map { index, isOrdered in
                let key = column(index, of: rows(of: step.p1))
                return .comparison(key, key, isOrdered: isOrdered || isFrame, .none)
            }
        case "Compare" where program.instructions[address - 1].opcode == "Permutation":
            // A sorted `UNION` merges the rows of its two sides.
            let columns = program.instructions[address - 1].p4.text.split { !$0.isNumber }
            return zip(columns.compactMap { Int($0) }, step.sortKeys).map { index, isOrdered in
                let key = read(step.p1 + index).union(read(step.p2 + index))
                return .comparison(key, key, isOrdered: isOrdered, .none)
            }
        // This is how `IN` looks for a `NULL` in its list.
        case "BitAnd" where step.p1 == step.p2 || step.p1 == step.p3: return []
        case _ where step.isArithmetic:
            return [.arithmetic(read(step.p1)), .arithmetic(read(step.p2))]
        case "If", "IfNot", "IsTrue", "Not", "BitNot": return [.arithmetic(read(step.p1))]
        case "IsNull", "NotNull": return [.nullTest(read(step.p1))]
        case "Function" where step.p2 > 0, "AggStep" where step.p2 > 0:
            let first = read(step.p2 + (step.function == "strftime" ? 1 : 0))
            switch step.function {
            case "min", "max":
                let all = candidates(ofCallAt: address)
                return [.comparison(all, all, isOrdered: true, .none)]
            case "nullif": return [.comparison(first, read(step.p2 + 1), isOrdered: false, .none)]
            case "count": return [.nullTest(first)]
            case "printf", "format":
                return Self.numericArguments(of: first.constant?.text?.text ?? "").map {
                    .arithmetic(read(step.p2 + $0))
                }
            case let name where Self.numericFunctions.contains(name): return [.arithmetic(first)]
            case let name: return [.argument(first, of: name)]
            }
        default: return []
        }
    }

    /// The positions of the arguments that `printf` reads as numbers.
    private static func numericArguments(of format: String) -> [Int] {
        var (areNumbers, isInField) = ([false], false)
        for character in format {
            if character == "%" { isInField.toggle() }
            guard isInField, character == "*" || character.isLetter && character != "l" else {
                continue
            }
            areNumbers.append(!"cqQswz".contains(character))
            isInField = character == "*"
        }
        return areNumbers.indices.filter { areNumbers[$0] }
    }

    /// `IN`, `EXCEPT` and joins search a temporary table, and so compare with each row that is inserted.
    private mutating func findComparisons(ofSearchAt address: Int) -> [Use] {
        let step = program.instructions[address]
        let (first, count) =
            step.opcode == "IdxDelete" ? (step.p2, step.p3) : (step.p3, Int(step.p4.text) ?? 0)
        let affinities = program.instructions[..<address].suffix(6 + count).last {
            $0.opcode == "Affinity" && (first..<first + count).contains($0.p1)
        }
        // `INTERSECT` searches for a whole record.
        let record = count == 0 ? value(of: first, at: address) : []
        return (0..<(count == 0 ? keys[step.p1]?.count ?? 0 : count)).map { index in
            let code = affinities.flatMap { found in
                found.p4.array.enumerated().first { found.p1 + $0.offset == first + index }
            }
            return .comparison(
                count == 0 ? column(index, of: record) : value(of: first + index, at: address),
                column(index, of: rows(of: step.p1)),
                isOrdered: false,
                Affinity(Int(code?.element ?? 0))
            )
        }
    }

    /// What `min` or `max` chooses from; the bytecode does not give the number of arguments.
    private mutating func candidates(ofCallAt address: Int) -> Value {
        let step = program.instructions[address]
        var all = value(of: step.p2, at: address)
        for index in 1..<(step.opcode == "Function" ? 1_000 : 1) {
            let next = value(of: step.p2 + index, at: address)
            if next == [.constant(.text(ByteSlice(Marks.separator)))] { break }
            all.formUnion(next)
        }
        return all
    }

    private mutating func value(of register: Int, at address: Int) -> Value {
        guard program.spend(depth < Self.depthMax ? 1 : 1 << 30),
            let writers = program.writers(of: register, at: address)
        else { return [.unknown] }
        depth += 1
        defer { depth -= 1 }
        return writers.reduce(into: []) { value, writer in
            let key = [writer, register]
            if results[key] == nil {
                // A value that depends on itself stays unknown.
                results[key] = [.unknown]
                results[key] = result(at: writer, in: register)
            }
            let found = results[key] ?? []
            value.formUnion(program.spend(found.count) ? found : [.unknown])
        }
    }

    private mutating func rows(of cursor: Int) -> Value {
        let addresses = inserts[originals[cursor] ?? cursor, default: []]
        guard !addresses.isEmpty, program.spend(addresses.count) else { return [.unknown] }
        return Value(addresses.flatMap { value(of: program.instructions[$0].p2, at: $0) })
    }

    private mutating func column(_ index: Int, of rows: Value) -> Value {
        rows.reduce(into: []) { found, origin in
            guard case .record(let row) = origin else { return found.formUnion([.unknown]) }
            let step = program.instructions[row]
            found.formUnion(index < step.p2 ? value(of: step.p1 + index, at: row) : [.unknown])
        }
    }

    /// What an instruction writes to a register; `NULL` has no origin.
    private mutating func result(at address: Int, in register: Int) -> Value {
        let step = program.instructions[address]
        func read(_ register: Int) -> Value { value(of: register, at: address) }
        switch step.opcode {
        case "Null": return []
        case "Integer": return [.constant(.integer(Int64(step.p1)))]
        case "Blob": return [.computed(.blob)]
        case "String8": return [.constant(.text(step.p4))]
        case "Variable": return [.constant(parameters[step.p1 - 1])]
        case "Copy", "SCopy", "Move": return read(step.p1 + register - step.p2)
        case "MakeRecord": return [.record(address)]
        case "RowData", "SorterData": return rows(of: step.p1)
        case "VColumn":
            guard let table = tables[step.p1] else { return [.unknown] }
            return [table.origin(ofColumn: step.p2)]
        case "Column":
            return column(step.p2, of: rowRegisters[step.p1].map(read) ?? rows(of: step.p1))
        case "Add", "Subtract": return Self.number(from: Array(read(step.p1)) + read(step.p2))
        case "Multiply", "Divide", "Remainder":
            return Self.number(from: Array(read(step.p1)) + read(step.p2) + [.unknown])
        case "Cast":
            return switch Affinity(step.p2) {
            case .numeric: Self.number(from: Array(read(step.p1)))
            case .text: Value(read(step.p1).map { $0.kind == .time ? $0 : .computed(.text) })
            case .none: [.computed(.blob)]
            }
        case "Int64", "Real", "Not", "BitNot", "IsTrue", "ZeroOrNull": return [.computed(.number)]
        case _ where step.isArithmetic: return [.computed(.number)]
        case "Concat":
            return Value(
                read(step.p2).map { .computed([.time, .month].contains($0.kind) ? .dated : .text) }
            )
        case "Function": return result(ofCallAt: address)
        case "AggFinal", "AggValue":
            return Value(aggregateSteps[step.p1, default: []].flatMap { result(ofCallAt: $0) })
        default: return [.unknown]
        }
    }

    private mutating func result(ofCallAt address: Int) -> Value {
        let step = program.instructions[address]
        func argument(_ index: Int) -> Value { value(of: step.p2 + index, at: address) }
        switch step.function {
        case "date", "datetime", "current_date", "current_timestamp": return [.call(.time)]
        case "time", "current_time": return [.call(.clock)]
        case "unixepoch": return [.call(.seconds)]
        case "julianday": return [.call(.instant)]
        case "->": return [.computed(.json)]
        case Marks.textFunction:
            let call = Origin.textCall(argument(1).constant)
            return Value(argument(0).map { $0 == .computed(.text) ? call : $0 })
        case "->>", "json_extract", "jsonb_extract":
            return [step.p4.text.hasSuffix("(2)") ? .field(argument(1).constant) : .computed(.text)]
        case "strftime":
            guard let format = argument(0).constant?.text else { return [.call(.text)] }
            return [format == "%s" ? .epochText : .call(ValueKind(format: format.text))]
        case "substr", "substring":
            if argument(0) == [.computed(.blob)] { return argument(0) }
            guard step.p4.text.hasSuffix("(3)"), argument(0) == [.computed(.time)],
                case .integer(let start) = argument(1).constant, start > 0,
                case .integer(let count) = argument(2).constant, count > 0
            else { return [.computed(.text)] }
            let sample = "2026-11-28 19:45:45.000".utf8.dropFirst(Int(start) - 1).prefix(Int(count))
            return [.computed(ValueKind(.text(ByteSlice(Array(sample)))))]
        case "min", "max": return candidates(ofCallAt: address)
        case "nullif", "first_value", "last_value", "nth_value": return argument(0)
        case let name where Self.numericFunctions.union(Marks.sums).contains(name):
            return Self.number(from: Array(argument(0)))
        case "zeroblob", "randomblob", "unhex": return [.computed(.blob)]
        case "json_valid", "json_array_length", "json_error_position": return [.computed(.number)]
        case let name:
            let isText = Self.textFunctions.contains(name) || name.hasPrefix("json")
            return [.computed(isText ? .text : .number)]
        }
    }

    /// A time plus or minus a plain number keeps its unit.
    private static func number(from operands: [Origin]) -> Value {
        let kinds = operands.map { $0 == .epochText ? .seconds : $0.kind }.filter { $0 != .number }
        guard kinds.contains(where: \.isInstant) else { return [.computed(.number)] }
        return [.computed(kinds.count == 1 ? kinds[0] : .instant)]
    }
}

extension ValueFlow.Value {
    /// The value, if it can be only one literal or parameter.
    var constant: SQLValue? {
        if count == 1, case .constant(let value) = first { value } else { nil }
    }
}
