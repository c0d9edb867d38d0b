internal import MartletBytes

/// The bytecode of a statement, as `EXPLAIN` lists it (<https://sqlite.org/opcode.html>).
struct Program {
    struct Instruction {
        let opcode: String
        let p1, p2, p3: Int
        let p4: ByteSlice
        let p5: Int

        /// The function that it calls; `p4` is its name and number of arguments, as in `substr(3)`.
        var function: String { String(p4.text.prefix { $0 != "(" }) }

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
            case "Column", "VColumn", "Function", "MakeRecord", "AggValue", "Concat", "Add",
                "Subtract", "Multiply", "Divide", "Remainder", "And", "Or", "BitAnd", "BitOr",
                "ShiftLeft", "ShiftRight":
                p3..<p3 + 1
            default: nil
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

    /// By address, the jumps that lead to it.
    private var jumps: [Int: [Int]] = [:]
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
        var yields: [Int: [Int]] = [:]
        for (address, step) in instructions.enumerated() {
            for target in step.targets { jumps[target, default: []].append(address) }
            for register in step.outputs ?? 0..<0 {
                allWriters[register, default: []].append(address)
            }
            // The code after a coroutine sees the registers of each row that it has yielded.
            if step.opcode == "Yield" { yields[step.p1, default: []].append(address) }
            if step.opcode == "EndCoroutine" {
                jumps[address, default: []] += yields[step.p1] ?? []
            }
        }
    }

    /// The instructions whose value the register can hold at an address; nil if the search is too long.
    mutating func writers(of register: Int, at address: Int) -> [Int]? {
        let all = allWriters[register] ?? []
        guard all.count > 1 else { return all }
        var (found, seen, pending) = ([Int](), Set<Int>(), [address])
        while let next = pending.popLast() {
            let fallsThrough = next > 0 && instructions[next - 1].opcode != "Goto"
            for before in jumps[next, default: []] + (fallsThrough ? [next - 1] : []) {
                guard spend(1) else { return nil }
                guard seen.insert(before).inserted else { continue }
                let isWriter = instructions[before].outputs?.contains(register) == true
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
