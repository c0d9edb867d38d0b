import MartletFormats
import MartletModel

/// Writes a CPU profile in pprof's format; the field numbers are those of its `profile.proto`.
struct PprofEncoder {
    private var writer = ByteWriter()
    private var strings: [String: Int] = [:]

    /// A frame is one location, and all frames with one name share a function.
    private var locations: [Substring: Int] = [:]
    private var functions: [String: Int] = [:]

    /// The addresses in the program's file that `symbols` should cover.
    static func addresses(in profile: NodeProfile) -> Set<UInt64> {
        Set(profile.stacks.lazy.flatMap { $0.backtrace.split(separator: " ") }.compactMap(address))
    }

    /// A frame without a symbol is named by its address, which `addr2line` can look up later.
    static func encode(
        _ profile: NodeProfile,
        symbols: [UInt64: (name: String, symbol: String)]
    ) -> ByteSlice {
        var encoder = PprofEncoder()
        encoder.write(profile, symbols)
        return encoder.writer.slice
    }

    private static func address(of frame: Substring) -> UInt64? {
        frame.hasPrefix("0x") ? UInt64(frame.dropFirst(2), radix: 16) : nil
    }

    private mutating func write(
        _ profile: NodeProfile,
        _ symbols: [UInt64: (name: String, symbol: String)]
    ) {
        _ = index(of: "")
        let time = [1: index(of: "cpu"), 2: index(of: "nanoseconds")]
        write(1, [1: index(of: "samples"), 2: index(of: "count")])
        write(1, time)
        write(11, time)
        // The mapping says that it has functions, so that pprof does not look for the program.
        write(3, [1: 1, 5: index(of: "martlet"), 6: index(of: profile.buildId ?? ""), 7: 1])
        writer.numbers([
            9: Int(profile.timeMs) &* 1_000_000, 10: Int(profile.durationMs) &* 1_000_000,
            12: profile.periodNs,
        ])
        for stack in profile.stacks {
            var sample = ByteWriter()
            for frame in stack.backtrace.split(separator: " ") {
                sample.numbers([1: location(of: frame, symbols)])
            }
            sample.numbers([2: stack.samples])
            sample.numbers([2: stack.samples &* profile.periodNs])
            sample.message(3, [1: index(of: "thread"), 2: index(of: stack.thread)])
            writer.bytes(2, sample.slice)
        }
    }

    private mutating func write(_ field: UInt64, _ numbers: [Int: Int]) {
        writer.message(field, numbers)
    }

    private mutating func location(
        of frame: Substring,
        _ symbols: [UInt64: (name: String, symbol: String)]
    ) -> Int {
        if let known = locations[frame] { return known }
        let (id, address) = (locations.count + 1, Self.address(of: frame))
        locations[frame] = id
        let (name, symbol) = address.flatMap { symbols[$0] } ?? (String(frame), String(frame))
        let function = functions[symbol] ?? functions.count + 1
        if functions.updateValue(function, forKey: symbol) == nil {
            write(5, [1: function, 2: index(of: name), 3: index(of: symbol)])
        }
        var location = ByteWriter()
        location.numbers([1: id, 2: 1, 3: Int(truncatingIfNeeded: address ?? 0)])
        location.message(4, [1: function])
        writer.bytes(4, location.slice)
        return id
    }

    /// The text's position in the string table, to which it is added if it is new.
    private mutating func index(of text: String) -> Int {
        if let known = strings[text] { return known }
        let index = strings.count
        strings[text] = index
        writer.bytes(6, ByteSlice(text))
        return index
    }
}

extension ByteWriter {
    fileprivate mutating func numbers(_ fields: [Int: Int]) {
        for (field, value) in fields.sorted(by: { $0.key < $1.key }) {
            varints(UInt64(field) << 3, UInt64(truncatingIfNeeded: value))
        }
    }

    fileprivate mutating func bytes(_ field: UInt64, _ value: ByteSlice) {
        varints(field << 3 | 2, UInt64(value.count))
        slice(value)
    }

    fileprivate mutating func message(_ field: UInt64, _ fields: [Int: Int]) {
        var message = ByteWriter()
        message.numbers(fields)
        bytes(field, message.slice)
    }
}
