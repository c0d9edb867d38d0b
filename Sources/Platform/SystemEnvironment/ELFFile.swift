internal import MartletCPosix
public import MartletHost

/// The build ID and function names in a program or its `.debug` file (64-bit little-endian ELF).
///
/// A file of another kind, or a damaged one, has neither.
public struct ELFFile: Sendable {
    private struct Section {
        let type: UInt64
        let offset: UInt64
        let size: UInt64
        let link: UInt64
    }

    private static let magic: [UInt8] = [0x7f, 0x45, 0x4c, 0x46, 2, 1]
    private static let (symbolTableType, noteType): (UInt64, UInt64) = (2, 7)
    private static let (headerBytes, symbolBytes, nameBytesMax) = (64, 24, 4 << 10)
    private static let sectionBytesMax: UInt64 = 256 << 20

    private let file: OpenFile
    private var sections: [Section] = []

    /// In hexadecimal, as a crash report has it.
    public private(set) var buildID: String?

    public init(_ path: String) throws(FileError) {
        file = try OpenFile(path, .read)
        let header = try read(at: 0, count: UInt64(Self.headerBytes))
        guard header.starts(with: Self.magic) else { return }
        let table = try read(
            at: header.number(at: 40, 8),
            count: header.number(at: 60, 2) * UInt64(Self.headerBytes)
        )
        sections = stride(from: 0, to: table.count, by: Self.headerBytes).map {
            Section(
                type: table.number(at: $0 + 4, 4),
                offset: table.number(at: $0 + 24, 8),
                size: table.number(at: $0 + 32, 8),
                link: table.number(at: $0 + 40, 4)
            )
        }
        for section in sections where section.type == Self.noteType && section.size <= 128 {
            // NT_GNU_BUILD_ID and its owner follow the two lengths.
            let note = try read(at: section.offset, count: section.size)
            guard note.dropFirst(8).starts(with: [3, 0, 0, 0] + "GNU\0".utf8) else { continue }
            buildID = note.dropFirst(16).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
                .joined()
        }
    }

    /// False for a stripped program.
    public var hasSymbols: Bool { sections.contains { $0.type == Self.symbolTableType } }

    /// The function that contains each address, if any does; `name` is demangled if it is Swift's.
    public func functions(
        at addresses: Set<UInt64>
    ) throws(FileError) -> [UInt64: (name: String, symbol: String)] {
        guard let table = sections.first(where: { $0.type == Self.symbolTableType }),
            table.link < sections.count
        else { return [:] }
        let symbols = try read(at: table.offset, count: table.size)
        let sorted = addresses.sorted()
        var found: [UInt64: (name: String, symbol: String)] = [:]
        var text = [UInt8](repeating: 0, count: Self.nameBytesMax)
        // The low bits of a symbol's fifth byte are its type, where 2 is STT_FUNC.
        for entry in stride(from: 0, to: symbols.count - Self.symbolBytes + 1, by: Self.symbolBytes)
        where symbols[entry + 4] & 0xf == 2 {
            let (start, size) = (
                symbols.number(at: entry + 8, 8), symbols.number(at: entry + 16, 8)
            )
            var (first, end) = (0, sorted.count)
            while first < end {
                let middle = (first + end) / 2
                if sorted[middle] < start { first = middle + 1 } else { end = middle }
            }
            let inside = sorted[first...].prefix { $0 - start < size }
            guard let lowest = inside.first, found[lowest] == nil else { continue }
            let position = sections[Int(table.link)].offset &+ symbols.number(at: entry, 4)
            let symbol = String(nullTerminated: try read(at: position, count: UInt64(text.count)))
            let isSwift = martlet_demangle(symbol, &text, text.count)
            for address in inside {
                found[address] = (isSwift ? String(nullTerminated: text) : symbol, symbol)
            }
        }
        return found
    }

    private func read(at offset: UInt64, count: UInt64) throws(FileError) -> [UInt8] {
        guard offset < 1 << 48, count <= Self.sectionBytesMax else { return [] }
        return try file.read(at: Int(offset), count: Int(count))
    }
}

extension [UInt8] {
    /// The little-endian number in `byteCount` bytes, or 0 if they are beyond the end.
    fileprivate func number(at offset: Int, _ byteCount: Int) -> UInt64 {
        guard offset + byteCount <= count else { return 0 }
        var (number, index): (UInt64, Int) = (0, offset + byteCount)
        while index > offset {
            index -= 1
            number = number << 8 | UInt64(self[index])
        }
        return number
    }
}
