internal import MartletModel

/// The bytecode of a statement, as `EXPLAIN` lists it (<https://sqlite.org/opcode.html>).
struct Program {
    struct Instruction {
        let opcode: String
        let p1, p2, p3: Int
        let p4: ByteSlice
        let p5: Int

        /// The function that it calls; `p4` is its name and number of arguments, as in `substr(3)`.
        var function: String { String(p4.text.prefix { $0 != "(" }) }

        /// Whether it reads the registers `p1` and `p2` as numbers, and writes one to `p3`.
        var isArithmetic: Bool { Self.arithmetic.contains(opcode) }

        private static let arithmetic: Set = [
            "Add", "Subtract", "Multiply", "Divide", "Remainder", "And", "Or", "BitAnd", "BitOr",
            "ShiftLeft", "ShiftRight",
        ]

        /// For each key of a sorter or index, listed as in `k(2,B,-N.B)`, whether `NULL` is its largest value.
        var sortKeys: [Bool] {
            p4.text.split(separator: ",", omittingEmptySubsequences: false).dropFirst().map {
                $0.hasPrefix("N.") || $0.hasPrefix("-N.")
            }
        }

        /// The registers that get a value.
        fileprivate var outputs: Range<Int>? {
            switch opcode {
            case "Cast", "AggFinal", "AddImm": p1..<p1 + 1
            case "Null": p2..<max(p2, p3) + 1
            case "Copy": p2..<p2 + p3 + 1
            case "Move": p2..<p2 + p3
            case "Integer", "Int64", "Real", "String8", "Blob", "Variable", "SCopy", "IntCopy",
                "Not", "BitNot", "IsTrue", "ZeroOrNull", "Rowid", "IdxRowid", "NewRowid",
                "Sequence", "Count", "RowData", "SorterData", "BeginSubrtn", "OffsetLimit":
                p2..<p2 + 1
            case "Column", "VColumn", "Function", "MakeRecord", "AggValue", "Concat": p3..<p3 + 1
            default: isArithmetic ? p3..<p3 + 1 : nil
            }
        }

        /// An unknown opcode counts as a jump, which can only add to a register's possible values.
        fileprivate var targets: [Int] {
            switch opcode {
            case "Jump": [p1, p2, p3]
            case "OpenEphemeral", "OpenAutoindex", "OpenPseudo", "OpenDup", "SorterOpen", "Insert",
                "IdxInsert", "SorterInsert", "IdxDelete", "AggStep", "AggInverse", "Affinity",
                "Compare", "ResultRow", "Return", "Explain":
                []
            default: outputs == nil && p2 > 0 ? [p2] : []
            }
        }
    }

    let instructions: [Instruction]

    /// By address, the instructions that can run before it.
    private var predecessors: [Int: [Int]] = [:]
    private var allWriters: [Int: [Int]] = [:]

    /// Bounds the searches, which cannot be interrupted.
    private var stepsLeft = 2_000_000

    init(of sql: String, in database: Database) throws {
        let listing = try Statement("EXPLAIN " + sql, in: database)
        var instructions: [Instruction] = []
        while let row = try listing?.next()?.map({ $0.text ?? "" }) {
            let p = row.map { Int($0.text) ?? 0 }
            instructions.append(
                .init(opcode: row[1].text, p1: p[2], p2: p[3], p3: p[4], p4: row[5], p5: p[6])
            )
        }
        self.instructions = instructions
        // By the register of a subroutine or coroutine, where it starts and hands back control.
        var (starts, exits, bodies) = ([Int: Int](), [Int: [Int]](), Set<Int>())
        var calls: [Int] = []
        for (address, step) in instructions.enumerated() {
            var fallsThrough = true
            switch step.opcode {
            case "InitCoroutine" where starts[step.p1] == nil:
                starts[step.p1] = step.p3
                bodies.insert(step.p1)
            case "EndCoroutine":
                bodies.remove(step.p1)
                fallsThrough = false
            case "Yield" where bodies.contains(step.p1), "Return":
                exits[step.p1, default: []].append(address)
            case "Yield", "Gosub":
                calls.append(address)
                fallsThrough = step.opcode == "Gosub"
            default: fallsThrough = step.opcode != "Goto"
            }
            for next in step.targets + (fallsThrough ? [address + 1] : []) {
                predecessors[next, default: []].append(address)
            }
            for register in step.outputs ?? 0..<0 {
                allWriters[register, default: []].append(address)
            }
        }
        for address in calls {
            let register = instructions[address].p1
            predecessors[address + 1, default: []] += exits[register] ?? []
            if let start = starts[register] { predecessors[start, default: []].append(address) }
        }
    }

    /// The instructions whose value the register can hold at an address; nil if the search is too long.
    mutating func writers(of register: Int, at address: Int) -> [Int]? {
        let all = allWriters[register] ?? []
        guard all.count > 1 else { return all }
        var (found, seen, pending) = ([Int](), Set<Int>(), [address])
        // The subroutines that the search has entered at their end, and so must not leave for other callers.
        var returned: Set<Int> = []
        while let next = pending.popLast() {
            for before in predecessors[next, default: []] {
                guard spend(1) else { return nil }
                let step = instructions[before]
                if step.opcode == "Return" { returned.insert(step.p1) }
                if step.opcode == "Gosub", step.p2 == next, returned.contains(step.p1) { continue }
                guard seen.insert(before).inserted else { continue }
                let isWriter = step.outputs?.contains(register) == true
                if isWriter { found.append(before) } else { pending.append(before) }
            }
        }
        return found
    }

    /// Returns false once an analysis has taken too many steps.
    mutating func spend(_ steps: Int) -> Bool {
        stepsLeft -= steps
        return stepsLeft > 0
    }
}
