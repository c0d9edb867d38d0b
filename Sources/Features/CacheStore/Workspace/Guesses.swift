internal import MartletBytes
internal import MartletRESPWire

/// Keeps a script going after it has asked for something that is not here yet, so that it asks for the rest.
///
/// A script that loops over similar keys fails on a null, but usually accepts what an earlier key has given.
struct Guesses {
    /// A run may guess this often, and `growth` times more for each true reply.
    private static let (firstCount, growth) = (1_024, 16)

    /// Beyond this average for each wanted key, a script is taken to loop because of wrong replies.
    private static let usesOfMissingKeyMax = 32

    /// Beyond this many samples, only a command without any gets one.
    private static let samplesMax = 64
    private static let sampleBytesMax = 64 << 10

    /// Keys and arguments are compared by this many bytes.
    private static let comparedBytes = 64

    /// A kind of call; nil stands for anything.
    private struct Shape: Hashable {
        let command: Command

        /// The beginning that the key shares with similar ones, such as `app:item:` in `app:item:7`.
        var family: ByteSlice?
        var argument: ByteSlice?

        /// From the most specific to the least.
        var generalizations: [Shape] {
            [self, Shape(command: command, family: family), Shape(command: command)]
        }
    }

    private struct Use: Hashable {
        let key: CacheKey
        let shape: Shape
    }

    private var samples: [Shape: ByteSlice] = [:]
    private var uses: Set<Use> = []
    private var (trueCount, keyCount, stepCount) = (0, 0, 0)

    private var allowance: Int { Self.firstCount + Self.growth * trueCount }

    /// Takes a true reply, which begins at `start`.
    mutating func note(
        _ output: RESPWriter,
        from start: Int,
        to command: Command,
        _ request: Request,
        on key: CacheKey
    ) {
        trueCount += 1
        guard command.signature.access.contains(.read), output.count - start <= Self.sampleBytesMax
        else { return }
        let shape =
            samples.count < Self.samplesMax
            ? Self.shape(command, request, key) : Shape(command: command)
        guard samples[shape] == nil, case let reply = output.slice[start..<output.count],
            !reply.isErrorReply, !["$-1\r\n", "*0\r\n", "_\r\n"].contains(reply)
        else { return }
        let sample = reply.compacted
        for shape in shape.generalizations where samples[shape] == nil { samples[shape] = sample }
    }

    /// Counts the use of a key that has not been fetched, and returns false if the run should end.
    mutating func admitKey(wantedCount: Int) -> Bool {
        keyCount += 1
        return keyCount <= Self.usesOfMissingKeyMax * wantedCount
    }

    /// The same for a command that has not been rehearsed.
    mutating func admitStep() -> Bool {
        stepCount += 1
        return stepCount <= allowance
    }

    /// Whether the run has used a missing key in this way before, as when a guess leads back into a chain.
    mutating func isRepeated(_ command: Command, _ request: Request, on key: CacheKey) -> Bool {
        keyCount <= allowance
            && !uses.insert(Use(key: key, shape: Self.shape(command, request, key))).inserted
    }

    /// Nil if the key should count as absent, which ends a loop that searches for one that is.
    func reply(to command: Command, _ request: Request, on key: CacheKey) -> ByteSlice? {
        guard keyCount + stepCount <= allowance else { return nil }
        return Self.shape(command, request, key).generalizations.compactMap { samples[$0] }.first
    }

    private static func shape(_ command: Command, _ request: Request, _ key: CacheKey) -> Shape {
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        let head = (0..<min(comparedBytes, key.bytes.count)).prefix {
            !digits.contains(key.bytes[$0])
        }
        let end = head.last { key.bytes[$0] == UInt8(ascii: ":") } ?? head.count
        let argument =
            request.count > 2 ? request[2][0..<min(comparedBytes, request[2].count)] : nil
        return Shape(command: command, family: key.bytes[0..<end], argument: argument?.compacted)
    }
}
