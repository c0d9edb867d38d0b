internal import MartletFormats
internal import MartletModel

extension CompoundCommand {
    /// A run of bytes that two strings share, by its start in each.
    private typealias Match = (left: Int, right: Int, count: Int)

    func executeOnStrings(_ reply: inout RESPWriter) throws(CommandError) {
        if command == .lcs {
            try compareStrings(&reply)
        } else {
            reply.flag(try setAllWithExpiry())
        }
    }

    private func setAllWithExpiry() throws(CommandError) -> Bool {
        let options = try WriteOptions(request, of: command, from: firstOption + 1)
        let time = try withKey(2) { slot throws(CommandError) in
            try slot.time(of: options, in: request, command)
        }
        for index in keys {
            if let (keyword, _) = options.condition, exists(index) != (keyword == .xx) {
                return false
            }
            try withKey(index) { slot throws(CommandError) in
                try slot.requireRoom(forString: request[index + 1].count)
            }
        }
        for index in keys {
            try withKey(index) { $0.set(request[index + 1], until: time, options) }
        }
        return true
    }

    private func compareStrings(_ reply: inout RESPWriter) throws(CommandError) {
        let strings = try keys.map { index throws(CommandError) in
            try withKey(index) { slot throws(CommandError) -> ByteSlice in
                slot.noteRead()
                guard slot.type ?? .string == .string else {
                    throw CommandError("ERR The specified keys must contain string values")
                }
                return try slot.string() ?? .empty
            }
        }
        var (index, flags, shortest) = (3, Set<Keyword>(), Int64(0))
        while index < request.count {
            switch request.keyword(index) {
            case "idx", "len", "withmatchlen": flags.insert(request.keyword(index))
            case "minmatchlen" where index + 1 < request.count:
                index += 1
                shortest = try request.integer(index)
            default: throw .syntax
            }
            index += 1
        }
        guard !flags.isSuperset(of: ["idx", "len"]) else {
            throw CommandError("ERR If you want both the length and indexes, please just use IDX.")
        }
        try store.spend(bytes: 8 * (strings[0].count + 1) * (strings[1].count + 1))
        let left = strings[0].array
        let matches = Self.commonSubsequence(left, strings[1].array)
        let length = matches.reduce(0) { $0 + $1.count }
        guard !flags.contains("len") else { return reply.integer(length) }
        guard flags.contains("idx") else {
            let bytes = matches.reversed().flatMap { left[$0.left..<$0.left + $0.count] }
            return reply.bulk(ByteSlice(bytes))
        }
        let (listed, hasLengths) = (
            matches.filter { $0.count >= shortest }, flags.contains("withmatchlen")
        )
        reply.map(2)
        reply.text("matches")
        reply.array(listed.count)
        for match in listed {
            reply.array(hasLengths ? 3 : 2)
            for start in [match.left, match.right] {
                reply.array(2)
                reply.integer(start)
                reply.integer(start + match.count - 1)
            }
            if hasLengths { reply.integer(match.count) }
        }
        reply.text("len")
        reply.integer(length)
    }

    /// The runs of a longest common subsequence, from the last to the first.
    private static func commonSubsequence(_ left: [UInt8], _ right: [UInt8]) -> [Match] {
        // One row of the usual table, and a bit for each cell that says which way leads back.
        // The work limit keeps the shorter string, and so every length, within 16 bits.
        var lengths = [UInt16](repeating: 0, count: right.count)
        var skipsLeft = [UInt8](repeating: 0, count: left.count * right.count / 8 + 1)
        for (row, byte) in left.enumerated() {
            var (diagonal, before): (UInt16, UInt16) = (0, 0)
            for column in right.indices {
                let (above, cell) = (lengths[column], row * right.count + column)
                skipsLeft[cell >> 3] |= (above > before ? 1 : 0) << (cell & 7)
                before = byte == right[column] ? diagonal + 1 : max(above, before)
                (lengths[column], diagonal) = (before, above)
            }
        }
        var (row, column, matches) = (left.count - 1, right.count - 1, [Match]())
        while row >= 0, column >= 0 {
            guard left[row] == right[column] else {
                let cell = row * right.count + column
                if skipsLeft[cell >> 3] >> (cell & 7) & 1 == 1 { row -= 1 } else { column -= 1 }
                continue
            }
            let extends = matches.last?.left == row + 1 && matches.last?.right == column + 1
            let count = extends ? matches.removeLast().count : 0
            matches.append((row, column, count + 1))
            (row, column) = (row - 1, column - 1)
        }
        return matches
    }
}
