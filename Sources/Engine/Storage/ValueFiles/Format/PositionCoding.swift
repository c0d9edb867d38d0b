internal import MartletKeyspace
internal import MartletModel

extension ByteWriter {
    /// Writes the revision as its distance from `base`, which must not be later.
    mutating func position(_ position: ChangePosition, after base: Revision = .zero) {
        varints(UInt64(position.revision.number - base.number), UInt64(position.sub))
    }

    mutating func history(_ history: HistoryID) {
        integer(history.seed)
        varint(history.generation)
    }
}

extension ByteReader {
    /// The default limit leaves room to add a file's counts without overflow.
    mutating func number(upTo limit: Int = .max - 1 << 32) throws(DecodeError) -> Int {
        let number = try varint()
        guard number <= limit else { throw .malformed("the number \(number) is out of range") }
        return Int(number)
    }

    mutating func position(after base: Revision = .zero) throws(DecodeError) -> ChangePosition {
        let distance = try number(upTo: .max - 1 << 32 - Int(base.number))
        return ChangePosition(
            revision: Revision(base.number + Int64(distance)),
            sub: Int64(try number())
        )
    }

    mutating func history() throws(DecodeError) -> HistoryID {
        HistoryID(seed: try integer(), generation: try varint())
    }
}
