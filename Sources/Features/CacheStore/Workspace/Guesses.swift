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
    private static let samplesMax = 64
    private static let sampleBytesMax = 64 << 10

    /// Without `argument`, it stands for any use of the command.
    private struct Shape: Hashable {
        let command: Command
        var argument: ByteSlice?
    }

    private var samples: [Shape: ByteSlice] = [:]
    private var (trueCount, keyCount, stepCount) = (0, 0, 0)

    private var allowance: Int { Self.firstCount + Self.growth * trueCount }

    /// Takes a true reply, which begins at `start`.
    mutating func note(
        _ output: RESPWriter,
        from start: Int,
        to command: Command,
        _ request: Request
    ) {
        trueCount += 1
        guard samples.count < Self.samplesMax, command.signature.access.contains(.read),
            output.count - start <= Self.sampleBytesMax,
            case let shape = Self.shape(command, request), samples[shape] == nil,
            case let reply = output.slice[start..<output.count],
            !reply.isErrorReply, !["$-1\r\n", "*0\r\n", "_\r\n"].contains(reply)
        else { return }
        let sample = reply.compacted
        samples[Shape(command: command, argument: shape.argument?.compacted)] = sample
        samples[Shape(command: command)] = sample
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

    /// Nil if the key should count as absent, which ends a loop that searches for one that is.
    func reply(to command: Command, _ request: Request) -> ByteSlice? {
        guard keyCount + stepCount <= allowance else { return nil }
        return samples[Self.shape(command, request)] ?? samples[Shape(command: command)]
    }

    private static func shape(_ command: Command, _ request: Request) -> Shape {
        Shape(command: command, argument: request.count > 2 ? request[2] : nil)
    }
}
