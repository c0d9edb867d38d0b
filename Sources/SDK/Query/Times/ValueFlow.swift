internal import MartletBytes

/// Where a value comes from.
enum Origin: Hashable {
    case constant(SQLValue)

    /// The results of `->>` and `json_extract` for a path, whose kinds show only when the query runs.
    case field(SQLValue)

    /// The results of `strftime('%s')`, of another date function, and of anything else.
    case epochText, call(TimeKind), computed(TimeKind)

    /// A row of a temporary table, with the address that makes it.
    case record(Int)

    static let unknown = computed(.unknown)

    var isField: Bool { if case .field = self { true } else { false } }
    var isConstant: Bool { if case .constant = self { true } else { false } }

    var kind: TimeKind {
        switch self {
        case .constant(let value): TimeKind(value)
        case .call(let kind), .computed(let kind): kind
        case .epochText: .digits(count: 10)
        case .field, .record: .unknown
        }
    }
}

/// Finds what a statement does with which values, in its bytecode, where SQLite has resolved every name.
///
/// A value is the set of origins that it can have. A set may be too large, but not too small.
struct ValueFlow {
    typealias Value = Set<Origin>

    enum Use: Hashable {
        /// `converts` is whether an affinity first gives numbers and digits the same type.
        case comparison(Value, Value, isOrdered: Bool, converts: Bool)
        case arithmetic(Value)
        case nullTest(Value)
        case argument(Value, of: String)
        case output(Value, column: Int)
    }

    private static let depthMax = 100
    private static let numericFunctions: Set = [
        "abs", "avg", "sum", "total", "round", "floor", "ceil", "ceiling", "trunc",
    ]
    private static let selectingFunctions: Set = [
        "min", "max", "nullif", "first_value", "last_value", "nth_value",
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
    private var topicCursors: Set<Int> = []

    init(_ program: Program, _ parameters: [SQLValue], _ database: Database) {
        (self.program, self.parameters) = (program, parameters)
        for (address, step) in program.instructions.enumerated() {
            switch step.opcode {
            case "Insert", "IdxInsert", "SorterInsert":
                inserts[originals[step.p1] ?? step.p1, default: []].append(address)
            case "AggStep": aggregateSteps[step.p3, default: []].append(address)
            case "OpenDup": originals[step.p1] = originals[step.p2] ?? step.p2
            case "OpenPseudo": rowRegisters[step.p1] = step.p2
            case "VOpen" where database.table(listedAs: step.p4) is TopicTable:
                topicCursors.insert(step.p1)
            default: break
            }
        }
        for address in program.instructions.indices { uses += findUses(at: address) }
    }

    private mutating func findUses(at address: Int) -> [Use] {
        let step = program.instructions[address]
        func read(_ register: Int) -> Value { value(of: register, at: address) }
        switch step.opcode {
        case "Eq", "Ne", "Lt", "Le", "Gt", "Ge":
            let (left, right) = (read(step.p3), read(step.p1))
            let isOrdered = step.opcode != "Eq" && step.opcode != "Ne"
            // `IS` has the flag 0x80, and the affinities from TEXT on are above 0x41.
            return [.comparison(left, right, isOrdered: isOrdered, converts: step.p5 & 0x47 > 0x41)]
                + (step.p5 & 0x80 == 0 ? [] : [.nullTest(left), .nullTest(right)])
        case "Found", "NotFound", "SeekGE": return findComparisons(ofSearchAt: address)
        case "Add", "Subtract", "Multiply", "Divide", "Remainder":
            return [.arithmetic(read(step.p1)), .arithmetic(read(step.p2))]
        case "Cast" where step.p2 > 0x42: return [.arithmetic(read(step.p1))]
        case "IsNull", "NotNull": return [.nullTest(read(step.p1))]
        case "ResultRow": return (0..<step.p2).map { .output(read(step.p1 + $0), column: $0) }
        case "Function" where step.p2 > 0, "AggStep" where step.p2 > 0:
            let first = read(step.p2 + (step.function == "strftime" ? 1 : 0))
            if Self.numericFunctions.contains(step.function) { return [.arithmetic(first)] }
            if step.opcode == "Function", ["min", "max"].contains(step.function) {
                return [.comparison(first, read(step.p2 + 1), isOrdered: true, converts: false)]
            }
            if step.function == "count" { return [.nullTest(first)] }
            // The bytecode does not give the number of arguments of `json_object` and the like.
            guard step.function.hasPrefix("json"), step.p4.text.hasSuffix("(-1)") else {
                return [.argument(first, of: step.function)]
            }
            return (0..<16).map { .argument(read(step.p2 + $0), of: step.function) }
        default: return []
        }
    }

    /// `IN` and joins search a temporary table, and so compare with each row that is inserted.
    private mutating func findComparisons(ofSearchAt address: Int) -> [Use] {
        let step = program.instructions[address]
        let affinities = program.instructions[..<address].suffix(6).last { $0.opcode == "Affinity" }
        var found: [Use] = []
        for case .record(let row) in rows(of: step.p1) where program.instructions[row].p1 != step.p3
        {
            for index in 0..<(Int(step.p4.text) ?? 0) where program.spend(100) {
                let (own, other) = (value(of: step.p3 + index, at: address), column(index, of: row))
                let converts = affinities?.p4.array.contains { $0 > 0x41 } == true
                found.append(.comparison(own, other, isOrdered: false, converts: converts))
            }
        }
        return found
    }

    private mutating func value(of register: Int, at address: Int) -> Value {
        guard depth < Self.depthMax, let writers = program.writers(of: register, at: address) else {
            return [.unknown]
        }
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

    private mutating func column(_ index: Int, of row: Int) -> Value {
        let step = program.instructions[row]
        return index < step.p2 ? value(of: step.p1 + index, at: row) : [.unknown]
    }

    /// What an instruction writes to a register; `NULL` has no origin.
    private mutating func result(at address: Int, in register: Int) -> Value {
        let step = program.instructions[address]
        func read(_ register: Int) -> Value { value(of: register, at: address) }
        switch step.opcode {
        case "Null": return []
        case "Integer": return [.constant(.integer(Int64(step.p1)))]
        case "Int64", "Real": return [.computed(.number)]
        case "String8": return [.constant(.text(step.p4))]
        case "Variable": return [.constant(parameters[step.p1 - 1])]
        case "Copy", "SCopy", "Move": return read(step.p1 + register - step.p2)
        case "MakeRecord": return [.record(address)]
        case "RowData", "SorterData": return rows(of: step.p1)
        case "VColumn" where topicCursors.contains(step.p1):
            return [.computed(TopicTable.Column(rawValue: step.p2)?.kind ?? .unknown)]
        case "Column":
            let found = rowRegisters[step.p1].map(read) ?? rows(of: step.p1)
            return found.reduce(into: []) { value, origin in
                guard case .record(let row) = origin else { return value.formUnion([.unknown]) }
                value.formUnion(column(step.p2, of: row))
            }
        case "Add", "Subtract": return Self.number(from: Array(read(step.p1)) + read(step.p2))
        case "Multiply", "Divide", "Remainder":
            return Self.number(from: Array(read(step.p1)) + read(step.p2) + [.unknown])
        case "Cast" where step.p2 > 0x42: return Self.number(from: Array(read(step.p1)))
        case "Cast": return Value(read(step.p1).map { $0.kind == .time ? $0 : .unknown })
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
        case "->>", "json_extract":
            guard step.p4.text.hasSuffix("(2)") else { return [.unknown] }
            return [argument(1).constant.map(Origin.field) ?? .unknown]
        case "strftime":
            guard let format = argument(0).constant?.text else { return [.call(.text)] }
            return [format == "%s" ? .epochText : .call(TimeKind(format: format.text))]
        case "substr", "substring":
            guard step.p4.text.hasSuffix("(3)"), argument(0) == [.computed(.time)],
                case .integer(let start) = argument(1).constant, start > 0,
                case .integer(let count) = argument(2).constant, count > 0
            else { return [.computed(.text)] }
            let sample = "2026-11-28 19:45:45.000".utf8.dropFirst(Int(start) - 1).prefix(Int(count))
            return [.computed(TimeKind(.text(ByteSlice(Array(sample)))))]
        case "min" where step.opcode == "Function", "max" where step.opcode == "Function":
            return argument(0).union(argument(1))
        case let name where Self.selectingFunctions.contains(name): return argument(0)
        case let name where Self.numericFunctions.contains(name):
            return Self.number(from: Array(argument(0)))
        default: return [.unknown]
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
